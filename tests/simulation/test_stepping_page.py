"""The page of `labs simulate --watch` in a browser, on a small laptop's screen."""

import pytest

from labtools.catalog import plain_folder
from labtools.common.waiting import pass_time, wait_until
from tests.simulation.planted import CASES, edited, planted
from tests.simulation.stepped import FIGURE_8
from tests.support import chromium
from tests.support.live_page import HOSTILE
from tests.support.watch_page import Page

pytestmark = [pytest.mark.slow, chromium.needs_browser()]
MOST_ACTIONS = 20
SPLIT_VOTE = [("time out", 0), ("time out", 1), ("time out", 2), ("deliver all",)]
HIDDEN = """[...document.querySelectorAll(
  'header :is(button, select), #request :is(button, select), #cluster :is(tr, button),'
  + '#links button, #flights, #changes tr:first-child, #story'
)].filter((element) => {
  const box = element.getBoundingClientRect();
  return box.bottom > innerHeight || box.right > innerWidth || box.top < 0;
}).map((element) => element.outerHTML)"""


class SteppedPage(Page):
    def __init__(self, browser, run):
        chromium.look(browser, 1366, 768)
        super().__init__(browser, run)
        self.shows("#clock", "s")

    @property
    def index(self):
        return self.value("document.getElementById('slider').valueAsNumber")

    def perform(self, actions):
        """Do each action with the mouse, and wait for its step."""
        for name, *arguments in actions:
            before = self.index
            if name == "write":
                self._write(*arguments)
            else:
                self.click(name.capitalize(), *(f"server {number}" for number in arguments))
            wait_until(lambda before=before: self.index > before, name)
            assert not self.value(HIDDEN)

    def _write(self, number, key, value):
        self.choose(target=f"server {number}")
        inputs = self.browser.find_elements("css selector", "#request input:enabled")
        for field, text in zip(inputs, (key, f"{value}\n"), strict=True):
            field.clear()
            field.send_keys(text)

    def press(self, *keys):
        self.browser.switch_to.active_element.send_keys(*keys)

    def all_text(self):
        return self.text("header, #story, main, aside")


@pytest.fixture
def keys():
    from selenium.webdriver import Keys

    return Keys


@pytest.mark.ci
def test_four_clicks_split_a_vote_in_the_same_way_every_time(browser, step):
    texts = []
    for _ in range(2):
        page = SteppedPage(browser, step(plain_folder(6)))
        page.shows("#story", "Time stands still")
        page.perform(SPLIT_VOTE)
        assert page.text("#state b") == "candidate candidate candidate"
        assert "Split vote in term 1" in page.text("#verdict")
        assert page.text("#rows .message summary").count("result=False") == 6
        texts.append(page.all_text())
    assert texts[0] == texts[1]


@pytest.mark.ci
def test_a_write_is_lost_by_figure_8_in_the_same_way_every_time(browser, step, tmp_path):
    assert len(FIGURE_8) <= MOST_ACTIONS
    folder = planted(tmp_path, CASES["l6b-figure-8"])
    texts = []
    for _ in range(2):
        page = SteppedPage(browser, step(folder))
        page.perform(FIGURE_8[:11])
        assert page.text("#reply").endswith("SetVal(x, 1) at server 0: success=True")
        assert page.text("#state .box") == "term 1 x 1 term 1 x 1 term 2 x 2"
        assert page.text("#state .box.solid") == "term 1 x 1"
        page.perform(FIGURE_8[11:])
        assert page.text("#state .box") == "term 2 x 2 term 2 x 2 term 2 x 2"
        found = page.text("#findings summary")
        assert "R4 of lab 6b is broken: server 0 has committed entry 1 of term 1 (x=1)" in found
        assert "SetVal reply success=True" in page.text("#findings .message summary")
        assert not page.text("#findings .lost")
        texts.append(page.all_text())
    assert texts[0] == texts[1]


def test_five_logs_fit_and_have_marks_at_the_leader_s_indexes(browser, step):
    page = SteppedPage(browser, step("-n", 5))
    one_round = [("time out", 4), ("deliver all",)]
    page.perform([*one_round, *one_round, ("isolate", 0), ("write", 4, "x", "1"), *one_round])
    column = "(cell) => cell.closest('table').rows[0].cells[cell.cellIndex].textContent"
    assert page.value(f"[...document.querySelectorAll('.next')].map({column})") == list("2333")
    assert page.value(f"[...document.querySelectorAll('.match')].map({column})") == list("1222")


def test_in_a_narrow_window_no_button_covers_the_state(browser, step):
    page = SteppedPage(browser, step(plain_folder(6)))
    for width in 400, 1000, 1366:
        chromium.look(browser, width, 768)
        state = page.value("document.querySelector('#state > table').getBoundingClientRect()")
        buttons = page.value("document.querySelector('#programs').getBoundingClientRect()")
        assert buttons["left"] >= state["right"] - 1 or buttons["top"] >= state["bottom"]


