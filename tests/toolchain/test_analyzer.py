"""clang's static analyzer, on the product's code. It follows paths through each file, also those that no test takes."""
import itertools
import json
from pathlib import Path

import pytest

from harness import CLANG, ROOT
from harness.process import run
from tidy.rules import PRODUCT

MODEL = Path(__file__).with_name("analyzer_model.h")
ALLOCATOR = "base/mem.c"  # defines the functions that the model replaces
# The checkers that are silenced for one file.
SILENCED = {
    # A tracked heap hands out pointers into the middle of its blocks. And this file doesn't get the model's va_start().
    ALLOCATOR: "unix.Malloc;security.VAList",
    "base/system/io_uv_pipes.c": "unix.BlockInCriticalSection",  # the other readers of a pipe must wait for its copy
    "net/http/queue.c": "core.NullDereference",  # the analyzer doesn't see that list_remove() changes the last element
    "broker/monitor/exposition.c": "core.NullDereference",  # the analyzer doesn't look up a metric's scope in the table of metrics
}
ANALYZE = [
    "--analyze", "--analyzer-output", "text",  # a finding comes with the path that leads to it
    "-w", "-O0", "-U_FORTIFY_SOURCE",  # no warnings of the compiler, and memcpy() and its kin under their own names
    "-Xclang", "-analyzer-checker=security.VAList,security.FloatLoopCounter",  # beside the defaults
    "-Xclang", "-analyzer-disable-checker=core.NullPointerArithm",  # it doesn't know that a slice without a pointer has no bytes
]
# How many steps the analyzer takes from each function. Its time is nearly proportional to this number, and clang's default is 225,000.
MAX_NODES = 5000

pytestmark = [pytest.mark.soak, pytest.mark.needs(CLANG), pytest.mark.timeout(3600)]


@pytest.fixture(scope="module")
def flags():
    """Each source file, and the flags with which the build compiles it."""
    run("make", "compile_commands.json", cwd=ROOT, timeout=None)
    found = {}
    for entry in json.loads((ROOT / "compile_commands.json").read_text()):
        words = entry["arguments"]  # the compiler, which may be several words, then the flags, then -c and the file
        found[entry["file"]] = list(itertools.dropwhile(lambda word: not word.startswith("-"), words[:-2]))
    return found


def analyze(source, flags):
    """Returns the findings as text, which is empty if there are none."""
    model = [] if source == ALLOCATOR else ["-include", MODEL]
    options = f"max-nodes={MAX_NODES}" + (f",silence-checkers={SILENCED[source]}" if source in SILENCED else "")
    return run(CLANG, *flags, *ANALYZE, *model, "-Xclang", "-analyzer-config", "-Xclang", options, source, cwd=ROOT, timeout=None).stderr


@pytest.mark.parametrize("folder", PRODUCT)
def test_the_analyzer_finds_nothing(folder, flags):
    sources = sorted(str(path.relative_to(ROOT)) for path in (ROOT / folder).rglob("*.c"))
    assert sources
    if findings := "".join(analyze(source, flags[source]) for source in sources):
        pytest.fail(findings, pytrace=False)


@pytest.mark.parametrize("bug, finding", [
    ("int *p = n ? &n : NULL; return *p;", "Dereference of null pointer"),
    ("int result; if (n) result = 1; return result;", "garbage value"),
    ("int *p = heap_alloc(heap, sizeof(*p)); heap_free(heap, p); return *p;", "Use of memory after it is released"),
    ('char *p = heap_str(heap, SLICE("a")); if (n) return 1; heap_free(heap, p); return 0;', "Potential leak"),
], ids=["null", "uninitialized", "freed", "leak"])
def test_the_analyzer_finds_a_planted_bug(bug, finding, flags, tmp_path):
    source = tmp_path / "bug.c"
    source.write_text(f'#include "base/mem.h"\nint f(struct heap *heap, int n) {{ {bug} }}\n')
    assert finding in analyze(source, flags[ALLOCATOR])
