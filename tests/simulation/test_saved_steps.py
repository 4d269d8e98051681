"""The file that "Save page" writes of a simulated cluster, in a browser."""

import pytest

from labtools.catalog import plain_folder
from labtools.common.waiting import pass_time, wait_until
from tests.simulation.planted import edited
from tests.simulation.stepped import FIGURE_8
from tests.simulation.stepped_page import SteppedPage
from tests.support import chromium
from tests.support.live_page import HOSTILE

pytestmark = chromium.needs_browser()


@pytest.mark.parametrize("has_ended", [False, True])
def test_a_reader_steps_through_the_saved_file_and_a_program_s_text_stays_text(
    browser, step, tmp_path, has_ended
):
    from selenium.webdriver import Keys

    hostile = f"</script>{HOSTILE}"
    prints = (
        "election.py",
        "server.start()",
        f"server.start(); raft.note = {hostile!r}; print(raft.note)",
    )
    page = SteppedPage(browser, step(edited(tmp_path, "6b", prints)))
    parts = (
        "#story, #clock, .server, .dot, #logs, #state, #changes, #variables, #rows .latest, #count"
    )
    live = []
    for action in [*FIGURE_8[:2], ("write", 0, HOSTILE, "1"), *FIGURE_8[:2]]:
        page.perform([action])
        live.append(page.text(parts))
    if has_ended:
        page.end()
    browser.get(page.save(tmp_path).as_uri())
    for expected in reversed(live):
        assert page.text(parts) == expected
        page.press(Keys.LEFT)
    assert hostile in page.text("#rows") and hostile in page.text("#variables")
    assert not page.value("document.querySelector('img, link, [src], [data-action]')")
    page.click("Start")
    assert page.text("#clock") == "0.000 s"
    page.click("Play")
    wait_until(lambda: page.text(parts) == live[-1])


def test_a_page_whose_timers_stand_still_gets_the_file_too(browser, step, tmp_path):
    page = SteppedPage(browser, step(plain_folder(6)))
    page.perform([("time out", 0)])
    browser.execute_script("window.setTimeout = () => {}")  # as in a tab that is hidden for long
    pass_time(0.5)
    page.run.deliver_all()
    page.run.script.interrupt()
    page.run.script.wait()
    pass_time(0.5)
    browser.get(page.save(tmp_path).as_uri())
    assert page.roles() == "leader follower follower"


@pytest.mark.parametrize("is_killed", [False, True])
def test_a_new_run_on_the_same_port_leaves_an_ended_page_alone(browser, step, tmp_path, is_killed):
    page = SteppedPage(browser, step(plain_folder(6)))
    page.perform([("time out", 0)])
    if is_killed:
        page.run.script.kill()
        page.shows("#lost", "cannot be saved")
    else:
        page.end()
    assert step(plain_folder(6), "--port", page.run.page).url == page.run.url
    pass_time(1)
    assert page.roles() == "candidate follower follower"
    assert browser.find_element("id", "save").is_enabled() != is_killed
    if not is_killed:
        browser.get(page.save(tmp_path).as_uri())
        assert page.roles() == "candidate follower follower"
    browser.get(page.run.url)
    page.shows(".server .role", "follower follower follower")
