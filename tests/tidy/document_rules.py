"""Rules for the documents. Each function yields the violations in some files below a root, as those of rules.py do."""
import fnmatch
import os
import re
import shlex

from harness import documents
from tidy.rules import PRODUCT, read

SOURCE_ENDINGS = "c|h|py|def|md|mk|msg|proto|java|go|js"


def pages(root, files):
    return [(p, read(root, p)) for p in files if p.endswith(".md")]


# ---- links ----

def anchors(text):
    """The names by which links lead to the headings, as GitHub makes them."""
    found = set()
    for heading in re.findall(r"(?m)^#+ (.*)", documents.split(text)[0]):
        name = re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-")
        found.add(next(a for a in (name, *(f"{name}-{n}" for n in range(1, len(found) + 1))) if a not in found))
    return found


def check_links(root, files):
    """Each link leads to a file or a folder of the repository, and to a heading there. Links to the web aren't followed."""
    targets = {".", *files, *(p[:slash.start()] for p in files for slash in re.finditer("/", p))}
    headings = {p: anchors(text) for p, text in pages(root, files)}
    for p, text in pages(root, files):
        for link in re.findall(r"(?<!\\)\[[^][]*\]\((?!\w+:)([^)]+)\)", re.sub(r"`[^`]+`", "", documents.split(text)[0])):
            path, _, anchor = link.partition("#")
            target = os.path.normpath(os.path.join(os.path.dirname(p), path)) if path else p
            if target not in targets:
                yield f"{p} links to {link}: there is no such file"
            elif anchor and anchor not in headings.get(target, ()):
                yield f"{p} links to {link}: there is no such heading"


def check_index(root, files):
    for p in files:
        if re.fullmatch(r"docs/(?!README).*\.md", p) and f"]({os.path.basename(p)})" not in read(root, "docs/README.md"):
            yield f"docs/README.md doesn't lead to {p}"


def check_pinned_versions(root, files):
    """In the tables of programs, a row's first cell has a package's name in backquotes, and its versions link to the file that pins them.
    The rows have exactly the versions that the file pins, in the notation of pip, Go, npm or Maven."""
    documented = {}
    for row in re.findall(r"(?m)^\|.*", read(root, "docs/compatibility.md")):
        for version, path in re.findall(r"\[(\d[\w.]*)\]\(\.\./([^)]+)\)", row):
            documented.setdefault(("".join(documents.spans(row.split("|")[1])), path), set()).add(version)
    for (name, path), versions in documented.items():
        pin = rf'(?<![\w-]){re.escape(name)}(?:\[[\w,]*\])?(?:==| v|@|": "|</artifactId><version>)(\d[\w.]*)'
        pinned = set(re.findall(pin, read(root, path))) if path in files else set()
        if versions != pinned:
            yield f"docs/compatibility.md has `{name}` in {sorted(versions)}, but {path} pins {sorted(pinned)}"


# ---- names in backquotes ----

def expand_braces(name):
    """`a.{c,h}` stands for a.c and a.h."""
    found = re.fullmatch(r"(.*)\{(.*)\}(.*)", name)
    return [found[1] + part + found[3] for part in found[2].split(",")] if found else [name]


def names_a_file(name, files):
    """A document may leave out a file's first folders, or its ending. * and a word in capitals stand for any text."""
    pattern = re.sub(r"\b[A-Z]{4,}\b(?!\.md)|(?<=_)[A-Z]{2,}", "*", re.sub(r"^(\.\.?/)+", "", name).rstrip("/"))
    path = re.compile("|".join(fnmatch.translate(f"*/{pattern}{rest}") for rest in ("", "/*", ".*")))
    return any(path.match(f"/{p}") for p in files if pattern.split("*")[0] in p)


def check_named_files(root, files):
    """A source file, or a path below one of the repository's folders, exists. So does a test that is named by its function."""
    folders = "|".join({re.escape(p.split("/")[0]) for p in files if "/" in p})
    tests = {name for p in files if re.match(r"tests/.*\.py", p) for name in re.findall(r"(?m)^def (test_\w+)", read(root, p))}
    for p, text in pages(root, files):
        for span in sorted(set(documents.spans(text)) - tests):
            if re.fullmatch(rf"(?!/|build/)[\w./*{{}},-]*[\w*]\.({SOURCE_ENDINGS})|({folders})/[\w./*{{}},-]*|test_\w+", span):
                if not all(names_a_file(name, files) for name in expand_braces(span)):
                    yield f"{p} names {span}, which doesn't exist"


def check_named_metrics(root, files):
    metrics = set(re.findall(r"(?m)^METRIC\((\w+)", read(root, "broker/monitor/metrics.def")))
    for p, text in pages(root, files):
        for span in documents.spans(text) if p.startswith("docs/") else []:
            if re.fullmatch(r"weir_\w+", span) and span not in metrics:
                yield f"{p} names {span}, which is no metric"


def check_quoted_messages(root, files):
    """What the troubleshooting page has in double quotes is a part of a message, so that a reader's search finds it."""
    code = "".join(read(root, p) for p in files if p.split("/")[0] in PRODUCT and p.endswith((".c", ".def")))
    messages = re.sub(r'"\s+"', "", code)
    for quote in re.findall(r'"([^"]+)"', documents.split(read(root, "docs/troubleshooting.md"))[0]):
        if " ".join(quote.split()) not in messages:
            yield f'docs/troubleshooting.md quotes "{quote}", which no message says'


