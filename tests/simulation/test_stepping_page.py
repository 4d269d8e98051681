"""The page of `labs simulate --watch` in a browser, on a small laptop's screen."""

import re

import pytest

from labtools.catalog import plain_folder
from labtools.common.waiting import pass_time, wait_until
from tests.simulation.planted import CASES, planted
from tests.simulation.stepped import FIGURE_8
from tests.simulation.stepped_page import SteppedPage
from tests.support import chromium

pytestmark = chromium.needs_browser()
MOST_ACTIONS = 20
SPLIT_VOTE = [("time out", 0), ("time out", 1), ("time out", 2), ("deliver all",)]


@pytest.fixture
def keys():
    from selenium.webdriver import Keys

    return Keys


def test_four_actions_split_a_vote_in_the_same_way_every_time(browser, step):
    texts = []
    for _ in range(2):
        page = SteppedPage(browser, step(plain_folder(6)))
        page.shows("#story", "Time stands still")
        page.perform(SPLIT_VOTE)
        assert page.roles() == "candidate candidate candidate"
        assert "Split vote in term 1" in page.text("#verdict")
        assert page.text("#rows .message summary").count("result=False") == 6
        texts.append(page.all_text())
    assert texts[0] == texts[1]


def test_a_write_is_lost_by_figure_8_in_the_same_way_every_time(browser, step, tmp_path):
    assert len(FIGURE_8) <= MOST_ACTIONS
    folder = planted(tmp_path, CASES["l6b-figure-8"])
    texts = []
    for _ in range(2):
        page = SteppedPage(browser, step(folder))
        page.perform(FIGURE_8[:11])
        assert page.text("#reply").endswith("SetVal(x, 1) at server 0: success=True")
        assert page.text("#logs .box") == "term 1 x 1 term 1 x 1 term 2 x 2"
        assert page.text("#logs .box.solid") == "term 1 x 1"
        assert page.open_tab() == "Finding"
        page.perform(FIGURE_8[11:])
        assert page.text("#logs .box") == "term 2 x 2 term 2 x 2 term 2 x 2"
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


def test_the_newest_entries_of_wide_logs_are_in_view_after_each_step(browser, step):
    page = SteppedPage(browser, step(plain_folder("6b")))
    chromium.look(browser, 1280, 800)
    page.run.elect(0)
    for number in range(9):
        page.run.write(0, "account_alice", f"100{number}")
        page.shows("#logs .box", f"100{number}")
        assert page.is_in_view(f"#logs [title='account_alice 100{number}']")
    assert page.is_in_view("#logs th[scope]") and page.is_in_view("#logs .indexes:not(:empty)")


def test_the_exercise_of_lab_6_is_played_in_the_picture(browser, step):
    page = SteppedPage(browser, step(plain_folder(6)))
    page.perform(SPLIT_VOTE[:2])
    page.deliver("RequestVote", 1, 2)
    page.deliver("RequestVote reply", 2, 1)
    assert page.roles() == "candidate leader follower"
    for _ in range(2):
        before = page.index
        page.click("Back")
        wait_until(lambda before=before: page.index < before)
    page.deliver("RequestVote", 0, 2)
    page.deliver("RequestVote reply", 2, 0)
    assert page.roles() == "leader candidate follower"


def test_a_message_moves_towards_its_receiver_and_a_timer_shrinks(browser, step):
    page = SteppedPage(browser, step(plain_folder(6)))
    page.perform([("time out", 0)])
    message = "[aria-label='RequestVote from server 0 to server 1']"
    arc = "getComputedStyle(document.getElementById('server-1'), '::before').backgroundImage"

    def distance_and_arc():
        degrees = float(re.search(r"([\d.]+)deg", page.value(arc))[1])
        return abs(page.place_of(message) - page.place_of("#server-1")), degrees

    distance, degrees = distance_and_arc()
    page.run.do("go", seconds=0.003)
    page.shows("#clock", "0.019")
    later_distance, later_degrees = distance_and_arc()
    assert later_distance < 0.7 * distance
    assert degrees - later_degrees == pytest.approx(360 * 0.003 / 0.3, abs=0.1)


def test_a_link_is_cut_one_way_and_healed_in_its_menu(browser, step):
    page = SteppedPage(browser, step(plain_folder(6)))
    page.act("#link-0-2", "Cut only 2 → 0")
    assert page.value(
        "[...document.querySelectorAll('.link:not(.up)')].map((e) => e.className)"
    ) == ["link cut-back"]
    page.perform([("time out", 2), ("deliver all",)])
    assert page.text(".server .term") == "term 0 term 1 term 1"
    page.act("#link-0-2", "Heal")
    page.act("#link-0-1", "Delay")
    assert page.text("#faults p") == "300 ms delay between server 0 and server 1 Heal"


def test_the_page_opens_with_the_picture_and_a_tab_opens_and_closes(browser, step):
    page = SteppedPage(browser, step("-n", 5))
    shown = browser.find_element("tag name", "body")
    assert "addresses" not in shown.text and not page.open_tab()
    page.click("Variables")
    assert "addresses" in shown.text
    page.click("Variables")
    assert "addresses" not in shown.text


