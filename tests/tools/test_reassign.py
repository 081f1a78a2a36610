"""The commands that move replicas and leaders: `weir reassign-partitions`, `drain` and `leader-election`."""
import json

import pytest

from harness import clients
from harness.node import weir
from harness.wait import LIMIT, until
from interop.command_lines import wait_metadata_applied
from tools.support import create_topic, on_terminal, start_cluster, write_json

pytestmark = pytest.mark.asan


def caught_up(cluster):
    """Returns the cluster once all changes are visible on each broker. Consecutive commands may connect to different brokers."""
    wait_metadata_applied(*(node.bootstrap for node in cluster.brokers))
    return cluster


def replicas(cluster, topic):
    """The replicas of each partition, in the order of the partitions."""
    return [partition["replicas"] for partition in caught_up(cluster).json("topics --describe", "--topic", topic)[0]["partitions"]]


def wait_for_replicas(cluster, topic, expected):
    until(f"the replicas of {topic} are {expected}", lambda: replicas(cluster, topic) == expected, state=lambda: replicas(cluster, topic))


def plan_flags(cluster, topic, new_replicas):
    """Writes a file that moves partition 0 of the topic, and returns the flags that name the file."""
    plan = {"version": 1, "partitions": [{"topic": topic, "partition": 0, "replicas": new_replicas}]}
    return ["--reassignment-json-file", write_json(cluster.dir / "plan.json", plan)]


def test_execute_moves_replicas_and_prints_a_file_that_reverts_the_move(cluster, tmp_path):
    """--verify reports the end of the move, and removes the brokers' throttle."""
    def is_throttled():  # not the topic's settings: the controller removes those as soon as the move ends
        return "throttled" in caught_up(cluster).weir("configs --describe --broker 3").stdout

    create_topic(cluster, "moves", "--replica-assignment", "1:2,2:3")
    plan = plan_flags(cluster, "moves", [3, 2])
    output = cluster.weir("reassign-partitions --execute --throttle 50000000", *plan).stdout
    assert "Successfully started partition reassignment for moves-0\n" in output
    assert is_throttled()
    until("the move is completed", lambda: "moves-0 is completed" in cluster.weir("reassign-partitions --verify", *plan).stdout)
    assert replicas(cluster, "moves") == [[3, 2], [2, 3]]
    until("the throttle is removed", lambda: not is_throttled())

    before = json.loads(next(line for line in output.splitlines() if line.startswith("{")))
    assert before["partitions"][0].pop("log_dirs") and before["partitions"][0]["replicas"] == [1, 2]
    cluster.weir("reassign-partitions --execute", "--reassignment-json-file", write_json(tmp_path / "before.json", before))
    wait_for_replicas(cluster, "moves", [[1, 2], [2, 3]])

    assert "there is no broker 9" in cluster.weir("reassign-partitions --execute", *plan_flags(cluster, "moves", [9]), code=1).stderr
    assert "there is no partition no-0" in cluster.weir("reassign-partitions --execute", *plan_flags(cluster, "no", [1]), code=1).stderr
    assert "needs --reassignment-json-file" in cluster.weir("reassign-partitions --verify", code=2).stderr


def test_the_throttle_of_a_cancelled_move_is_removed_or_reported(tmp_path):
    """If a reassignment is cancelled, a command that is waiting for it removes its throttle. If no command is waiting, `weir status`
    reports the leftover throttle."""
    def throttles():
        entities = "--broker 1", "--broker 2", "--topic slow"
        return ["throttled" in cluster.weir(f"configs --describe {entity}").stdout for entity in entities]

    def wait_for_move():
        until("the move has begun", lambda: "slow-0" in cluster.weir("reassign-partitions --list").stdout and all(throttles()))

    def cancel_and_keep_throttle():
        wait_for_move()
        cluster.weir("reassign-partitions --cancel --preserve-throttles", *plan)

    def status():
        return caught_up(cluster).weir("status", code=None).stdout

    # With small batches and small fetches, the throttled move would take more than half an hour.
    cluster = start_cluster(tmp_path, "replica.fetch.max.bytes=1000")
    create_topic(cluster, "slow", "--replica-assignment", "1")
    producer = clients.producer(cluster, {"batch.num.messages": 1})
    for _ in range(500):
        producer.produce("slow", bytes(4000))
    assert producer.flush(LIMIT) == 0
    plan, execute = plan_flags(cluster, "slow", [2]), "reassign-partitions --execute --throttle 1000"

    assert "its move was cancelled" in on_terminal(cluster, execute, *plan, code=1, meanwhile=cancel_and_keep_throttle)
    until("the throttle is removed", lambda: not any(throttles()))

    cluster.weir(execute, *plan)
    wait_for_move()
    assert cluster.json("apply --export") == [{"topic": "slow", "partitions": 1, "replicationFactor": 1, "configs": {}}]
    assert "the throttle of a move" not in status()
    cancel_and_keep_throttle()
    until("status reports the throttle", lambda: "the throttle of a move is still set on brokers 1 and 2" in status(), state=status)
    cluster.weir("reassign-partitions --verify", *plan)
    until("the throttle is removed", lambda: not any(throttles()))

    cluster.weir(execute, *plan)
    wait_for_move()
    controllers = ["--bootstrap-controller", ",".join(node.controller_address for node in cluster.nodes)]
    assert "slow-0" in weir("reassign-partitions", *controllers, "--list").stdout
    weir("reassign-partitions", *controllers, "--cancel", *plan)
    wait_for_replicas(cluster, "slow", [[1]])
    until("the throttle is removed", lambda: not any(throttles()))
    assert "the throttle of a move" not in status()
    cluster.stop()


