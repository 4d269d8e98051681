"""Lab 6's live page in a browser."""

from labtools.common.waiting import pass_time, wait_until
from tests.lab06.cluster import ASSIGNED
from tests.lab06.page import watch
from tests.support import chromium
from tests.support.live_page import HOSTILE

# px from each label to the sides of the picture, in 30 frames; most come between two events.
LABEL_MARGINS = """
import("./lanes.js").then(async ({ drawLanes }) => {
  const margins = [];
  for (let frame = 0; frame < 30; frame++) {
    await new Promise(requestAnimationFrame);
    drawLanes();
    const plot = document.getElementById("plot").getBoundingClientRect();
    for (const label of document.querySelectorAll("#bands text, #heads text")) {
      const { left, right } = label.getBoundingClientRect();
      margins.push(left - plot.left, plot.right - right);
    }
  }
  arguments[0](margins);
});
"""
HAS_ALL_OF_THE_ELECTION = """
import("./history.js").then(({ election }) => arguments[0](election.latest >= election.won + 1));
"""
FIVE_MINUTES_PASS = """
Promise.all([import("./history.js"), import("./view.js")]).then(([history, view]) => {
  const now = history.latest + 300;
  view.keepPicture(now);
  arguments[0](history.remember({ now, servers: [], marks: [], messages: [] }));
});
"""
# Server 7 reports last at 100 s; messages from it arrive at the given times. Returns its end.
END_OF_A_SERVER = """
const [times, done] = arguments;
import("./history.js").then(({ lanes, remember }) => {
  const state = { status: "not running", role: "leader", term: 1 };
  const event = { now: 101, servers: [{ id: 7, ...state }], marks: [], messages: [] };
  remember({ ...event, marks: [{ server: 7, time: 100, ...state }] });
  const messages = times.map((received) => ({ from: 7, to: 0, sent: null, received }));
  remember({ ...event, messages });
  done(lanes.get(7).marks.at(-1).time);
});
"""


def shown(browser, selector: str) -> str:
    """Return the text of the elements that a CSS selector finds."""
    return "|".join(chromium.texts(browser, selector))


def count(browser, selector: str) -> int:
    return browser.execute_script("return document.querySelectorAll(arguments[0]).length", selector)


def card(browser, server: int) -> str:
    return shown(browser, f".card:nth-of-type({server + 1}) .role")


def show_moment(browser, line: str) -> bool:
    """Click on the time of a line of the list, if it is there: a new connection fills it anew."""
    return browser.execute_script(
        "const items = [...document.querySelectorAll('#story li')];"
        "const item = items.find((each) => each.textContent.includes(arguments[0]));"
        "item?.querySelector('button').click();"
        "return Boolean(item);",
        line,
    )


def press(browser, button: str) -> str:
    """Send a command with the form; return its answer, which may tell of an election."""
    browser.find_element("id", button).click()
    return wait_until(lambda: shown(browser, "#answer").removeprefix("..."), "an answer")


@chromium.needs_browser()
def test_the_page_shows_a_leaders_end_and_the_next_leader(with_page, browser):
    cluster, _, port = with_page()
    browser.get(f"http://127.0.0.1:{port}/")
    leader, followers = cluster.roles()
    wait_until(lambda: "★ leader" in card(browser, leader), "the leader")
    wait_until(lambda: f"Server {leader} leads" in shown(browser, "#summary"), "the summary")
    # The page misses the votes of a server that watch.py has not reached yet.
    wait_until(lambda: all("follower" in card(browser, n) for n in followers), "the followers")
    wait_until(lambda: count(browser, "#arrows .heartbeat"), "a heartbeat")
    cluster.servers[leader].kill()
    wait_until(lambda: "✕ not running" in card(browser, leader))

    def report():
        """Return what the page's list says of the present leader, if all else shows it too."""
        successor = cluster.leader(other_than=leader)
        term = cluster.states()[successor][1]
        line = f"Server {successor} became leader in term {term}"
        is_shown = "★ leader" in card(browser, successor) and line in shown(browser, "#story li")
        return is_shown and f"leader, term {term}" in shown(browser, "#bands text") and line

    told = wait_until(report, "the next leader")
    times = shown(browser, "#story time").split("|")
    assert times == sorted(times, reverse=True)  # a silence stands where it began
    wait_until(lambda: show_moment(browser, told))
    wait_until(lambda: "s ago" in shown(browser, "#when"))  # the picture stands still
    wait_until(lambda: "RequestVoteReply" in shown(browser, "#arrows .vote title"))
    assert browser.find_element("id", "span").get_attribute("value") == "0.5"
    browser.find_element("css selector", "#span [value='30']").click()
    wait_until(lambda: "RequestVoteRequest" in shown(browser, "#arrows .vote title"))
    wait_until(lambda: count(browser, "#arrows .heartbeat"))
    browser.find_element("id", "heartbeats").click()
    wait_until(lambda: not count(browser, "#arrows .heartbeat"))
    assert not [line for line in browser.get_log("browser") if f":{port}/" in line["message"]]


