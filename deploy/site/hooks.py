"""Lets MkDocs build a site from pages that are written for GitHub. MkDocs calls the functions whose names begin with `on_`."""
import logging
import posixpath
import re
import runpy
from collections import Counter
from pathlib import Path
from xml.etree.ElementTree import Element, ElementTree, SubElement

import html5lib
import pygments
from markdown import Extension
from markdown_it import MarkdownIt
from mkdocs.structure.files import File
from pygments.formatters import HtmlFormatter
from pygments.lexers import get_lexer_by_alias
from pygments.util import ClassNotFound

ROOT = Path(__file__).resolve().parents[2]
REPOSITORY = runpy.run_path(ROOT / "packages/naming.py")["NAMES"]["REPOSITORY"]
log = logging.getLogger("mkdocs.hooks")

NAVIGATION_BEGINS = "<!-- The site's navigation"
# A command behind a prompt, with the lines that continue it, and then its output.
PROMPTED = re.compile(r"(?m)^(?P<prompt>[\w.]*\$ )(?P<command>(?:.*\\\n)*.*)(?P<remark>(?:\n(?![\w.]*\$ ).*)*)")
# A call of make, and several blanks later its explanation.
EXPLAINED = re.compile(r"(?m)^(?P<prompt>)(?P<command>make(?: \S+)*)(?P<remark>  +.*)")


def navigation(index):
    """Each `##` heading of the index is a section, and the links below that heading are the section's pages.
    What the front page has above the index doesn't count."""
    _, *parts = re.split(r"(?m)^## (.*)\n", index.rpartition(NAVIGATION_BEGINS)[2])
    return [{"Overview": "README.md"},
            *({heading: [{title: page} for title, page in re.findall(r"\[([^]]+)\]\(([\w-]+\.md)\)", body)]}
              for heading, body in zip(parts[::2], parts[1::2]))]


def add_anchors(page):
    """Gives the headings the anchors that GitHub does. For example, the second heading "Go back" of a page gets go-back-1."""
    seen = Counter()
    for heading in (element for element in page.iter() if re.fullmatch(r"h\d", element.tag)):
        name = re.sub(r"[^\w\- ]", "", "".join(heading.itertext()).lower()).replace(" ", "-")
        heading.set("id", f"{name}-{seen[name]}" if seen[name] else name)
        seen[name] += 1


def highlight(code, language, _attributes):
    """The code as coloured HTML, or None if its language is unknown or is `text`."""
    if language == "text":
        return None
    try:
        lexer = get_lexer_by_alias(language)
    except ClassNotFound:
        return None
    return f'<pre class="highlight"><code>{pygments.highlight(code, lexer, HtmlFormatter(nowrap=True))}</code></pre>'


def prepare_for_copying(block):
    """Decides what the theme's buttons copy from a code block. Most blocks are copied whole, and a block of `text` is output, and has no button.

    In a block of commands, each command gets a row with a button of its own, because the commands may be meant for different machines.
    That button copies neither the prompt nor the output."""
    code = block.find("code")
    text = "".join(code.itertext()).rstrip("\n")
    pattern = PROMPTED if PROMPTED.match(text) else EXPLAINED
    if pattern.sub("", text).strip():  # the block has more than commands
        if code.get("class") == "language-text":
            block.set("class", "no-copy")
        return
    block.remove(code)
    block.tag, block.attrib = "div", {"class": "commands"}
    for found in pattern.finditer(text):
        row = SubElement(SubElement(block, "pre"), "code", {"data-copy": found["command"]})
        prompt, command, remark = (SubElement(row, "span", {"class": part}) for part in ("prompt", "command", "remark"))
        prompt.text, remark.text = found["prompt"], found["remark"]
        command.text, *parts = re.split(r"(?<= )(--?[\w-]+)", found["command"])
        for name, rest in zip(parts[::2], parts[1::2]):  # a narrow screen mustn't break a flag at its hyphens
            flag = SubElement(command, "span", {"class": "flag"})
            flag.text, flag.tail = name, rest


def add_dark_picture(paragraph):
    """If a picture such as front.webp has a twin, front-dark.webp, the dark theme shows the twin. The browser loads only the visible one."""
    light = paragraph.find("img")
    stem, ending = posixpath.splitext(light.get("src"))
    if (ROOT / f"docs/{stem}-dark{ending}").exists():
        light.set("loading", "lazy")
        SubElement(paragraph, "img", light.attrib, src=f"{stem}-dark{ending}#only-dark")
        light.set("src", f"{stem}{ending}#only-light")


def point_to_repository(link):
    """The site has only docs/, so a link such as ../CHANGELOG.md gets the address of that file in the repository."""
    target = posixpath.normpath(f"docs/{link.get('href')}")
    if not (ROOT / target.partition("#")[0]).exists():
        log.warning(f"A page links to {link.get('href')}, but the repository has no such file.")
    link.set("href", f"https://{REPOSITORY}/blob/main/{target}")


class GitHubMarkdown(Extension):
    """Replaces the parser of Python-Markdown by one for CommonMark, the dialect of GitHub.

    Python-Markdown misreads lists that are nested by two spaces, and code blocks within lists. MkDocs's own steps still run on the
    parsed page: they make the table of contents, and check and rewrite the links between pages."""

    def extendMarkdown(self, md):
        md.parser = self
        md.preprocessors.deregister("fenced_code_block")
        md.preprocessors.deregister("html_block")
        md.treeprocessors.deregister("inline")

    def parseDocument(self, lines):
        html = MarkdownIt("commonmark", {"highlight": highlight}).enable(["table", "strikethrough"]).render("\n".join(lines))
        html = re.sub(r"(?s)<!--.*?-->", "", html)  # the step for the table of contents fails on a comment
        page = Element("div")
        page.extend(html5lib.parseFragment(html, namespaceHTMLElements=False))
        add_anchors(page)
        for paragraph in page.findall(".//p[img]"):
            add_dark_picture(paragraph)
        for code in page.iter("code"):  # Python-Markdown would take a literal &lt; for an entity
            code.text = code.text and code.text.replace("&", "&amp;")
        for block in page.findall(".//pre"):
            prepare_for_copying(block)
        for link in page.iter("a"):
            if link.get("href", "").startswith("../"):
                point_to_repository(link)
        return ElementTree(page)


def on_config(config):
    config.nav = navigation(Path(config.docs_dir, "README.md").read_text())
    config.markdown_extensions.append(GitHubMarkdown())
    config.mdx_configs["toc"] = {"permalink": True, "toc_depth": 3}


def on_files(files, config):
    """Adds colours.css, with the colours of the status page. There the system chooses light or dark, and here the theme's switch does."""
    light, dark = re.findall(r":root (\{[^}]*\})", (ROOT / "net/http/pages/page.css").read_text())
    files.append(File.generated(config, "colours.css", content=f'body {light}\nbody[data-md-color-scheme="slate"] {dark}\n'))


def on_page_markdown(_markdown, page, **_):
    if page.is_homepage:  # the front page has the index itself, and needs the whole width
        page.meta["hide"] = ["navigation", "toc", "footer"]
