"""`weir consumer-groups` and `groups`, and consumers in a group."""
import json
import re
import signal

import pytest

from tools.support import in_background

pytestmark = [pytest.mark.basic, pytest.mark.asan]

RECORDS = "".join(f"{i}\n" for i in range(10))


@pytest.fixture(autouse=True)
def topic_and_group(node):
    """The topic `orders` with one partition, and the group `billing` that has read none of its records."""
    node.weir("topics --create --topic orders")
    node.weir("produce --topic orders", input=RECORDS)
    node.weir("consumer-groups --reset-offsets --group billing --topic orders --to-earliest --execute")


def lag(node, group="billing"):
    return node.json("consumer-groups --describe", "--group", group)[0]["partitions"][0]["lag"]


def test_a_consumer_continues_where_the_last_one_of_its_group_stopped(node):
    first = node.weir("consume --topic orders --group billing --max-messages 4").stdout
    assert lag(node) == 6
    assert first + node.weir("consume --topic orders --group billing --max-messages 6").stdout == RECORDS
    node.weir("perf consume --topic orders --group perf --num-records 10 --timeout 120000")
    assert lag(node, "perf") == 0


def test_a_consumer_subscribes_to_a_pattern_in_javas_syntax(node):
    assert node.weir(r"consume --include o(?=r)\w+?s --group pattern --from-beginning --max-messages 1").stdout == "0\n"


def test_groups_are_listed_by_state_and_type(node):
    assert re.search(r"^billing {18,} Classic {13} Empty +$", node.weir("consumer-groups --list --type --state empty").stdout, re.M)
    assert "billing" not in node.weir("consumer-groups --list --state stable").stdout
    assert "--state takes some of" in node.weir("consumer-groups --list --state tired", code=2).stderr
    assert "billing" in node.weir("groups --list --consumer").stdout
    assert "billing" not in node.weir("groups --list --share").stdout


def test_a_group_is_described_in_kafkas_columns_and_deleted_when_it_is_empty(node):
    assert [line.split() for line in node.weir("consumer-groups --describe --group billing").stdout.splitlines()] == [
        [], ["GROUP", "TOPIC", "PARTITION", "CURRENT-OFFSET", "LOG-END-OFFSET", "LAG", "CONSUMER-ID", "HOST", "CLIENT-ID"],
        ["billing", "orders", "0", "0", "10", "10", "-", "-", "-"]]

    consumer = in_background(node, "consume --topic orders --group billing").wait_for_output(RECORDS)
    state = node.weir("consumer-groups --describe --group billing --state").stdout.splitlines()[2]
    assert re.fullmatch(rf"billing +{node.bootstrap}  \(1\) +range +Stable +1", state)
    [member] = node.json("consumer-groups --describe --group billing --members")[0]["members"]
    assert member["assignment"] == [{"topic": "orders", "partition": 0}]
    assert "it has members" in node.weir("consumer-groups --delete --group billing", code=1).stderr

    consumer.stop(signal.SIGINT)
    assert node.weir("consumer-groups --delete --group billing").stdout == \
        "Deletion of requested consumer groups ('billing') was successful.\n"
    assert "there is no consumer group" in node.weir("consumer-groups --describe --group billing", code=1).stderr


def test_offsets_are_reset_only_with_execute(node, tmp_path):
    reset, committed = "consumer-groups --reset-offsets --group billing", 0
    for how, offset in (("--to-latest", 10), ("--shift-by=-3", 7), ("--to-current", 7), ("--shift-by=100", 10), ("--to-offset=4", 4),
                        ("--by-duration=PT1H", 0), ("--to-datetime=2100-01-01T00:00:00.000", 10), ("--to-earliest", 0)):
        assert node.weir(f"{reset} --topic orders:0 {how} --dry-run --export").stdout == f"orders,0,{offset}\n\n", how
        assert lag(node) == 10 - committed, how
        node.weir(f"{reset} --topic orders:0 {how} --execute")
        committed = offset
        assert lag(node) == 10 - committed, how

    (tmp_path / "offsets.csv").write_text("orders,0,8\n\n")
    node.weir(reset, "--from-file", tmp_path / "offsets.csv", "--execute")
    assert lag(node) == 2
    assert "there is no partition orders-5" in node.weir(f"{reset} --topic orders:0,5 --to-earliest --execute", code=1).stderr
    assert lag(node) == 2
    node.weir("consumer-groups --delete-offsets --group billing --topic orders")
    assert "no committed offset" in node.weir(f"{reset} --topic orders:0 --shift-by 1 --execute", code=1).stderr


def test_watch_shows_the_lag_again_and_again(node):
    def lags():
        return [json.loads(line)[0]["partitions"][0]["lag"] for line in watcher.output().split("\n")[:-1] if line.startswith("[")]

    watcher = in_background(node, "consumer-groups --watch --group billing --json")
    assert watcher.wait_until("it shows the lag", lags)[0] == 10
    node.weir("consumer-groups --reset-offsets --group billing --topic orders --to-offset 7 --execute")
    watcher.wait_until("it shows the new lag", lambda: lags()[-1] == 3)
    watcher.popen.terminate()
    watcher.wait()
