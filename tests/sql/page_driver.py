"""Uses the page of `weir ui` as a person does: by the words on its links, buttons and labels."""
import json
import urllib.parse

from harness.wait import until
from real.monitored import Browser

CONTROL, ENTER = "\ue009", "\ue007"  # WebDriver's codes of these keys


class Page(Browser):
    def visit(self, url):
        self.call("/url", {"url": url})

    def go(self, **parameters):
        """Opens a view, and returns when the page has left the last one."""
        self.evaluate(f"""new Promise(done => {{
            history.replaceState(null, '', '#left');
            addEventListener('hashchange', () => done(), {{once: true}});
            location.hash = {json.dumps(urllib.parse.urlencode(parameters))};
        }})""")

    def wait_for(self, what, check):
        return until(what, check, state=lambda: self.evaluate("document.body.innerText")[:3000])

    def texts(self, selector):
        return self.evaluate(f"[...document.querySelectorAll({json.dumps(selector)})].map(e => e.textContent.trim())")

    def expect(self, selector, texts):
        """Waits until the elements have exactly these texts."""
        texts = [str(text) for text in texts]
        self.wait_for(f"{selector} shows {texts}", lambda: self.texts(selector) == texts)

    def find(self, selector, text=""):
        """Waits for an element that begins with the text, and returns its WebDriver path. A label stands for its control."""
        found = self.wait_for(f"the page has {selector} {text!r}", lambda: self.evaluate(
            f"""[...(document.querySelector('dialog') ?? document).querySelectorAll({json.dumps(selector)})]
                .filter(e => e.textContent.startsWith({json.dumps(text)}) && e.checkVisibility() && !e.disabled)
                .map(e => e.control ?? e)[0]"""))
        return "/element/" + next(iter(found.values()))

    def click(self, text, selector="a, button, summary"):
        self.call(self.find(selector, text) + "/click", {})

    def type(self, label, keys, selector="label"):
        """Replaces the text of a field."""
        element = self.find(selector, label)
        self.call(element + "/clear", {})
        self.call(element + "/value", {"text": keys})

    def choose(self, label, option, selector="label"):
        found = self.call(self.find(selector, label) + "/element", {"using": "xpath", "value": f"option[. = '{option}']"})
        self.call(f"/element/{next(iter(found.values()))}/click", {})

    def run_sql(self, sql):
        self.go(sql=sql)
        self.call(self.find("textarea") + "/value", {"text": CONTROL + ENTER})

    def errors(self):
        """What the browser has logged since the last call, such as exceptions and violations of the content security policy."""
        return [line["message"] for line in self.call("/se/log", {"type": "browser"}) if line["source"] != "network"]