@chromium.needs_browser()
def test_suspend_and_a_hostile_key_from_the_page_do_what_they_say(with_page, browser):
    cluster, _, port = with_page(timeouts=ASSIGNED)
    browser.get(f"http://127.0.0.1:{port}/")
    wait_until(lambda: "leader" in card(browser, cluster.leader()), "the page to show the leader")
    leader = cluster.leader()
    for field, text in (("key", HOSTILE), ("value", HOSTILE)):
        browser.find_element("id", field).send_keys(text)
    pair = f" {HOSTILE} = {HOSTILE}"
    wait_until(lambda: press(browser, "setval").endswith(f"{pair}: committed"))
    wait_until(lambda: pair in press(browser, "getval"))  # perhaps "may be behind", too
    assert browser.execute_script("return document.images.length") == 0
    period = browser.find_element("id", "period")
    period.clear()
    period.send_keys("6")  # s: a busy machine looks at the page only now and then
    button = browser.find_element("css selector", f"[aria-label='Suspend server {leader}']")

    def suspend() -> bool:
        button.click()  # it is disabled while a busy server does not answer
        return "suspended" in card(browser, leader)

    wait_until(suspend, "the server to be suspended")
    wait_until(lambda: count(browser, ".band.suspended"), "its lane")
    cluster.leader(other_than=leader)
    wait_until(lambda: "suspended" not in card(browser, leader), "its return")


@chromium.needs_browser()
def test_the_page_says_that_watch_py_is_gone_and_goes_on_when_it_is_back(spawn, with_page, browser):
    cluster, script, port = with_page(1)
    browser.get(f"http://127.0.0.1:{port}/")
    wait_until(lambda: "leader" in card(browser, 0))
    script.kill()
    wait_until(lambda: "watch.py does not answer" in shown(browser, "#link.lost"))
    assert "Last known: Server 0 leads" in shown(browser, "#summary")
    before = shown(browser, "#story li")
    watch(spawn, cluster.folders[0], port)
    wait_until(lambda: not shown(browser, "#link"), "the page to go on")
    wait_until(
        lambda: shown(browser, "#story li").endswith(before) and "leader" in card(browser, 0)
    )
    browser.find_element("id", "pause").click()
    wait_until(lambda: "ago" in shown(browser, "#when"))
    browser.find_element("id", "plot").send_keys(" ")
    wait_until(lambda: shown(browser, "#when") == "now")


@chromium.needs_browser()
def test_nothing_of_the_page_is_wider_than_a_phone(with_page, browser):
    _, _, port = with_page(1)
    chromium.look(browser, 390, 800)
    browser.get(f"http://127.0.0.1:{port}/")
    wait_until(lambda: "leader" in card(browser, 0))
    wait_until(lambda: count(browser, "#bands rect"), "its lane")
    assert browser.execute_script("return document.documentElement.scrollWidth") <= 390
    wait_until(lambda: "leader, term 1" in shown(browser, "#bands text"))
    browser.execute_script("document.getElementById('span').value = '0.5'")
    margins = browser.execute_async_script(LABEL_MARGINS)
    assert margins and min(margins) >= 0


@chromium.needs_browser()
def test_one_click_shows_the_last_election_also_after_minutes(with_page, browser):
    cluster, script, port = with_page(timeouts=ASSIGNED)
    browser.get(f"http://127.0.0.1:{port}/")
    wait_until(lambda: "leader" in card(browser, cluster.leader()))
    old, _ = cluster.roles()
    cluster.servers[old].kill()

    def shows_votes():
        term = cluster.states()[cluster.leader(other_than=old)][1]
        browser.find_element("id", "election").click()
        return f"term {term}: yes" in shown(browser, "#arrows .vote title")

    wait_until(shows_votes, "the votes")
    wait_until(lambda: browser.execute_async_script(HAS_ALL_OF_THE_ELECTION))
    script.kill()
    wait_until(lambda: shown(browser, "#link.lost"))
    browser.find_element("id", "pause").click()
    browser.execute_async_script(FIVE_MINUTES_PASS)
    wait_until(lambda: not count(browser, "#arrows .vote"))
    browser.find_element("id", "election").click()
    wait_until(lambda: ": yes" in shown(browser, "#arrows .vote title"), "the votes again")
    assert count(browser, "#bands .candidate") and float(shown(browser, "#when").split()[0]) > 290


@chromium.needs_browser()
def test_a_paused_picture_stays_and_a_forgotten_moment_says_so(with_page, browser):
    cluster, script, port = with_page()
    chromium.look(browser, 1280, 800)
    browser.get(f"http://127.0.0.1:{port}/")
    wait_until(lambda: "leader" in card(browser, cluster.leader()))
    pass_time(5)  # The next event is not part of the last election.
    _, (follower, _) = cluster.roles()
    cluster.servers[follower].kill()
    wait_until(lambda: "✕ not running" in card(browser, follower))
    pass_time(2)  # By then all messages of that moment are known.
    script.kill()
    wait_until(lambda: shown(browser, "#link.lost"))
    line = chromium.texts(browser, "#story li span")[0]
    browser.execute_script("scrollTo(0, document.body.scrollHeight)")
    assert show_moment(browser, line)
    assert browser.execute_script("return plot.getBoundingClientRect().top") >= 0
    wait_until(lambda: "ago" in shown(browser, "#when"))
    picture = shown(browser, "#ticks text, #bands text, #arrows title")
    assert "AppendEntries" in picture
    browser.execute_async_script(FIVE_MINUTES_PASS)
    wait_until(lambda: float(shown(browser, "#when").split()[0]) > 290)
    assert shown(browser, "#ticks text, #bands text, #arrows title") == picture
    browser.find_element("id", "pause").click()
    wait_until(lambda: shown(browser, "#when") == "now")
    assert show_moment(browser, line)
    assert f"{line} (this moment is no longer kept)" in shown(browser, "#story li")
    assert shown(browser, "#pause") == "Pause"


@chromium.needs_browser()
def test_a_killed_server_ends_after_the_last_message_that_came_from_it(with_page, browser):
    _, _, port = with_page(1)
    browser.get(f"http://127.0.0.1:{port}/")
    of_its_next_start = 100.9
    times = [100.08, 100.03, of_its_next_start]
    assert browser.execute_async_script(END_OF_A_SERVER, times) == 100.08
