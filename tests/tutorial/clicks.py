"""Carry out the tutorial's tables of clicks in a browser.

A row's first cell has actions, joined by ", then", and may end with ", until" and a goal. The page
must then show each text that the second cell has in backticks.
"""

import re

from labtools.common.waiting import wait_until
from tests.support import chromium
from tests.support.watch_page import Page

# The list of calls is left out, since it still shows the results of earlier rows.
CURRENT = "#reply, #verdict, #state, #story, #logs, #all-variables:not([hidden])"
NODES = 6
MOST_ROUNDS = 5


class TutorialPage(Page):
    def __init__(self, browser, run):
        chromium.look(browser, 1366, 768)
        super().__init__(browser, run)
        self._is_ring = not self.value("document.getElementById('slider')")
        if self._is_ring:
            wait_until(lambda: len(chromium.texts(browser, "#on-ring > button")) == NODES)
            self._settle()
        else:
            self.shows("#clock", "s")

    def follow(self, rows):
        for row in rows.splitlines():
            _, actions, results, _ = row.split("|")
            self._act_until(*actions.strip().split(", until "))
            for result in re.findall("`(.*?)`", results):
                try:
                    self.shows(CURRENT, re.escape(result))
                except AssertionError as error:
                    raise AssertionError(f"{row}\nThe page shows: {self.text(CURRENT)}") from error

    def saved_test(self):
        self.click("Save as test")
        self.shows("#test-source", "def test_")
        self.click("Copy")
        return self.value("document.getElementById('test-source').textContent")

    def _act_until(self, actions, goal=None):
        """Take some actions once, or until a log has an entry, as in "server 1 has `x 1`"."""
        for _ in range(MOST_ROUNDS):
            for action in actions.split(", then "):
                self._act(action)
            if goal is None or self._has_entry(goal):
                return
        raise AssertionError(f"{actions}: never {goal}")

    def _has_entry(self, goal):
        server, entry = re.fullmatch(r"(server \d) has `(.*)`", goal).groups()
        logs = [" ".join(row.split()) for row in chromium.texts(self.browser, "#logs tr")]
        return any(log.startswith(server) and f" {entry}" in log for log in logs)

    def _act(self, action):
        if found := re.fullmatch(r"Call `(\w+)` at (\w+ \d+), with (.*)", action):
            method, program, fields = found.groups()
            self._call(method, program, re.findall(r"(\w+) `(.*?)`", fields))
        elif found := re.fullmatch(r"Press \*(\w+)\* at (node \d+)", action):
            self.click_in_menu(*found.groups())
            self.shows("#programs .menu b", rf"{found[2]} \(ended\)")
            if found[1] == "Leave":  # The judge learns of it a moment later.
                self.run.shows("rows", "deregister")
        elif found := re.fullmatch(r"\*([\w ]+)\* at (server \d)", action):
            with self.next_step():
                self._choose_in_menu(found[2], found[1])
        elif action == "Press *Variables*":
            self.click("Variables")
        elif found := re.fullmatch(r"(?:Press )?\*([\w ]+)\*(?: (\d) times)?", action):
            for _ in range(int(found[2] or 1)):
                with self.next_step():
                    self.click(found[1])
        else:
            assert action == "wait until the ring has settled", action
            self._settle()

    def _settle(self):
        """Wait until the page judges the ring, which it does once all nodes have fresh fingers."""

        def has_settled():
            # Ask the server itself: the browser may not have drawn a new note yet.
            return "Nothing is judged" not in self.run.text("verdict")

        wait_until(has_settled, "a settled ring")

    def _choose_in_menu(self, server, label):
        name = server.replace(" ", "-")
        self._click(f"//button[@id='{name}']")
        self._click(f"//div[@id='menu-{name}']/button[.='{label}']")

    def _call(self, method, program, fields):
        if self._is_ring:
            self.choose(target=program)
        else:
            self._choose_in_menu(program, "Call…")
        self.choose(method=method)
        for name, text in fields:
            selector = f"[data-method={method}] [data-field={name}]"
            field = self.browser.find_element("css selector", selector)
            field.clear()
            field.send_keys(text)
        if self._is_ring:
            self.click("Send")
        else:
            with self.next_step():
                self.click("Send")
