"""The page of `--watch` in a browser: each button, and the way to two bugs."""

import re

from labtools.common.waiting import pass_time, wait_until
from tests.support import chromium
from tests.tools.watched import KEEPS_ITS_LEADER, PASSES_THE_ID, VOTES_TWICE

pytestmark = chromium.needs_browser()


def rejoins(page, lane, above):
    """Wait until a server takes part in a term above this. On a busy machine it may lead again."""

    def is_in_a_later_term():
        role = rf"{lane} (?:follower|leader) term (\d+) (?:follows|sends)"
        shown = re.search(role, page.text("#state"))
        return shown and int(shown[1]) > above

    wait_until(is_in_a_later_term, f"{lane} to take part after term {above}")


def test_a_leader_is_killed_and_restarted_and_the_next_one_paused_and_resumed(open_page):
    page = open_page("lab6")
    first, term = page.run.leader()
    page.click("Kill", first)
    page.shows("#state", f"{first} ended")
    second, _ = page.run.leader(above=term)
    page.shows("#state", f"{second} leader")
    page.click("Restart", first)
    page.shows("#verdict", "restarted server has forgotten its vote")
    rejoins(page, first, above=term)
    second, term = page.run.leader()
    page.click("Pause", second)
    page.run.leader(above=term)
    page.click("Resume", second)
    rejoins(page, second, above=term)
    page.shows("#rows .fault", "killed.*paused.*goes on")
    assert not page.text("#findings")


def test_a_leader_is_isolated_and_steps_down_when_that_is_healed(open_page):
    page = open_page("lab6")
    leader, term = page.run.leader()
    page.click("Isolate", leader)
    page.run.leader(above=term)
    page.shows("#rows .lost", "AppendEntries")
    page.run.client(int(leader[-1])).send("getleader")
    page.shows("#rows", "GetLeader reply")  # The client still reaches it.
    page.click("Heal")
    page.shows("#rows", f"you end the isolation of {leader}")
    rejoins(page, leader, above=term)
    assert not page.text("#faults") and not page.text("#findings")


def test_a_link_is_cut_and_calls_are_lost_and_delayed_until_all_is_healed(open_page):
    page = open_page("lab5", count=2)
    page.shows("#other", "node 26")
    page.click("Network…")
    page.choose(one="registry", other="node 26")
    page.click("Cut")
    page.shows("#rows .lost", "populate_finger_table id=26")
    page.click("Network…")
    page.choose(other="node 24")
    page.type("delay", "400")
    page.click("Delay")
    page.shows("#rows pre", r"node 24 calls registry[^.]*(\.\d[^.]*)* took 8\d\d")
    assert "id=24" not in page.text("#rows .lost")
    page.click("Network…")
    page.type("lose", "101")
    page.click("Lose")
    page.shows("#status", "from 1 to 100")
    page.click("Network…")
    page.type("lose", "99")
    page.click("Lose")
    page.shows("#rows .lost", "populate_finger_table id=24")
    page.click("Heal all")
    page.shows("#verdict", "judges only: fingers.* Nothing found so far")


def test_a_node_joins_and_another_leaves(open_page):
    page = open_page("lab5", count=2)
    page.shows("#state .node", "^24 26$")
    page.click_in_menu("Add a node", "registry")
    page.shows("#state .node", "^2 24 26$")
    page.click_in_menu("Leave", "node 24")
    page.shows("#state .node", "^2 26$")
    page.shows("#rows", "take_over .* deregister .* ended with status 0")
    page.shows("#off-ring > .ended", "^node 24$")
    page.click_in_menu("Restart", "node 24")
    wait_until(lambda: len(chromium.texts(page.browser, "#on-ring > .runs")) == 3)


def senders_of(page, text):
    """Return the heads of the lanes in which the arrows with this text begin."""
    script = """
        const heads = document.querySelectorAll("#heads b");
        const rows = [...document.querySelectorAll("#rows .message")];
        const matching = rows.filter((row) => row.querySelector("p").textContent === arguments[0]);
        return matching.map((row) => {
          const left = Number(row.style.getPropertyValue("--from"));
          const span = Number(row.style.getPropertyValue("--span"));
          return heads[row.matches(".back") ? left + span : left].textContent;
        });"""
    return set(page.browser.execute_script(script, text))


