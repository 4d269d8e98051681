"""Lab 5's live page in a browser."""

import math

import pytest

from labtools.common.waiting import wait_until
from tests.lab05.example import CLOCKWISE, FINGERS
from tests.lab05.page import Page
from tests.lab05.ring import Ring
from tests.support import chromium
from tests.support.chromium import texts
from tests.support.live_page import HOSTILE

HOLDS_REQUESTS = """
const send = window.fetch;
window.held = [];
window.fetch = (...request) => new Promise((done) => held.push(() => done(send(...request))));
"""
HOLDS_PAUSES = """
const start = window.setTimeout;
window.pauses = [];
window.setTimeout = (resume, time) => (time ? pauses.push(resume) : start(resume));
"""


def places(browser):
    """Return {id: the degrees, clockwise from the top, at which a node is drawn}."""
    found = browser.execute_script(
        "const middle = document.querySelector('.circle');"
        "const at = (circle) => ['cx', 'cy'].map((name) => Number(circle.getAttribute(name)));"
        "return [...document.querySelectorAll('.node')].map((node) =>"
        "  [Number(node.dataset.id), at(node.querySelector('.dot')), at(middle)]);"
    )
    return {
        id: math.degrees(math.atan2(x - middle_x, middle_y - y)) % 360
        for id, (x, y), (middle_x, middle_y) in found
    }


def kinds(browser):
    """Return {id: how a node is drawn}."""
    return dict(
        browser.execute_script(
            "return [...document.querySelectorAll('.node')].map((node) =>"
            "  [Number(node.dataset.id), node.classList[1]]);"
        )
    )


def ask(browser, action, key, text="", at=2):
    """Use the form; return what it tells when the walk is over."""
    browser.execute_script(
        "const [action, ...values] = arguments;"
        "['key', 'text', 'at'].forEach((id, i) => document.getElementById(id).value = values[i]);"
        "document.getElementById('key').dispatchEvent(new Event('input'));"
        "document.querySelector(`button[value=${action}]`).click();",
        *(action, key, text, at),
    )
    return answer(browser)


def answer(browser):
    """Return what the form tells when it is ready for the next request."""

    def told():
        is_ready = browser.find_element("id", "save").is_enabled()
        return is_ready and browser.find_element("id", "result").text

    return wait_until(told)


@chromium.needs_browser()
def test_the_page_draws_the_ring_and_the_walk_to_a_key(spawn, browser):
    from selenium.webdriver import ActionChains, Keys

    page = Page(spawn, Ring(spawn, 6).address)
    browser.get(page.url)
    wait_until(lambda: kinds(browser) == dict.fromkeys(CLOCKWISE, "in-sync"))
    assert places(browser) == pytest.approx({id: id / 32 * 360 for id in CLOCKWISE}, abs=0.1)
    assert len(texts(browser, "#fingers .chord")) == len(FINGERS[2])

    assert ask(browser, "save", "Kazan", "a city") == "True, Kazan is saved in node 24"
    assert [line.split(":")[0] for line in texts(browser, "#steps li")] == [
        *("node 2", "node 16", "node 24 owns id 22")
    ]
    assert len(browser.find_elements("css selector", "#walk .hop")) == 2
    wait_until(lambda: "1 key, 1 held" in texts(browser, "#ring")[0])
    assert ask(browser, "find", "Kazan") == "True, Kazan is saved in node 24"
    assert texts(browser, "#path") == ["The path taken:"]
    assert len(browser.find_elements("css selector", "#walk .hop")) == 1

    dot = browser.find_element("css selector", ".node[data-id='24'] .dot")
    ActionChains(browser).click_and_hold(dot).perform()
    assert ask(browser, "save", "Perm", "a city") == "True, Perm is saved in node 24"
    wait_until(lambda: "2 keys, 2 held" in texts(browser, "#ring")[0])
    ActionChains(browser).release().perform()
    assert len(texts(browser, ".node[data-id='24'].chosen")) == 1

    for id, text in (("key", "typed"), ("text", f"text{Keys.ENTER}")):
        browser.find_element("id", id).clear()
        browser.find_element("id", id).send_keys(text)
    assert answer(browser).startswith("True, typed is saved")

    assert ask(browser, "save", HOSTILE, HOSTILE).startswith(f"True, {HOSTILE} is saved")
    assert ask(browser, "find", HOSTILE).startswith(f"True, {HOSTILE} is saved")
    assert browser.find_element("id", "found").text == HOSTILE
    assert HOSTILE in browser.find_element("id", "place").text
    assert not browser.find_elements("tag name", "img")

    browser.execute_script("document.querySelector('.node[data-id=\"2\"]').focus()")
    ActionChains(browser).send_keys(Keys.ARROW_RIGHT).perform()
    focused = browser.switch_to.active_element
    assert focused.get_attribute("data-id") == "16"
    assert "owns ids 3 to 16" in focused.get_attribute("aria-label")
    chromium.look(browser, 400, 800, "dark")
    assert browser.execute_script("return document.documentElement.scrollWidth") <= 400
    wait_until(
        lambda: places(browser) == pytest.approx({i: i / 32 * 360 for i in CLOCKWISE}, abs=0.1)
    )


