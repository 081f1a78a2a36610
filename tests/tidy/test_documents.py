"""The documents agree with the repository and with the program."""
import sys

import pytest

from harness import ROOT
from harness.node import WEIR
from harness.process import run
from tidy import document_rules as rules
from tidy.rules import tracked
from tidy.test_repository import fail_for
from tidy.test_rules import assert_found, write

COMMANDS = "| flag |\n| `--json` | |\n\n## weir topics\n\n| `-b, --bootstrap-server HOST` | |\n\n## weir lab kill\n"
# rule, files, what must be found: a part of each problem, in any order
CASES = [
    (rules.check_links, {"a.md": "# It's `one`\n[1](#its-one) [2](d/b.md#two-1) [3](d) [4](https://x.example) `[5](no)`\n"
                                 "[6](#two) [7](d/b.md#one) [8](b.md)\n",
                         "d/b.md": "# Two\n# Two\n[1](../a.md)\n\n    # One\n"}, ["to #two:", "to d/b.md#one:", "to b.md:"]),
    (rules.check_index, {"docs/README.md": "[A](a.md)", "docs/a.md": "", "docs/b.md": ""}, ["docs/b.md"]),
    (rules.check_pinned_versions, {"docs/compatibility.md": "| `a` | [1](../p) |\n| old `a` | [0.9](../p) |\n| `b` | [1.2](../p) |\n"
                                                            "| `c` | [3](../p) |\n| `d` | [4](../p) |\n| e | 5 |\n",
                                   "p": "a[x,y]==1 a v0.9 b@1.2.1 c==3 c==2 c-d==4"}, ["`b` in", "`c` in", "`d` in"]),
    (rules.check_named_files, {"a.md": "`a.c` `log/a` `log/` `log/*.c` `test_one` `test_a` `b.c` `log/b` `log/a.{c,h}` `test_two`",
                               "log/a.c": "", "tests/test_a.py": "def test_one():"}, ["b.c", "log/b", "log/a.{c,h}", "test_two"]),
    (rules.check_named_metrics, {"docs/a.md": "`weir_a` `weir_b`", "broker/monitor/metrics.def": "METRIC(weir_a,"}, ["weir_b"]),
    (rules.check_quoted_messages, {"docs/troubleshooting.md": 'It "is\nfull" or "is empty".', "log/a.c": '"%s is "\n  "full"'},
     ["is empty"]),
    (rules.check_weir_commands, {"docs/commands.md": COMMANDS,
                                 "a.md": "`weir lab`, `weir lab kill 2 --json`, `weir lab end`, `weir topic`\n\n"
                                         "    desk$ echo | weir topics -b a \\\n      --bootstrap\n    weir topics   and --not this\n"},
     ["weir lab end", "`weir topic`", "no flag --bootstrap"]),
    (rules.check_make_targets, {"Makefile": "a b: c\n", "a.md": "`make b ONLY=x`, `make c`\n\n    make a d   and more\n"},
     ["target c", "target d"]),
    (rules.check_commands_are_run, {"docs/a.md": "    desk$ weir a\n    weir b\n    make\n    make test   tests\n    make c\n    a=b\n",
                                    "log/README.md": "    weir d\n"}, ["`weir b`", "`make c`"]),
]


@pytest.mark.parametrize("rule, files, expected", CASES, ids=[rule.__name__ for rule, *_ in CASES])
def test_rule_finds_what_it_should(rule, files, expected, tmp_path):
    write(tmp_path, files)
    assert_found(list(rule(tmp_path, list(files))), expected)


@pytest.mark.parametrize("rule", [rule for rule, *_ in CASES])
def test_documents_keep_the_rule(rule):
    fail_for(rule(ROOT, tracked(ROOT)))


def test_generated_pages_are_up_to_date():
    run(sys.executable, "-B", ROOT / "deploy/generate.py", WEIR, "--check")
