"""A simulated run as a page: what happened stands in it."""

import json
import re

from labtools.catalog import ROOT
from labtools.common.waiting import wait_until
from tests import sim_picture
from tests.lab06.sim_servers import faults
from tests.support import chromium
from tests.support.live_page import HOSTILE, cluster_event, ring_event


def recorded(path) -> dict:
    data = re.search(
        r'<script type="application/json" id="recorded">(.*?)</script>', path.read_text()
    )
    return json.loads(data[1])


def test_a_run_of_lab_6_has_its_elections_messages_and_dead_servers(tmp_path, capsys):
    out = tmp_path / "run.html"
    assert sim_picture.main(["6", "7", "--out", str(out)]) == 0
    assert capsys.readouterr().out == f"{out}: seed 7: no property was violated\n"
    events = recorded(out)["events"]
    notes = "\n".join(note["text"] for event in events for note in event["notes"])
    assert re.search(r"Server \d became leader in term \d+", notes)
    assert re.search(r"Server \d is not running", notes)
    messages = [message for event in events for message in event["messages"]]
    kinds = {message["kind"] for message in messages}
    assert {"RequestVoteRequest", "RequestVoteReply", "AppendEntriesRequest"} <= kinds
    assert any(message["received"] is None for message in messages)  # some are lost
    moments = [event["now"] for event in events]
    assert moments == sorted(moments) and moments[-1] > faults.FAULTY


def test_a_run_of_lab_5_has_nodes_that_come_and_go(tmp_path):
    out = tmp_path / "run.html"
    sim_picture.main(["5", "4", "--only", "two crashes", "--out", str(out)])
    events = recorded(out)["events"]
    seen = {node["state"] for event in events for node in event["nodes"]}
    assert {"in sync", "syncing", "gone"} <= seen
    last = events[-1]
    assert all(node["state"] == "in sync" for node in last["nodes"])
    assert len({node["id"] for node in last["nodes"]}) == len(last["nodes"]) > 3
    assert any(event["text"].endswith(": gone") for event in last["events"])


@chromium.needs_browser()
def test_a_picture_is_one_file_that_opens_without_a_server(browser, tmp_path):
    title = f"</script>{HOSTILE}"
    runs = {
        "lab05_chord": ([ring_event()], ".node"),
        "lab06_raft": ([cluster_event(0.0), cluster_event(1.0)], "#bands .leader"),
    }
    browser.get_log("browser")  # of earlier pages
    for lab, (events, drawn) in runs.items():
        out = tmp_path / f"{lab}.html"
        out.write_text(sim_picture.page(ROOT / lab / "page/static", title, events))
        assert recorded(out)["title"] == title
        browser.get(out.as_uri())
        wait_until(lambda drawn=drawn: browser.find_elements("css selector", drawn))
        assert browser.title == title
        assert not browser.find_elements("tag name", "img")
        assert browser.get_log("browser") == []
