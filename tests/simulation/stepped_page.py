"""The page of `labs simulate --watch` in a browser, on a small laptop's screen."""

from tests.support import chromium
from tests.support.watch_page import Page

HIDDEN = """[...document.querySelectorAll(
  'header > *, #story, #circle > :not(.menu), #deliver-all, #logs tr, #faults button,'
  + '#tabs button, :popover-open'
)].filter((element) => {
  const box = element.getBoundingClientRect();
  return box.bottom > innerHeight || box.right > innerWidth || box.top < 0;
}).map((element) => element.outerHTML)"""


class SteppedPage(Page):
    def __init__(self, browser, run):
        chromium.look(browser, 1366, 768)
        super().__init__(browser, run)
        self.shows("#clock", "s")

    def perform(self, actions):
        """Do each action with the mouse, and wait for its step."""
        for name, *arguments in actions:
            with self.next_step(name):
                if name == "write":
                    self._write(*arguments)
                elif arguments:
                    self.choose_in_menu(f"#server-{arguments[0]}", name.capitalize())
                else:
                    self.click(name.capitalize())
            assert not self.value(HIDDEN)

    def click(self, label):
        self._click(f"//button[starts-with(., '{label}')][not(ancestor::*[@popover or @hidden])]")

    def choose_in_menu(self, selector, label):
        """Click a server, a message or a link, and then one of its actions."""
        self.browser.find_element("css selector", selector).click()
        assert not self.value(HIDDEN)
        buttons = self.browser.find_elements("css selector", ":popover-open button")
        next(button for button in buttons if button.text.startswith(label)).click()

    def act(self, selector, label):
        with self.next_step(label):
            self.choose_in_menu(selector, label)

    def deliver(self, kind, sender, receiver):
        self.act(f"[aria-label='{kind} from server {sender} to server {receiver}']", "Deliver")

    def _write(self, number, key, value):
        self.choose_in_menu(f"#server-{number}", "Call")
        inputs = self.browser.find_elements("css selector", "#request input:enabled")
        for field, text in zip(inputs, (key, f"{value}\n"), strict=True):
            field.clear()
            field.send_keys(text)

    def roles(self):
        return self.text(".server .role")

    def place_of(self, selector):
        box = self.value(f"document.querySelector({selector!r}).getBoundingClientRect()")
        return complex(box["x"] + box["width"] / 2, box["y"] + box["height"] / 2)

    def open_tab(self):
        return self.text("#tabs [aria-expanded=true]")

    def press(self, *keys):
        self.browser.switch_to.active_element.send_keys(*keys)

    def all_text(self):
        return self.text("header, #story, main, aside")