def assert_lanes(page, *nodes):
    """Check the heads, and that the polls of the first two nodes are drawn in their own lanes."""
    page.shows("#heads b", f"^client registry {' '.join(nodes)}$")
    for node_id in (24, 26):
        poll = f"populate_finger_table id={node_id}"
        assert senders_of(page, poll) == {f"node {node_id}"}


def test_the_lanes_and_all_their_rows_follow_the_ring_s_order_when_nodes_join_and_leave(open_page):
    page = open_page("lab5", count=2)
    page.shows("#rows .fold .message", "populate_finger_table id=26")
    assert_lanes(page, "node 24", "node 26")
    page.click("Pause the page")
    page.run.do("press", button="add a node", lane="registry")
    page.shows("#target", "^node 2 ")
    assert_lanes(page, "node 24", "node 26")
    page.click("Follow the run")
    assert_lanes(page, "node 2", "node 24", "node 26")
    page.click_in_menu("Leave", "node 24")
    page.shows("#off-ring > .ended", "node 24")
    page.click_in_menu("Add a node", "registry")
    assert_lanes(page, "node 2", "node 16", "node 24", "node 26")


def offered(page):
    """Return the labels of the programs' actions that are in view."""
    buttons = "[...document.querySelectorAll('#programs .menu button')]"
    return page.value(f"{buttons}.filter((b) => b.checkVisibility()).map((b) => b.textContent)")


def test_a_click_on_a_node_of_the_large_ring_shows_its_actions(open_page):
    page = open_page("lab5", count=2)
    chromium.look(page.browser, 1280, 800)
    page.shows("#on-ring > button", "^24 26$")
    ring = page.browser.find_element("css selector", "#state .ids").rect
    assert ring["width"] > 400
    assert ring["x"] < page.browser.find_element("id", "timeline").rect["x"]
    assert not offered(page)
    drawn = "document.querySelectorAll('#state .node circle')[1].getBoundingClientRect()"
    box = page.value(drawn)
    centre = f"{box['x'] + box['width'] / 2}, {box['y'] + box['height'] / 2}"
    page.value(f"document.elementFromPoint({centre})").click()
    assert page.text(":popover-open b") == "node 26"
    assert offered(page) == ["Kill", "Pause", "Leave", "Isolate", "Call…"]
    page.click_in_menu("Pause", "node 24")
    page.shows("#on-ring > .paused", "^24$")
    assert not offered(page)
    page.click_in_menu("Resume", "node 24")
    page.click_in_menu("Isolate", "node 26")
    page.shows("#faults", "no calls to or from node 26")
    page.click_in_menu("Heal", "node 26")
    page.shows("#rows", "you end the isolation of node 26")
    page.click_in_menu("Call…", "node 26")
    assert page.text("#target :checked") == "node 26"
    assert page.value("document.activeElement.id") == "method"


def test_an_open_menu_and_its_chosen_button_stay_while_a_node_joins(open_page):
    from selenium.webdriver import ActionChains, Keys

    page = open_page("lab5", count=1)
    page.open_menu("node 24")
    ActionChains(page.browser).send_keys(Keys.DOWN).perform()
    page.run.do("press", button="add a node", lane="registry")
    page.shows("#on-ring > button", "^24 26$")
    assert page.text(":popover-open :focus") == "Pause"
    ActionChains(page.browser).send_keys(Keys.ESCAPE).perform()
    assert page.text("#on-ring > :focus") == "24"


def test_the_page_pauses_scrolls_back_zooms_and_shows_the_fields_of_a_call(open_page):
    page = open_page("lab6")
    chromium.look(page.browser, height=400)
    page.shows("#rows > .fold:last-child > summary", r"\d\d . AppendEntries")
    page.click("Pause the page")
    still = page.text("#rows")
    pass_time(1)
    assert page.text("#rows") == still
    page.click("Follow the run")
    wait_until(lambda: page.text("#rows") != still)
    page.value("document.getElementById('timeline').scrollTo(0, 0)")
    page.shows("#pause", "Follow the run")
    call = page.browser.find_element("xpath", "//*[@id='rows']/div[contains(., 'RequestVote')]")
    assert "candidate_id:" not in call.text
    call.find_element("css selector", "span").click()
    assert "candidate_id:" in call.text
    height = "document.getElementById('timeline').scrollHeight"
    before = page.value(height)
    page.click("\N{MINUS SIGN}")
    assert page.value(height) < before
    page.click("+")
    assert page.value(height) == before


