"""The page of `--watch`, as its script and as a browser see it."""

import contextlib
import html
import re

from labtools.common.waiting import wait_until
from tests.support import chromium
from tests.support.live_page import do


class Served:
    """A command that serves the page."""

    def __init__(self, script):
        self.script = script
        self.page = int(script.expect(r"Open http://127\.0\.0\.1:(\d+)", timeout=60)[1])
        self.url = f"http://127.0.0.1:{self.page}/"

    def do(self, action, **request):
        status, answer = do(self.page, action, request)
        assert status == 200, answer
        return answer

    def refuses(self, action, **request):
        """Return the error of a request."""
        status, answer = do(self.page, action, request)
        assert status == 400, answer
        return answer["error"]

    def text(self, part):
        """Return the text of a part of the page, or of its rows."""
        view = self.do("view", version=0 if part == "rows" else None)
        marked_up = view["rows"] if part == "rows" else view["parts"][part]
        return " ".join(html.unescape(re.sub("<[^>]*>", " ", marked_up)).split())

    def shows(self, part, pattern):
        return wait_until(lambda: re.search(pattern, self.text(part)), f"{pattern} in {part}")


class Page:
    def __init__(self, browser, run):
        self.browser = browser
        self.run = run
        browser.get(run.url)

    def text(self, selector):
        return " ".join(" ".join(chromium.texts(self.browser, selector)).split())

    def shows(self, selector, pattern):
        return wait_until(lambda: re.search(pattern, self.text(selector)), pattern)

    def value(self, expression):
        return self.browser.execute_script(f"return {expression}")

    @property
    def index(self):
        """The step that the page of a simulated cluster shows."""
        return self.value("document.getElementById('slider').valueAsNumber")

    @contextlib.contextmanager
    def next_step(self, what="the next step"):
        """Wait for the step that the clicks in the with statement take."""
        before = self.index
        yield
        wait_until(lambda: self.index > before, what)

    def click(self, label, row=""):
        """Click the button with this label; of a program, the one in the row with its name."""
        within = f"//tr[th='{row}']" if row else ""
        self._click(f"{within}//button[.='{label}']")

    def open_menu(self, program):
        """Click a program of a ring. Its label may go on with its state: "node 2 (paused)"."""
        self._click(f"//button[starts-with(concat(@aria-label, ' '), '{program} ')]")

    def click_in_menu(self, label, program):
        """Open the menu of a program of a ring, and click the button with this label."""
        self.open_menu(program)
        self._click(f"//div[starts-with(concat(p/b, ' '), '{program} ')]/button[.='{label}']")

    def choose(self, **lanes):
        for select, name in lanes.items():
            self._click(f"//select[@id='{select}']/option[.='{name}']")

    def _click(self, path):
        from selenium.common import StaleElementReferenceException

        def has_clicked():
            try:
                elements = self.browser.find_elements("xpath", path)
                if elements:
                    elements[0].click()
                return bool(elements)
            except StaleElementReferenceException:  # The page has just drawn that part anew.
                return False

        wait_until(has_clicked, path)

    def download(self, selector, path):
        downloads = {"behavior": "allow", "downloadPath": str(path.parent)}
        self.browser.execute_cdp_cmd("Browser.setDownloadBehavior", downloads)
        self.browser.find_element("css selector", selector).click()
        wait_until(path.exists, path.name)

    def save(self, folder):
        """Click "Save page"; return the file."""
        path = folder / self.value("document.getElementById('save').dataset.name")
        self.download("#save", path)
        return path

    def end(self):
        """Press Ctrl-C in the command's terminal, and wait until the page has noticed."""
        self.run.script.interrupt()
        self.run.script.wait()
        self.shows("#lost", "The run has ended")

    def is_in_view(self, selector):
        """Tell whether nothing hides either end of the first such element."""
        script = """
            const element = document.querySelector(arguments[0]);
            const { left, right, top, height } = element.getBoundingClientRect();
            const isOnTop = (x) => element.contains(document.elementFromPoint(x, top + height / 2));
            return isOnTop(left + 3) && isOnTop(right - 3);"""
        return self.browser.execute_script(script, selector)

    def type(self, field, text):
        self.browser.find_element("id", field).clear()
        self.browser.find_element("id", field).send_keys(text)
