"""The file that "Save page" writes of a real ring or cluster, in a browser."""

from labtools.common.waiting import pass_time
from tests.support import chromium
from tests.support.live_page import HOSTILE

pytestmark = chromium.needs_browser()


def test_the_saved_file_needs_nothing_and_a_program_s_text_stays_text(open_page, tmp_path):
    page = open_page(
        "lab6b", ("election.py", "server.start()", f"server.start(); print({HOSTILE!r})")
    )
    client = page.run.client(int(page.run.leader()[0][-1]))
    client.send("setval <img/src=x> <script>")
    for part in ("#rows .printed", "#rows .message", "#state"):
        page.shows(part, "<img")
    assert not page.value("document.querySelector('img')")
    before = page.save(tmp_path / "before")
    page.end()
    for file in before, page.save(tmp_path / "after"):
        page.browser.get(file.as_uri())
        assert HOSTILE in page.text("#rows") and "server 0" in page.text("#state")
        assert not page.value("document.querySelector('img, script, link, button')")


def test_a_ring_is_saved_after_its_end_whatever_its_rpcs_and_fields_are_called(open_page, tmp_path):
    request = "message KeyRequest {"
    fields = "optional string remove = 8; optional string onsubmit = 9;"
    page = open_page("lab5", ("chord.proto", request, request + fields), count=1)
    page.shows("#rows", "assigned node_id=24")
    page.choose(method="remove")
    page.browser.find_element("css selector", "#request input:enabled").send_keys("river\n")
    page.shows("#rows", "remove reply success=False")
    page.end()
    page.browser.get(page.save(tmp_path).as_uri())
    assert "remove key='river'" in page.text("#rows")
    assert page.text("#state .node") == "24"
    assert not page.value("document.querySelector('form, script')")


def test_a_long_paused_run_gives_the_same_file_before_and_after_its_end(open_page, tmp_path):
    page = open_page("lab5", count=2)
    page.shows("#rows", "assigned node_id=26")
    page.click("Pause the page")
    keys = [f"river {number}" for number in range(44)]
    for key in keys:
        page.run.send(f"node on {page.run.port + 1}", "save", key=key, text="Volga")
        pass_time(0.1)  # A flood of calls would be folded.
    page.run.do("press", button="add a node", lane="registry")
    page.run.shows("rows", "assigned node_id=2,")
    before = page.save(tmp_path / "before")
    page.end()
    after = page.save(tmp_path / "after")
    assert "river" not in page.text("#rows")

    def rows_in(file):
        page.browser.get(file.as_uri())
        return chromium.texts(page.browser, "#rows > :not(.fold) > :is(p, summary)")

    earlier = rows_in(before)
    assert rows_in(after)[: len(earlier)] == earlier  # The nodes have polled on meanwhile.
    assert all(f"'{key}'" in page.text("#rows") for key in keys)
    assert "assigned node_id=2," in page.text("#rows")


def test_a_saved_ring_shows_its_faults_and_its_killed_and_paused_nodes(open_page, tmp_path):
    page = open_page("lab5", count=3)
    page.shows("#state .node", "^2 24 26$")
    page.click_in_menu("Kill", "node 24")
    page.click_in_menu("Pause", "node 26")
    page.click_in_menu("Isolate", "node 2")
    page.shows("#faults", "no calls to or from node 2 ")
    looks = """[...document.querySelectorAll('#on-ring > :not(.menu)')].map((node) => {
        const { color, backgroundColor, borderStyle } = getComputedStyle(node);
        return [node.textContent, node.className, color, backgroundColor, borderStyle];
    })"""
    live = page.value(looks)
    assert [look[:2] for look in live] == [["2", "runs"], ["24", "ended"], ["26", "paused"]]
    page.browser.get(page.save(tmp_path).as_uri())
    assert page.value(looks) == live
    assert page.text("#faults") == "no calls to or from node 2"