def test_balance_needs_confirmation_and_writes_a_file_that_reverts_its_moves(cluster, tmp_path):
    create_topic(cluster, "heavy", "--replica-assignment", "1,1,1,1,1,1")
    cluster.weir("produce --topic heavy --property parse.key=true", input="".join(f"{i}\t{'x' * 4000}\n" for i in range(600)))
    rollback = tmp_path / "rollback.json"
    balance = f"reassign-partitions --balance --rollback-file {rollback}"
    assert cluster.json(balance, "--dry-run")["bytes"] > 1000000
    shown = on_terminal(cluster, balance, typed="n\n", code=1)
    assert "Go on? [y/N]" in shown and "nothing was changed" in shown and not rollback.exists()
    assert "add --yes" in cluster.weir(balance, code=1).stderr and not rollback.exists()

    assert "All replicas are in place" in on_terminal(cluster, balance, typed="y\n")
    assert replicas(cluster, "heavy") != [[1]] * 6
    assert "in balance" in cluster.weir(balance).stdout

    cluster.weir("reassign-partitions --execute", "--reassignment-json-file", rollback)
    until("the moves have ended", lambda: "No partition reassignments found" in cluster.weir("reassign-partitions --list").stdout)
    wait_for_replicas(cluster, "heavy", [[1]] * 6)


def test_replication_factor_adds_and_removes_replicas_and_spreads_the_leaders(cluster, tmp_path):
    create_topic(cluster, "changed", "--replica-assignment", "1,1,1")
    create_topic(cluster, "other", "--replica-assignment", "1")
    to_three = f"reassign-partitions --replication-factor 3 --topic changed --rollback-file {tmp_path}/to-one.json"
    assert "3 partitions change. 6 replicas are copied" in cluster.weir(to_three, "--dry-run").stdout
    assert "All replicas are in place" in on_terminal(cluster, to_three, typed="y\n")
    assignment = replicas(cluster, "changed")
    assert [sorted(brokers) for brokers in assignment] == [[1, 2, 3]] * 3
    assert len({brokers[0] for brokers in assignment}) > 1  # not always three: the leaders of other topics count, too
    assert replicas(cluster, "other") == [[1]]
    assert "nothing has to change" in cluster.weir(to_three).stdout

    to_one = f"reassign-partitions --replication-factor 1 --topic changed --rollback-file {tmp_path}/to-three.json"
    assert "add --yes" in cluster.weir(to_one, "--json", code=1).stderr
    cluster.weir(to_one, "--yes")
    until("each partition has one replica", lambda: [len(brokers) for brokers in replicas(cluster, "changed")] == [1] * 3)
    assert "only 3 brokers can take one" in cluster.weir("reassign-partitions --replication-factor 4", code=1).stderr
    assert "there is no topic unknown" in cluster.weir("reassign-partitions --replication-factor 3 --topic unknown", code=1).stderr


def test_leader_election_with_dry_run_shows_which_leaders_would_change(tmp_path):
    cluster = start_cluster(tmp_path, "auto.leader.rebalance.enable=false")
    create_topic(cluster, "led", "--replica-assignment", "2:1,1:2")
    cluster.node(2).stop()
    cluster.node(2).start()
    elect = "leader-election --election-type preferred --all-topic-partitions"
    until("broker 2 is in sync again", lambda: "Broker 2 would lead led-0." in cluster.weir(elect, "--dry-run").stdout)
    assert {"topic": "led", "partition": 0, "leader": 2} in caught_up(cluster).json(elect, "--dry-run")
    assert "led-0" in cluster.weir(elect).stdout
    until("broker 2 leads", lambda: "No leader would change" in cluster.weir(elect, "--dry-run").stdout)
    cluster.stop()


def test_a_drained_broker_has_no_replicas_and_gets_no_new_ones(cluster):
    """`weir drain` also prints how to remove the broker."""
    def can_place_on_3():
        return cluster.weir("topics --create --topic everywhere --replication-factor 3", code=None).returncode == 0

    create_topic(cluster, "drained", "--replica-assignment", "3:1,2:3,3:2")
    assert "3 partitions have a replica on broker 3" in cluster.weir("drain 3 --dry-run").stdout
    assert "Go on? [y/N]" in on_terminal(cluster, "drain 3", typed="n\n", code=1)
    assert "add --yes" in cluster.weir("drain 3", code=1).stderr
    output = cluster.weir("drain 3 --yes").stdout
    assert "Broker 3 has no replicas any more" in output and "weir cluster unregister --id 3" in output and "votes" in output
    assert [sorted(brokers) for brokers in replicas(cluster, "drained")] == [[1, 2]] * 3
    assert not can_place_on_3()
    assert "no replicas any more" in cluster.weir("drain 3").stdout
    assert "needs 2 replicas, and only 1 other broker can take one" in cluster.weir("drain 2", code=1).stderr
    assert "may have new replicas again" in cluster.weir("drain 3 --cancel").stdout
    assert can_place_on_3()
    cluster.weir("topics --delete --topic everywhere")
    assert "there is no broker 9" in cluster.weir("drain 9", code=1).stderr