def test_a_finding_opens_its_tab_until_the_run_goes_back_and_is_saved_as_a_test(
    browser, step, tmp_path
):
    run = step(planted(tmp_path, CASES["l6b-figure-8"]))
    run.perform(FIGURE_8[:10])
    page = SteppedPage(browser, run)
    page.click("Servers")
    page.perform([("deliver all",)])
    assert page.open_tab() == "Finding"
    page.click("Back")
    wait_until(lambda: page.open_tab() == "Servers")
    page.click("Go there")
    wait_until(lambda: page.open_tab() == "Finding")
    saved = tmp_path / "test_a_leader_counts_copies_only_in_its_own_term.py"
    page.click("Save as test")
    page.shows("#test:popover-open", saved.name)
    page.download("#download-test", saved)
    assert "cluster.isolate(2)" in saved.read_text()
    browser.find_element("id", "copy-test").click()
    page.shows("#status", "clipboard|selected")


def test_in_a_narrow_window_the_picture_and_its_menus_fit(browser, step):
    page = SteppedPage(browser, step(plain_folder(6)))
    for width in 400, 1000:
        chromium.look(browser, width, 768)
        browser.find_element("id", "server-1").click()
        for part in "#circle", ":popover-open":
            box = page.value(f"document.querySelector('{part}').getBoundingClientRect()")
            assert 0 <= box["left"] < box["right"] <= width
        page.value("document.querySelector(':popover-open').hidePopover()")


def test_keys_do_what_the_buttons_do(browser, step, keys):
    page = SteppedPage(browser, step(plain_folder(6)))
    page.press("1")
    page.shows("#server-1", "candidate")
    moves = [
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
    after(page.press, ["1"])
    assert [after(page.press, pressed) for _, pressed in moves] == clicked


def test_play_moves_time_at_the_chosen_speed_until_it_is_paused(browser, step):
    page = SteppedPage(browser, step(plain_folder(6)))
    page.press("f", "f")
    assert page.text("#speed :checked") == "real time"
    page.press("p")
    page.shows("#circle", "leader")
    page.click("Pause")
    pass_time(0.5)
    stopped = page.all_text()
    pass_time(0.5)
    assert page.all_text() == stopped


def test_the_keyboard_alone_reaches_a_server_a_message_and_their_actions(browser, step, keys):
    page = SteppedPage(browser, step(plain_folder(6)))

    def tab_to(start_of_id):
        for _ in range(MOST_ACTIONS):
            page.press(keys.TAB)
            if page.value("document.activeElement.id").startswith(start_of_id):
                return
        pytest.fail(f"Tab does not reach {start_of_id}")

    def choose_first_action():
        before = page.index
        page.press(keys.ENTER)
        page.press(keys.ENTER)
        wait_until(lambda: page.index > before)

    tab_to("server-1")
    choose_first_action()
    assert page.value("document.activeElement.id") == "server-1"
    tab_to("message-")
    for _ in range(4):  # The focus passes on to the next message.
        choose_first_action()
    assert page.roles() == "follower leader follower"
    assert page.value("document.activeElement.id") == "circle"
    browser.find_element("id", "server-0").click()
    page.press(keys.DOWN, keys.DOWN, " ")
    page.shows("#faults", "no calls to or from server 0")
    assert page.text("#play") == "Play"
    page.perform([("heal",)])
    assert page.value("document.activeElement.id") == "faults"


def test_space_plays_and_pauses_and_does_not_press_the_focused_button(browser, step):
    page = SteppedPage(browser, step(plain_folder(6)))
    for selector in "#deliver-all", "#play", "#slider":
        page.value(f"document.querySelector('{selector}').focus()")
        for label in "Pause", "Play":
            page.press(" ")
            assert page.text("#play") == label
    assert not page.text("#status")


def test_a_question_mark_lists_the_keys_but_a_field_takes_any_key(browser, step, keys):
    page = SteppedPage(browser, step(plain_folder("6b")))
    for closing_key in "?", keys.ESCAPE:
        page.press("?")
        assert "0 to 2Time out" in page.text(":popover-open")
        page.press(closing_key)
        assert not page.text(":popover-open")
    page.choose_in_menu("#server-0", "Call")
    field = browser.find_element("css selector", "#request input:enabled")
    field.send_keys("a b?")
    assert field.get_property("value") == "a b?"
    assert page.text("#play, #keys:popover-open") == "Play"


def test_the_buttons_of_a_message_hold_deliver_and_drop_it(browser, step):
    page = SteppedPage(browser, step(plain_folder(6)))
    page.click("Messages")
    page.perform([("time out", 0), ("hold",)])
    assert page.text("#flights .held").startswith("Deliver Release Drop server 0 →")
    page.deliver("RequestVote", 0, page.text("#flights .held th")[-1])
    assert page.roles().count("follower") == 2
    assert "voted_for" in page.text("#changes mark")
    page.perform([("drop",)])
    assert page.text("#count") == "1"
    assert "RequestVote term=1 (lost)" in page.text("#rows .lost")