# ---- commands ----

def command_lines(text):
    """The lines of the code blocks, without their prompts and without the explanation that may follow after several blanks."""
    return [re.split(r"  +", documents.PROMPT.sub(r"\2", line))[0] for line in documents.split(text)[1]]


def calls(line, program):
    """The arguments of each call of the program in a line of shell."""
    for found in re.finditer(rf"(?:^|\| |&& |; |sudo (?:-u \w+ )?)(?:\./)?{program} ((?:[^|;&<>'\"]|'[^']*'|\"[^\"]*\")+)", line):
        yield shlex.split(found[1])


def check_weir_commands(root, files):
    """Each command of weir that a document names, in a block or in backquotes, exists and has those flags."""
    common, *parts = re.split(r"(?m)^## weir (.*)\n", read(root, "docs/commands.md"))
    common = common[common.find("| flag"):]
    reference = dict(zip(parts[::2], parts[1::2]))
    for p, text in pages(root, files):
        for line in command_lines(text) + documents.spans(text):
            for words in calls(line, "weir"):
                if not re.fullmatch(r"[a-z][a-z0-9-]*", words[0]) or words[0] in ("help", "version"):
                    continue
                name = next((name for name in (" ".join(words[:2]), words[0]) if name in reference), None)
                is_family = not re.match("[a-z]", "".join(words[1:2])) and any(n.startswith(f"{words[0]} ") for n in reference)
                if not name and not is_family:
                    yield f"{p} has `{line}`: there is no such command"
                for flag in (word.partition("=")[0] for word in words if name and re.match(r"--?[a-zA-Z]", word)):
                    if not re.search(rf"(?m)^\| `(-\w, )?{re.escape(flag)}[ ,`]", common + reference[name]):
                        yield f"{p} has `{line}`: weir {name} has no flag {flag}"


def check_make_targets(root, files):
    """Each target that a document gives to make is in the makefiles."""
    makefiles = "\n".join(read(root, p) for p in files if p == "Makefile" or p.endswith(".mk"))
    targets = {name for names in re.findall(r"(?m)^([a-z][a-z0-9 -]*):", makefiles) for name in names.split()}
    for p, text in pages(root, files):
        for line in command_lines(text) + documents.spans(text):
            for word in (word for words in calls(line, "make") for word in words):
                if re.fullmatch(r"[a-z][a-z0-9-]*", word) and word not in targets:
                    yield f"{p} has `{line}`: there is no target {word}"


PROGRAMS = r"(sudo|ssh|weir|\./weir|make|curl|kcat|docker|podman|systemctl|openssl|keytool|\S+\.sh)( |$)"
# The commands in the blocks of README.md and docs/ that have no prompt, by their first words: what runs them instead, or why nothing does.
WITHOUT_PROMPT = {
    "make run": "tests/deploy/test_fresh_debian.py",
    "make test": "tests/deploy/test_fresh_debian.py, and .ci/run",
    **dict.fromkeys(["make", "make deb", "make unit", "make sim", "make tidy"], ".ci/run"),
    "sudo make install": "`make deb` runs this target; here it would change the machine",
    "weir bucket free --topic clicks --yes": "tests/bucket/test_points.py, which first gives the topic enough records",
    "weir log-dirs --strays": "tests/tools/test_strays.py, which first leaves such a directory on a broker",
    **dict.fromkeys(["weir configs --alter --topic clicks --add-config compression.type=zstd",
                     "weir configs --alter --entity-type brokers --entity-default --add-config 'client.rack.ranges=[SUBNET=a,SUBNET=b,SUBNET=c]'"],
                    "tests/real/monitoring/test_cost_in_zones.py, which runs them as `weir cost` prints them"),
    "make image": "make soak",
    "make docs": "it changes the sources; test_documents.py runs its generator",
    "make fmt": "it changes the sources",
    "make coverage": "it repeats the tests of `make test` without optimization, only to measure them",
    "make mutants": "it repeats the quick tests without the drawn terms; tests/mutants/test_terms.py checks which terms it takes out",
    "make help": "it only prints lines of the makefiles",
    **dict.fromkeys(["make bench", "make bench-metadata"], "it needs a quiet machine for many minutes"),
    "docker": "it needs a container engine; tests/deploy/test_image.py does the same in `make soak`",
    "weir server": "it runs until it is stopped, or needs the reader's own file; tests/tools starts nodes with these flags",
    "weir acls --add --allow-principal User:sql": "tests/sql/test_server_security.py gives its server these ACLs",
    "bin/kafka-delegation-tokens.sh": "it needs Apache Kafka; tests/interop/test_tokens.py runs its class with these flags",
}


def check_commands_are_run(root, files):
    for p, text in pages(root, files):
        for line in documents.split(text)[1] if p == "README.md" or p.startswith("docs/") else []:
            words = re.split(r"  +", line)[0].split()
            names = {" ".join(words[:n]) for n in range(1, len(words) + 1)} - ({"make"} if len(words) > 1 else set())
            if re.match(PROGRAMS, line) and not names & WITHOUT_PROMPT.keys():
                yield f"{p} has `{' '.join(words)}`, which no test runs: give it a prompt such as `desk$`, or a row in WITHOUT_PROMPT"
