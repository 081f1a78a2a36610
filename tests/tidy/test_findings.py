"""cluster/findings.def is the one list of problems. Each reaches `weir status`, both pages and the alerts, or its row says why not."""
import re
import runpy

import pytest

from harness import ROOT
from tidy.rules import without_comments

TABLE = runpy.run_path(str(ROOT / "deploy/monitoring/table.py"))
STATUS, PAGE, ALERT = "weir status and weir ui", "the status page", "the alerts"
EXCUSED = {"NO_ALERT": {ALERT}, "NOT_IN_STATUS": {STATUS}, "NOT_ON_PAGE": {PAGE}, "ONLY_ALERT": {STATUS, PAGE}, "ONLY_IN_STATUS": {PAGE, ALERT}}
# The facts that the diagnosis gets from only one of the two places that fill a view: field -> the finding that lacks the other place.
ONE_SIDED = {"forbidden": "FORBIDDEN", "has_hidden_topics": "TOPICS_HIDDEN", "throttles": "THROTTLE_LEFT",
             "stopped_queries": "SQL_QUERIES_FAIL", "is_controller_unknown": "CONTROLLER_UNKNOWN"}
# These are one-sided too, but only add details: the page lists controllers, and status names the replicas in repair.
DETAILS = {"controller_only", "in_repair"}


def code(*patterns):
    return without_comments("".join(path.read_text() for pattern in patterns for path in ROOT.glob(pattern)))


def gaps(findings, diagnosis):
    detected = set(re.findall(r"(?<!finding_kinds\[)\bFINDING_(\w+)", diagnosis))
    for f in findings:
        excused = set().union(*(EXCUSED[kind] for kind, why in f.excuses.items() if why))
        reached = ({STATUS, PAGE} if f.name in detected else set()) | ({ALERT} if f.alerts else set())
        needed = {STATUS, PAGE} if f.severity == "ok" else {STATUS, PAGE, ALERT}  # a note is no problem
        yield from (f"{f.name} doesn't reach {place}" for place in sorted(needed - reached - excused))
        if f.alerts and ALERT in excused or f.name in detected and {STATUS, PAGE} <= excused:
            yield f"{f.name} has a reason that is out of date"
        if PAGE in excused and any("FOUND" in alert.expression for alert in f.alerts):
            yield f"{f.name} has an alert that waits for a finding which no node detects"


def test_each_finding_reaches_status_both_pages_and_the_alerts():
    assert list(gaps(TABLE["findings"](), code("cluster/diagnosis*.c"))) == []


@pytest.mark.parametrize("below, diagnosis, expected", [
    ('ALERT(WeirA, "", "FOUND")', "FINDING_A", []),
    ("", "FINDING_A", ["the alerts"]),
    ('NO_ALERT("")', "FINDING_A", ["the alerts"]),
    ('NO_ALERT("why")', "FINDING_A", []),
    ('ALERT(WeirA, "", "up")', "finding_kinds[FINDING_A].limit", ["the status page", "weir status"]),
    ('ALERT(WeirA, "", "up")\nONLY_ALERT("why")', "", []),
    ('ALERT(WeirA, "", "up")\nONLY_ALERT("why")', "FINDING_A", ["out of date"]),
    ('ALERT(WeirA, "", "FOUND")\nONLY_ALERT("why")', "", ["no node detects"])])
def test_a_finding_that_lacks_a_place_is_noticed(below, diagnosis, expected):
    found = list(gaps(TABLE["findings"](f'FINDING(A, WARNING, 0, "text", "advice")\n{below}\n'), diagnosis))
    assert len(found) == len(expected) and all(part in gap for part, gap in zip(expected, found))


def test_status_and_the_page_give_the_diagnosis_the_same_facts():
    """A finding is only as good as its view. So a field that the tools fill, and a node doesn't, or the reverse, needs a reason."""
    def is_filled(field, text):
        return re.search(rf"(\.|->){field}\b(\s*[|+]?=(?!=)|\+\+)|&\w+->{field}\b", text)

    diagnosis, shared = code("cluster/diagnosis*.c"), code("cluster/view.c", "cluster/image_view.c")
    tools, node = code("tools/client/view_reader.c", "tools/health/s*.c"), code("broker/monitor/page_view.c")
    structs = "".join(re.findall(r"(?ms)^struct view(?:_broker|_replica|_partition)? \{.*?^\};", code("cluster/view.h")))
    fields = {field for field in re.findall(r"(\w+)[,;]", structs) if re.search(rf"(\.|->){field}\b", diagnosis)}
    one_sided = {field for field in fields if not is_filled(field, shared) and bool(is_filled(field, tools)) != bool(is_filled(field, node))}
    excuses = {f.name: f.excuses for f in TABLE["findings"]()}
    assert one_sided - DETAILS <= set(ONE_SIDED)
    assert all(set(excuses[finding]) - {"NO_ALERT"} for finding in ONE_SIDED.values())


def test_each_alert_uses_only_metrics_that_exist():
    metrics = {row[0] for row in TABLE["rows"]()}
    used = set(re.findall(r"\b(?:weir|process)_\w+", " ".join(alert.expression for f in TABLE["findings"]() for alert in f.alerts)))
    assert {name for name in used if not {name, re.sub("_(sum|count)$", "", name)} & metrics} == set()


def test_each_decision_that_gives_up_records_is_a_documented_warning_about_its_partition():
    lines = dict(re.findall(r'TRACE_ROW\((\w+), (?:WARN|ERROR), \w+,\s*"([^"]*)"', code("base/trace.def")))
    decisions = re.findall(r"LOSS\((\w+)\)", code("broker/events/losses.def"))
    assert decisions and [name for name in decisions if not re.match(r"(%s|%\.\*s-%d): ", lines.get(name, ""))] == []
    assert [name for name in decisions if f"| `{name}` |" not in (ROOT / "docs/monitoring.md").read_text()] == []
