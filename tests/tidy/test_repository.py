"""The repository keeps each rule of rules.py."""
import pytest

from harness import BUILD, ROOT
from tidy import rules


def fail_for(violations):
    if text := "\n".join(violations):
        pytest.fail(text, pytrace=False)


@pytest.mark.parametrize("rule", [
    pytest.param(rules.check_ignored, marks=pytest.mark.needs("clang")),
    pytest.param(rules.check_format, marks=pytest.mark.needs("clang-format")),
    rules.check_order, rules.check_walls, rules.check_seams, rules.check_owners, rules.check_words, rules.check_lengths,
    rules.check_dead, rules.check_output_format, rules.check_settings, rules.check_node_calls,
    rules.check_log_door, rules.check_setting_reads, rules.check_log_jobs, rules.check_loop_calls, rules.check_node_fields,
    rules.check_torn_declarations, rules.check_python])
def test_sources(rule):
    """No file that git tracks, or would add, violates a source rule of rules.py."""
    fail_for(rule(ROOT, rules.tracked(ROOT)))


@pytest.mark.parametrize("rule", [rules.check_outside, rules.check_globals])
def test_objects(rule):
    """No object file of the optimised build violates a rule of rules.py for compiled code."""
    objects = rules.product_objects(ROOT, BUILD / "opt")
    assert len(objects) > 50, "build first"
    fail_for(rule(objects))
