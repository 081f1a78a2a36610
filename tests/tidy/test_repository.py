"""The repository keeps each rule of rules.py."""
import collections
import re

import pytest

from harness import BUILD, ROOT
from harness.process import run
from tidy import rules


def fail_for(violations):
    if text := "\n".join(violations):
        pytest.fail(text, pytrace=False)


@pytest.mark.parametrize("rule", [
    pytest.param(rules.check_format, marks=pytest.mark.needs("clang-format")),
    rules.check_order, rules.check_walls, rules.check_seams, rules.check_systems, rules.check_owners, rules.check_words, rules.check_lengths,
    rules.check_dead, rules.check_unused_rows, rules.check_output_format, rules.check_settings, rules.check_node_calls,
    rules.check_log_door, rules.check_setting_reads, rules.check_log_jobs, rules.check_loop_calls, rules.check_node_fields,
    rules.check_conditionals, rules.check_torn_declarations, rules.check_python])
def test_sources(rule):
    """No file that git tracks, or would add, violates a source rule of rules.py."""
    fail_for(rule(ROOT, rules.tracked(ROOT)))


@pytest.mark.parametrize("rule", [rules.check_outside, rules.check_globals])
def test_objects(rule):
    """No object file of the optimised build violates a rule of rules.py for compiled code."""
    objects = rules.product_objects(ROOT, BUILD / "opt")
    assert len(objects) > 50, "build first"
    fail_for(rule(objects))


def test_the_broker_links_no_library_of_the_console():
    """Only weir-console loads nghttp2, SQLite, librdkafka and libedit, so a flaw in one of them can't reach a broker."""
    def count_loaded(program):
        loaded = run("ldd", BUILD / "opt" / program).stdout
        return sum(name in loaded for name in ("libnghttp2", "libsqlite3", "librdkafka", "libedit"))

    assert (count_loaded("weir"), count_loaded("weir-console")) == (0, 4)


def test_no_two_files_define_the_same_name():
    """From a library, the linker takes the first definition of a name that it finds, and reports no second one."""
    rows = [line.split() for line in run("nm", "--extern-only", "--defined-only", BUILD / "opt/libweir.a").stdout.splitlines()]
    counts = collections.Counter(row[2] for row in rows if len(row) == 3)
    assert len(counts) > 1000 and [name for name, count in counts.items() if count > 1] == []


@pytest.mark.parametrize("header, most", [("config/config.def", 5), ("proto/all_messages.h", 30)])
def test_few_files_include_a_table_that_often_changes(header, most):
    """Otherwise a word in a setting's description, or a new field of any message, would recompile hundreds of files."""
    assert 0 < sum(header in path.read_text() for path in (BUILD / "opt").rglob("*.d")) <= most


@pytest.mark.parametrize("folder", re.findall(r"(?m)^NEEDS\.(\w+)", (ROOT / "tests/targets.mk").read_text()))
@pytest.mark.xdist_group("chosen_unit")
def test_a_folder_of_unit_tests_links_with_what_it_is_said_to_need(folder):
    """`make unit ONLY=log` compiles only the code that NEEDS.log of tests/targets.mk names."""
    run("make", f"ONLY={folder}", "build/opt/chosen_unit", cwd=ROOT, timeout=None)