def test_the_old_id_of_a_restarted_node_owns_its_keys_while_the_registry_lists_it(open_page):
    stays = "Node.py", "retry(self.fetch_arc)", "pass"  # Else it gives up its join, and leaves.
    page = open_page("lab5", stays, count=2)
    page.shows("#rows", "assigned node_id=26")
    page.click_in_menu("Kill", "node 24")
    page.shows("#on-ring > .ended", "^24$")
    page.click_in_menu("Restart", "node 24")
    page.shows("#rows", "assigned node_id=2,")
    page.run.send(f"node on {page.run.port + 2}", "find", key="Kazan")
    page.shows("#state figcaption", "its id is 22, and its owner is node 24")
    assert page.text("#state .node") == "2 24 26"
    assert page.text("#on-ring > .ended") == "24"
    assert "The registry still lists node 24" in page.text("#verdict")


def test_after_a_kill_the_page_names_the_crash_as_the_reason_not_to_judge_a_key(open_page):
    page = open_page("lab5", count=2)
    page.shows("#verdict", "Nothing found")
    node = f"node on {page.run.port + 1}"
    assert "True" in page.run.send(node, "save", key="a", text="river")
    page.shows("#rows", "save reply")
    page.click_in_menu("Kill", "node 26")
    page.shows("#verdict", "Node 26 has ended")
    page.run.send(node, "find", key="a")
    page.shows("#verdict", "find of a was not judged, since the task does not cover a crash")
    page.click_in_menu("Pause", "node 24")
    page.shows("#verdict", r"Since the task does not cover a crash, these keys are no .*: a\.")
    assert not re.search("settled|quotes", page.text("#verdict"))


def test_a_restarted_registry_has_only_the_nodes_that_register_again(open_page):
    page = open_page("lab5", count=2)
    page.shows("#state .node", "^24 26$")
    page.click_in_menu("Kill", "registry")
    page.shows("#off-ring > .ended", "registry")
    page.click_in_menu("Restart", "registry")
    page.shows("#verdict", "drawn without node 24, node 26")
    page.shows("#off-ring > button", "^registry node 24 node 26$")
    assert not page.text("#state .node")
    page.run.send(f"node on {page.run.port + 1}", "save", key="a", text="river")
    page.shows("#verdict", r"Since the task does not cover a restart, these keys .*: a\.")
    page.click_in_menu("Add a node", "registry")
    page.shows("#state .node", "^24$")
    page.shows("#verdict", "drawn without former node 24, node 26")


def test_the_newest_entries_of_wide_logs_are_in_view(open_page):
    page = open_page("lab6b", KEEPS_ITS_LEADER, count=2)
    chromium.look(page.browser, 1280, 800)
    for number in range(8):
        page.run.write("account_alice", f"100{number}")
    page.shows("#state .box", "1007")
    assert page.is_in_view("#state [title='account_alice 1007']")


def test_a_cut_text_is_marked_and_whole_under_the_mouse_and_a_delete_is_named(open_page):
    prints = "election.py", "server.start()", "server.start(); print('long ' * 80 + 'line')"
    page = open_page("lab6c", KEEPS_ITS_LEADER, prints)
    page.run.write("account_alice", "1000000000")
    deletion = {"key": "x", "expected": "1"}
    wait_until(lambda: "True" in page.run.send(page.run.leader()[0], "CompareAndSet", **deletion))
    page.shows("#state [title='account_alice 1000000000']", r"account_alice 100\.\.\.")
    page.shows("#state .box", "delete x if 1")
    page.shows("#rows .printed [title*='long line']", r"long \w*\.\.\.")
    page.shows("#rows pre", r"expected: '1' value: \(not set\)")