def fill_in_a_save(spawn, browser, script):
    """Open the page of a ring of one node, run a script in it, and return the input of the text."""
    page = Page(spawn, Ring(spawn, 1).address)
    browser.get(page.url)
    wait_until(lambda: kinds(browser) == {24: "in-sync"})
    browser.execute_script(script)
    browser.find_element("id", "key").send_keys("Kazan")
    text = browser.find_element("id", "text")
    text.send_keys("a city")
    return text


@chromium.needs_browser()
def test_a_second_enter_does_not_save_again_while_the_first_is_under_way(spawn, browser):
    from selenium.webdriver import Keys

    text = fill_in_a_save(spawn, browser, HOLDS_REQUESTS)
    text.send_keys(Keys.ENTER, Keys.ENTER)
    assert browser.execute_script("return held.map((send) => send()).length") == 1
    assert answer(browser) == "True, Kazan is saved in node 24"


@chromium.needs_browser()
def test_a_second_enter_does_not_save_again_just_after_a_walk_without_animation(spawn, browser):
    from selenium.webdriver import Keys

    text = fill_in_a_save(spawn, browser, HOLDS_PAUSES)
    text.send_keys(Keys.ENTER)
    wait_until(lambda: texts(browser, "#result.good"))
    browser.execute_script(HOLDS_REQUESTS)
    text.send_keys(Keys.ENTER)
    assert browser.execute_script("return held.length") == 0
    browser.execute_script("pauses.forEach((resume) => resume())")
    assert answer(browser) == "True, Kazan is saved in node 24"


@chromium.needs_browser()
def test_the_page_shows_a_killed_node_and_outlives_watch_py(spawn, browser):
    ring = Ring(spawn, 3)
    page = Page(spawn, ring.address)
    browser.get(page.url)
    wait_until(lambda: kinds(browser) == dict.fromkeys([2, 24, 26], "in-sync"))
    assert ask(browser, "save", "Moscow", "a city") == "True, Moscow is saved in node 26"
    ring.node(26).kill()
    wait_until(lambda: kinds(browser)[26] == "quiet")
    assert ask(browser, "find", "Moscow") == "True, Moscow is saved in node 2"
    assert texts(browser, "#steps li")[-1] in (
        "node 2 owns id 25 now",
        "node 2 owns id 25: it lies in (24, 2]",  # the page has heard of the new view first
    )
    wait_until(lambda: any("node 26 was silent" in line for line in texts(browser, "#log li")))
    lost = browser.find_element("id", "lost")
    assert not lost.is_displayed()
    page.script.kill()
    wait_until(lambda: "watch.py does not answer" in lost.text)
    Page(spawn, ring.address, page.port)
    wait_until(lambda: not lost.is_displayed())
    wait_until(lambda: kinds(browser) == dict.fromkeys([2, 24], "in-sync"))
    assert ask(browser, "find", "Moscow", at=24) == "True, Moscow is saved in node 2"
    browser.execute_script("const now = Date.now; Date.now = () => now() + 5000")  # a past walk
    assert browser.find_elements("css selector", "#walk .hop")
    ring.join()
    wait_until(lambda: "(before epoch" in browser.find_element("id", "result").text)
    assert not browser.find_elements("css selector", "#walk .hop")
    away = browser.find_element("id", "away")
    assert not away.is_displayed()
    ring.registry.kill()
    wait_until(lambda: f"The registry at {ring.address} does not answer" in away.text)
