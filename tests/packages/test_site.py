"""The site that `make site` builds from docs/. docs/publishing.md describes it."""
import re

import pytest

from harness import ROOT
from harness.cache import pypi_environment
from harness.process import run
from harness.wait import until
from packages.projects import NAMING
from real.monitored import Browser
from tidy.document_rules import anchors

pytestmark = pytest.mark.xdist_group("site")


@pytest.fixture(scope="module")
def mkdocs():
    return pypi_environment("mkdocs", re.findall(r"(?m)^\w\S+", (ROOT / "deploy/site/requirements.txt").read_text())) / "bin/mkdocs"


@pytest.fixture(scope="module")
def site(mkdocs, tmp_path_factory):
    directory = tmp_path_factory.mktemp("site")
    run("make", "site", f"MKDOCS={mkdocs}", f"SITE={directory}", cwd=ROOT, timeout=300)
    return directory


def build_pages(mkdocs, directory, pages, code=0):
    """Builds these pages in place of docs/, into directory/site, and returns the log."""
    (directory / "docs").mkdir()
    for name, text in pages.items():
        (directory / "docs" / name).write_text(text)
    site = ROOT / "deploy/site"
    (directory / "mkdocs.yml").write_text(f"INHERIT: {site}/mkdocs.yml\ndocs_dir: docs\nsite_dir: site\n"
                                          f"hooks: [{site}/hooks.py]\ntheme: {{custom_dir: {site}/theme}}\n")
    return run(mkdocs, "build", cwd=directory, code=code).stderr


def test_the_documents_build_with_githubs_anchors_and_load_nothing_from_other_hosts(site):
    for page in (ROOT / "docs").glob("*.md"):
        html = (site / ("index.html" if page.stem == "README" else f"{page.stem}.html")).read_text()
        assert set(re.findall(r'<h\d id="([^"]+)"', html)) == anchors(page.read_text()), page
        assert re.findall(r'<(?:script|link|img)\b[^>]*"(?:https?:)?//[^>]*', html) == [], page


@pytest.mark.parametrize("scheme, picture", [("light", "front.webp"), ("dark", "front-dark.webp")])
def test_the_front_page_says_what_weir_is_in_one_screen(site, tmp_path, scheme, picture):
    browser = Browser(tmp_path)
    browser.set_screen(1366, scheme, height=768)
    browser.call("/url", {"url": (site / "index.html").as_uri()})
    shown = "[...document.querySelectorAll('.picture img')].filter(i => i.checkVisibility() && i.naturalWidth).map(i => i.src.split(/[/#]/).at(-2))"
    until(f"the page shows {picture}", lambda: browser.evaluate(shown) == [picture], state=lambda: browser.evaluate(shown))
    assert browser.evaluate("document.querySelector('.strengths').getBoundingClientRect().bottom") <= 768
    browser.set_screen(360, scheme)
    assert browser.evaluate("document.documentElement.scrollWidth") == 360


BLOCKS = """# A

    desk$ echo 'a &lt; <b>' | \\
        weir produce orders
    Costs $ 4.
    a.example$ echo $HOME

```text
$ weir top

USER
```

```text
only output
```

    make run PORT=1   an explanation

A file:

    a=1
    b=2
"""


def test_the_buttons_copy_commands_and_files_but_no_prompts_or_output(mkdocs, tmp_path):
    build_pages(mkdocs, tmp_path, {"README.md": BLOCKS})
    browser = Browser(tmp_path / "browser")
    browser.devtools("Browser.grantPermissions", permissions=["clipboardReadWrite"])
    browser.call("/url", {"url": (tmp_path / "site/index.html").as_uri()})
    until("the last block has a button", lambda: browser.evaluate("document.querySelector('article > pre:last-of-type button')"))
    copied = []
    for button in browser.call("/elements", {"using": "css selector", "value": "pre button"}):
        browser.call(f"/element/{next(iter(button.values()))}/click", {})
        copied.append(browser.evaluate("navigator.clipboard.readText()"))
    assert copied == ["echo 'a &lt; <b>' | \\\n    weir produce orders", "echo $HOME", "weir top", "make run PORT=1", "a=1\nb=2"]


def test_a_page_is_read_as_on_github(mkdocs, tmp_path):
    build_pages(mkdocs, tmp_path, {"README.md": "# A\n## A\nA list:\n- outer\n  - inner\n\n[licence](../LICENSE)\n\n    a &lt; <b>\n"})
    html = (tmp_path / "site/index.html").read_text().replace("\n", "")
    assert '<h2 id="a-1">' in html
    assert "<li>outer<ul><li>inner</li></ul></li>" in html
    assert "<pre><code>a &amp;lt; &lt;b&gt;</code></pre>" in html
    assert f'href="https://{NAMING["NAMES"]["REPOSITORY"]}/blob/main/LICENSE"' in html


def test_a_forgotten_page_or_a_broken_link_fails_the_build(mkdocs, tmp_path):
    log = build_pages(mkdocs, tmp_path, {"README.md": "# A\n## Guides\n[B](b.md)\n", "forgotten.md": "# C\n",
                                         "b.md": "# B\n[1](README.md#no-heading) [2](../no-file)\n"}, code=1)
    assert all(text in log for text in ("forgotten.md", "#no-heading", "../no-file"))
    assert log.count("WARNING -") == 3, log