def test_a_delay_leads_to_a_vote_that_is_given_twice(open_page):
    page = open_page("lab6", VOTES_TWICE)
    page.run.leader()
    page.click("Delay")
    page.shows("#findings", r"R4 of lab 6 is broken: in term \d+, server \d has .*voted for")
    # The first election may have shown the bug already, and then the click has ended that stop.
    page.browser.refresh()
    page.shows("#pause", "Follow the run")
    assert page.browser.find_element("id", "stopped").is_displayed()
    assert page.text("#rows .blamed span").count("result=True") >= 1
    assert page.browser.find_element("css selector", "#rows .failure").is_displayed()
    page.shows("#findings summary", r"R4 of lab 6 is broken: [^:]* \(and \d+ more")


def test_some_finds_lead_to_a_finger_that_passes_the_id(open_page):
    page = open_page("lab5", PASSES_THE_ID, count=5)
    page.shows("#state .node", "^2 16 24 26 31$")
    client = page.run.client(1)

    def is_found():
        client.send("find a")  # Its id is 2.
        client.expect("does not exist")
        pass_time(0.5)
        return page.text("#findings")

    found = wait_until(is_found)
    assert "R10 is broken: node 24 has sent a request for the id 2 to node 16" in found
    assert "route 24 → 16 Thick red: hop 1 is wrong" in page.text("#findings .ring")
    page.shows("#pause", "Follow the run")


def test_a_request_shows_the_line_of_an_exception_and_a_restart_runs_the_fix(open_page):
    right = "self.values.get(request.key)"
    wrong = "self.values[request.key]"
    no_logging = "election.py", "logging.basicConfig()", "pass"
    page = open_page("lab6b", ("server.py", right, wrong), no_logging, count=1)
    page.shows("#rows", "I am a leader")
    page.choose(method="GetVal")
    page.browser.find_element("css selector", "#request input:enabled").send_keys("river\n")
    page.shows("#reply", "failed: UNKNOWN")
    page.shows("#verdict", r"server.py:\d+, in GetVal: KeyError: 'river' ?value = self.values\[")
    source = page.run.folder / "server.py"
    source.write_text(source.read_text("utf-8").replace(wrong, right), "utf-8")
    page.click("Kill")
    page.click("Restart")
    page.shows("#rows", "killed.*I am a leader")
    wait_until(lambda: "success" in page.run.send("server 0", "GetVal", key="river"))
    page.click("Send")
    page.shows("#reply", "success=False")
    assert "exception" not in page.text("#verdict")
    (page.run.folder / "raft.proto").write_text("")
    page.click("Kill")
    page.click("Restart")
    page.shows("#status", "the .proto has changed")


def test_the_form_sends_absent_values_and_retries(open_page):
    page = open_page("lab6c", count=1)
    page.shows("#rows", "I am a leader")
    page.choose(method="CompareAndSet")
    inputs = page.browser.find_elements("css selector", "#request input:enabled")

    def swaps(**fields):
        texts = {"key": "lock", **fields}
        for element in inputs:
            element.clear()
            element.send_keys(texts.get(element.get_attribute("data-field"), ""))
        page.value("document.getElementById('reply').replaceChildren()")
        page.click("Send")
        return page.shows("#reply", r"success=True swapped=(\w+)")[1] == "True"

    for _ in range(2):
        assert swaps(value="Ada", client_id="7", sequence="1")
    assert not swaps(value="Bob")
    assert swaps(expected="Ada")
    assert swaps(value="Bob")


def test_on_a_laptop_heal_is_in_view_and_kill_is_a_few_tabs_away_and_keeps_the_focus(open_page):
    from selenium.webdriver import ActionChains, Keys

    page = open_page("lab5", count=6)
    chromium.look(page.browser, 1366, 650)  # what a browser leaves of 768 pixels
    page.shows("#on-ring", "node 25")
    page.run.do("delay", amount=1)
    page.shows("#faults", "Heal")
    buttons = "[...document.querySelectorAll('button')]"
    ends = f"{buttons}.map((button) => button.getBoundingClientRect().bottom)"
    assert max(page.value(ends)) < 650
    keyboard = ActionChains(page.browser)
    keyboard.send_keys(Keys.TAB * 8, Keys.ENTER).perform()
    assert page.text(":popover-open :focus") == "Kill"
    keyboard.send_keys(Keys.ENTER).perform()
    page.shows("#on-ring > .ended:focus", "^2$")
    keyboard.send_keys(Keys.ENTER).perform()
    assert page.text(":popover-open :focus") == "Restart"