def test_keys_do_what_the_buttons_do(browser, step, keys):
    page = SteppedPage(browser, step(plain_folder(6)))
    moves = [
        (("Time out", "server 1"), ["1"]),
        (("Next",), [keys.RIGHT]),
        (("Deliver all",), ["d"]),
        (("Skip heartbeats »",), [keys.SHIFT, keys.RIGHT]),
        (("Back",), [keys.LEFT]),
        (("«",), [keys.SHIFT, keys.LEFT]),
        (("Start",), [keys.HOME]),
    ]

    def after(move, arguments):
        before = page.index
        move(*arguments)
        wait_until(lambda: page.index != before, str(arguments))
        return page.all_text()

    clicked = [after(page.click, button) for button, _ in moves]
    assert [after(page.press, pressed) for _, pressed in moves] == clicked


def test_play_moves_time_at_the_chosen_speed_until_it_is_paused(browser, step):
    page = SteppedPage(browser, step(plain_folder(6)))
    page.press("f", "f")
    assert page.text("#speed :checked") == "real time"
    page.press("p")
    page.shows("#state", "leader")
    page.click("Pause")
    pass_time(0.5)
    stopped = page.all_text()
    pass_time(0.5)
    assert page.all_text() == stopped


def test_after_the_last_message_or_fault_the_focus_is_on_no_other_button(browser, step, keys):
    page = SteppedPage(browser, step(plain_folder(6)))
    page.perform([("time out", 0), *[("deliver",)] * 4])
    assert page.value("document.activeElement.id") == "flights"
    page.press(keys.ENTER, "1")
    page.shows("#count", "2")
    page.press(keys.TAB, keys.ENTER)
    page.shows("#story", "gets RequestVote from server 1")
    assert not page.text("#faults")
    page.perform([("isolate", 0), ("heal",)])
    assert page.value("document.activeElement.id") == "faults"


def test_space_plays_and_pauses_and_does_not_press_the_focused_button(browser, step):
    page = SteppedPage(browser, step(plain_folder(6)))
    for selector in "#network button", "#play", "#slider":
        page.value(f"document.querySelector('{selector}').focus()")
        for label in "Pause", "Play":
            page.press(" ")
            assert page.text("#play") == label
    page.perform([("time out", 0)])
    assert not page.text("#faults")


def test_a_question_mark_lists_the_keys_but_a_field_takes_any_key(browser, step, keys):
    page = SteppedPage(browser, step(plain_folder("6b")))
    for closing_key in "?", keys.ESCAPE:
        page.press("?")
        assert "0 to 2Time out" in page.text(":popover-open")
        page.press(closing_key)
        assert not page.text(":popover-open")
    field = browser.find_element("css selector", "#request input:enabled")
    field.send_keys("a b?")
    assert field.get_property("value") == "a b?"
    assert page.text("#play, :popover-open") == "Play"


def test_the_buttons_of_a_message_hold_deliver_and_drop_it(browser, step):
    page = SteppedPage(browser, step(plain_folder(6)))
    page.perform([("time out", 0), ("hold",)])
    assert page.text("#flights .held").startswith("Deliver Release Drop server 0 →")
    page.perform([("deliver",)])
    assert page.text("#state b").count("follower") == 2
    assert "voted_for" in page.text("#changes mark")
    page.perform([("drop",)])
    assert page.text("#count") == "1"
    assert "RequestVote term=1 (lost)" in page.text("#rows .lost")


@pytest.mark.ci
def test_a_reader_steps_through_the_saved_file_and_a_program_s_text_stays_text(
    browser, step, keys, tmp_path
):
    hostile = f"</script>{HOSTILE}"
    prints = (
        "election.py",
        "server.start()",
        f"server.start(); raft.note = {hostile!r}; print(raft.note)",
    )
    page = SteppedPage(browser, step(edited(tmp_path, "6b", prints)))
    parts = "#story, #clock, #state, #changes, #variables, #rows .latest, #count"
    live = []
    for action in [*FIGURE_8[:2], ("write", 0, HOSTILE, "1"), *FIGURE_8[:2]]:
        page.perform([action])
        live.append(page.text(parts))
    downloads = {"behavior": "allow", "downloadPath": str(tmp_path)}
    browser.execute_cdp_cmd("Browser.setDownloadBehavior", downloads)
    page.click("Save")
    saved = tmp_path / "lab-run.html"
    wait_until(saved.exists)
    page.run.script.interrupt()
    browser.get(saved.as_uri())
    for expected in reversed(live):
        assert page.text(parts) == expected
        page.press(keys.LEFT)
    assert hostile in page.text("#rows") and hostile in page.text("#variables")
    assert not page.value("document.querySelector('img, link, [src], [data-action]')")
    page.click("Start")
    assert page.text("#clock") == "0.000 s"
    page.click("Play")
    wait_until(lambda: page.text(parts) == live[-1])
