"""The teacher's page and the student's report in a real browser."""

import pytest

from labtools.datatypes.failures import Excerpt, Failure
from labtools.datatypes.simulations import Simulation
from labtools.records.trace import Event
from tests.grading.failures import logs, routing_loop
from tests.grading.samples import a_class, lab, result, write_reports
from tests.support.chromium import look, needs_browser, texts

pytestmark = needs_browser()


def element(browser, selector):
    return browser.find_element("css selector", selector)


def fits_the_window(browser):
    return browser.execute_script("return document.documentElement.scrollWidth <= innerWidth")


@pytest.mark.parametrize("width", [1400, 390])
def test_the_teacher_sees_what_needs_a_look_and_clicks_through_to_a_diagram(
    browser, tmp_path, width
):
    graded = a_class()
    graded["bob #1 Ян"] = graded.pop("bob")
    write_reports(tmp_path, graded)
    look(browser, width)
    browser.get((tmp_path / "index.html").as_uri())
    marks = ".row td:nth-child(2)"
    assert texts(browser, marks) == ["20", "10", "blocked", "absent", "held"]
    assert texts(browser, "#review dt") == ["cy", "di"]
    assert texts(browser, "#packages pre") == ["--with pillow"]
    assert texts(browser, ".rate > :last-child") == ["50 % (1 of 2)", "0 % (0 of 2)"]
    bar = element(browser, ".bar i").rect["width"]
    whole = element(browser, ".bar").rect["width"]
    assert bar == pytest.approx(whole / 2, abs=1)
    for _ in range(2):
        element(browser, "th:nth-child(2)").click()
    assert texts(browser, marks) == ["held", "blocked", "absent", "10", "20"]
    element(browser, "[data-value^=bob]").click()
    element(browser, ".report.open summary").click()
    assert fits_the_window(browser)
    element(browser, ".report.open details a").click()
    assert "the datagram again" in element(browser, ":target .failure").text


@pytest.mark.parametrize("width", [1400, 390])
def test_arrows_join_their_lanes_and_a_fold_opens(browser, tmp_path, width):
    page = write_reports(tmp_path, a_class())["bob/report.html"]
    assert not any(word in page for word in ("<script", "<link", "src=", "url("))
    look(browser, width)
    browser.get((tmp_path / "bob/report.html").as_uri())
    heads = [head.rect for head in browser.find_elements("css selector", ".evidence .lanes b")]
    arrow = element(browser, ".lost.back i").rect
    middles = [head["x"] + head["width"] / 2 for head in heads]
    assert [arrow["x"], arrow["x"] + arrow["width"]] == pytest.approx(middles, abs=2)
    assert element(browser, ".diagram").rect["height"] < 700
    assert fits_the_window(browser)
    element(browser, ".more:has(.diagram) > summary").click()
    assert not element(browser, ".more .fold .message").is_displayed()
    element(browser, ".more .fold summary").click()
    assert element(browser, ".more .fold .message").is_displayed()


def test_the_simulation_s_column_sorts_and_its_screen_does_not_widen_a_phone(browser, tmp_path):
    graded = a_class()
    graded["ann"][0].simulation = Simulation(3, "No deadlock", "wide " * 20, seed="3", faults="all")
    graded["bob"][0].simulation = Simulation(200)
    write_reports(tmp_path, graded)
    look(browser, 1400)
    browser.get((tmp_path / "index.html").as_uri())
    element(browser, "th.text").click()
    column = texts(browser, ".row td.text")
    assert column.index("nothing in 200 runs") < column.index("broken rule: No deadlock")
    look(browser, 390)
    browser.get((tmp_path / "ann/report.html").as_uri())
    assert element(browser, ".simulation .screen").is_displayed() and fits_the_window(browser)


def test_many_lanes_and_long_lines_do_not_widen_the_page(browser, tmp_path):
    trace = [Event(0, "message", f"node {n}", "x" * 300, "grader") for n in range(12)]
    write_reports(tmp_path, {"ann": [lab(result("finds", "failed", seen="y" * 300, trace=trace))]})
    look(browser, 390)
    browser.get((tmp_path / "ann/report.html").as_uri())
    assert fits_the_window(browser)
    assert element(browser, ".lanes b").rect["width"] > 80


def test_the_lines_of_the_terminal_are_open_and_whole_functions_are_folded(browser, tmp_path):
    handler = ["def find(key):", '    """A long', '    docstring."""', "    return owner(key)"]
    code = [
        Excerpt("Node.py", 1, handler, lines=[1, 4], few=[1, 4]),
        Excerpt("Node.py", 10, ["def log(key):", "    print(key)"], lines=[11]),
        Excerpt("Node.py", 20, ["def key_id(key):", "    return key ^ m"], lines=[21], few=[21]),
    ]
    failed = result("finds", "failed", failure=Failure(code=code))
    write_reports(tmp_path, {"ann": [lab(failed)]})
    browser.get((tmp_path / "ann/report.html").as_uri())
    seen = element(browser, ".test").text
    assert "return owner(key)" in seen and "return key ^ m" in seen
    assert "docstring" not in seen and "print(key)" not in seen
    element(browser, ".more:has(.source) > summary").click()
    assert "docstring" in element(browser, ".test").text


def test_on_a_phone_the_cause_is_in_view_and_the_whole_run_opens(browser, tmp_path):
    long_logs = result("matches", "failed", picture=logs(a="1 " * 30, b="1 " * 20 + "2!"))
    write_reports(tmp_path, {"ann": [lab(routing_loop(), long_logs)]})
    look(browser, 390)
    browser.get((tmp_path / "ann/report.html").as_uri())
    assert texts(browser, ".evidence .lanes b") == ["node 2", "node 16", "node 24"]
    assert texts(browser, ".hop text") == ["1", "2", "3"]
    assert element(browser, ".ring svg").rect["y"] < element(browser, ".evidence").rect["y"]
    assert not element(browser, ".more .blamed").is_displayed()
    element(browser, ".more:has(.diagram) > summary").click()
    assert element(browser, ".more .blamed").is_displayed()
    element(browser, ".test:not([open]) > summary").click()
    assert 0 < element(browser, ".box.marked").rect["x"] < 300 and fits_the_window(browser)
