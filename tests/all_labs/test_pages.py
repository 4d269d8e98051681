"""The live pages of labs 5 and 6 in a browser, with a server of the test's own behind them."""

import contextlib
import http
import itertools
import threading
import time

import pytest

from labtools.catalog import ROOT
from labtools.common.waiting import wait_until
from tests.support import chromium
from tests.support.harness import load
from tests.support.live_page import cluster_event, ring_event, serving
from tests.support.relays import TcpRelay

pytestmark = chromium.needs_browser()
LABS = {  # by lab: an action for a key, its button, and where the page shows the answer
    "lab05_chord": ("remove", "button[value=remove]", "result"),
    "lab06_raft": ("getval", "#getval", "answer"),
}
each_lab = pytest.mark.parametrize("lab", LABS)


class Page:
    """The page of a lab in a browser; `act` is what its server does with a key."""

    def __init__(self, browser, lab, act):
        action, self.button, self.answer = LABS[lab]
        web = load(ROOT / lab / "page/web.py")
        self.browser, self.feed = browser, web.Feed(keep=1)
        self.server = web.Server(0, ROOT / lab / "page/static", self.feed, {action: act})
        self.feed.publish(ring_event() if lab == "lab05_chord" else cluster_event(time.time()))

    def open(self):
        self.browser.get(f"http://127.0.0.1:{self.server.port}/")
        self.wait_for("option[value='16'], .card")

    def wait_for(self, selector):
        wait_until(lambda: self.browser.find_elements("css selector", selector), selector)

    def ask(self, key):
        """Paste a key, and press the button."""
        self.browser.find_element("id", "key").click()
        self.browser.execute_cdp_cmd("Input.insertText", {"text": key})
        button = self.browser.find_element("css selector", self.button)
        wait_until(button.is_enabled, "the end of the last action")
        button.click()

    def says(self, text):
        wait_until(lambda: text in self.browser.find_element("id", self.answer).text, text)


@pytest.fixture
def serve(browser):
    """Serve the page of a lab, see Page."""
    with contextlib.ExitStack() as servers:

        def start(lab, act):
            page = Page(browser, lab, act)
            servers.enter_context(serving(page.server))
            return page

        yield start


def refuse(arguments):
    raise ValueError(f"{len(arguments['key'])} characters")


@each_lab
def test_a_page_says_so_if_its_server_ends_during_an_action(serve, lab):
    def end(arguments):
        raise ConnectionAbortedError  # closes the connection, as the end of the process does

    page = serve(lab, end)
    page.open()
    page.ask("Kazan")
    page.says("watch.py does not answer")


@each_lab
def test_a_key_that_is_too_long_is_refused_and_not_cut(serve, lab):
    page = serve(lab, refuse)
    page.open()
    page.ask("x" * 10_000)
    page.says("10000 characters")
    page.ask("x" * 90_000)
    page.says(http.HTTPStatus.REQUEST_ENTITY_TOO_LARGE.phrase)


@each_lab
def test_a_page_works_on_another_port_behind_a_path_prefix(serve, browser, lab):
    page = serve(lab, refuse)

    class Prefixed(page.server.RequestHandlerClass):
        def parse_request(self):
            parsed = super().parse_request()
            self.path = self.path.partition("/proxy/8006")[2]
            return parsed

    page.server.RequestHandlerClass = Prefixed
    with TcpRelay(page.server.port) as tunnel:
        browser.get(f"http://127.0.0.1:{tunnel.port}/proxy/8006/")
        page.wait_for("option[value='16'], .card")
        page.ask("Kazan")
        page.says("5 characters")


@each_lab
def test_a_page_works_while_seven_others_are_open(serve, browser, lab):
    page = serve(lab, refuse)
    for _ in range(7):
        page.open()
        browser.switch_to.new_window("tab")
    page.open()
    page.ask("Kazan")
    page.says("5 characters")


def test_a_page_that_was_hidden_shows_how_a_server_has_changed_since(serve, browser):
    page = serve("lab06_raft", refuse)
    page.open()
    browser.switch_to.new_window("tab")
    later = itertools.count(time.time() + 60)  # what happened before is no longer told

    def shows_it():
        page.feed.publish(cluster_event(next(later), "follower"))
        return browser.find_elements("css selector", "#bands .follower")

    assert not shows_it()
    browser.switch_to.window(browser.window_handles[0])
    wait_until(shows_it)


def test_a_walk_is_not_shown_once_another_key_is_typed(serve, browser):
    typed = threading.Event()
    steps = [{"node": 16, "next": None, "lost": False, "text": "node 16 owns it"}]

    def remove(arguments):
        typed.wait(20)
        return {"steps": steps, "success": True, "message": "True, removed", "text": ""}

    page = serve("lab05_chord", remove)
    page.open()
    page.ask("Kazan")
    browser.find_element("id", "key").send_keys("2")
    typed.set()
    page.says("True, removed")
    assert not browser.find_elements("css selector", "#steps li")
