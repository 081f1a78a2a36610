"""python3 -m kubernetes.manual NAMESPACE: follows docs/kubernetes.md under producers with acks=all, and prints their longest wait
in each step. Run it by `kube.sh DIR in`, in an empty directory."""
import collections
import contextlib
import json
import re
import sys
import time

from harness import clients, load
from kubernetes.desk import PARTITIONS, TOPIC, Desk, Orders, as_billing

NODE, ZONE = "10.244.0.1", "zone-a"  # of kube.sh
OLD_RECORDS = 150000  # 50 MB, so that there is something to copy


def registered(desk):
    """Id -> rack, also of brokers that are down."""
    rows = [line.split() for line in desk.weir("cluster list-endpoints --include-fenced-brokers").splitlines()[1:]]
    return {int(row[0]): row[3] for row in rows}


def is_whole(desk):
    return [(len(p.replicas), len(p.isrs)) for p in desk.partitions()] == [(3, 3)] * PARTITIONS


def logs_on(desk, pod):
    """How many partitions have their share of the old records in this pod's volume."""
    return sum(log.stat().st_size > 300 * OLD_RECORDS / PARTITIONS for log in desk.volume(pod).glob(f"{TOPIC}-*/{0:020}.log"))


def restarted(desk, before):
    now = desk.pods()
    return {name for name in before if now.get(name) != before[name]}


def install(desk):
    desk.follow("Install")
    desk.follow("Connect")
    assert registered(desk) == dict.fromkeys([1, 2, 3], ZONE), registered(desk)


def declare_users_and_topics(desk):
    pods = desk.pods()
    desk.follow("Users and topics")
    assert not restarted(desk, pods)
    assert "min.insync.replicas=2" in desk.weir(f"configs --describe --all --topic {TOPIC}")
    producer = Orders(desk.brokers, "inside", pause=0).start()
    desk.wait("the old records are written", lambda: len(producer.acked) > OLD_RECORDS or producer.failed)
    producer.pause = 0.01
    desk.producers.append(producer)


def open_to_the_outside(desk):
    assert TOPIC in desk.follow("Access from outside").splitlines()
    outside = as_billing(",".join(f"{NODE}:{30000 + ordinal}" for ordinal in range(3)))
    brokers = clients.admin(outside).list_topics(timeout=60).brokers
    assert ",".join(f"{brokers[i].host}:{brokers[i].port}" for i in (1, 2, 3)) == outside.bootstrap, brokers
    desk.producers.append(Orders(outside, "outside").start())


def upgrade(desk):
    pods = desk.pods()
    desk.follow("Upgrade")
    assert restarted(desk, pods) == set(pods)
    assert is_whole(desk), "a pod was ready before it had caught up"
    for broker in (1, 2, 3):
        assert "log.retention.hours=72" in desk.weir(f"configs --describe --all --broker {broker}")


@contextlib.contextmanager
def second_broker_down(desk):
    """Meanwhile weir-1 doesn't start, because its volume seems to be that of another broker."""
    meta = desk.volume("weir-1") / "meta.properties"
    sound = meta.read_text()
    meta.write_text(sound.replace("node.id=2", "node.id=9"))
    desk.run("kubectl delete pod weir-1")
    desk.wait("broker 2 is down", lambda: "node 2 is down" in desk.run("kubectl exec weir-0 -- weir roll --check", code=None))
    yield
    meta.write_text(sound)
    desk.run("kubectl delete pod weir-1")
    desk.run("kubectl wait pod/weir-1 --for=create && kubectl wait pod/weir-1 --for=condition=Ready --timeout=10m")


def upgrade_while_a_broker_is_down(desk):
    override, reset = desk.commands["If a broker is down"]
    with second_broker_down(desk):
        before = desk.get("statefulset weir")["spec"]
        refusal = desk.run(desk.commands["Upgrade"][1].replace("=72", "=48"), code=1)
        assert "node 2 is down" in refusal and "jobs.allowBrokerDown=true" in refusal, refusal
        assert desk.get("statefulset weir")["spec"] == before
        assert "WARNING: upgrades go ahead" in desk.run(override)
    assert "WARNING" not in desk.run(reset)


def restart_while_a_broker_is_down(desk):
    """Writes go on while weir-2 waits. Without the wait, no write could succeed before weir-2 was back."""
    def wait_for_more_writes(producer):
        enough = len(producer.acked) + 1000
        desk.wait(f"{producer.name} goes on writing", lambda: len(producer.acked) > enough)

    restart, read_log = desk.commands["A pod waits before it stops"]
    pods = desk.pods()
    with second_broker_down(desk):
        desk.run(restart)
        desk.wait("weir-2 says what it waits for", lambda: "It waits for node 2, which is down" in desk.run(read_log, code=None))
        for producer in desk.producers:
            wait_for_more_writes(producer)
        assert desk.get("pod weir-2")["metadata"]["uid"] == pods["weir-2"]
    desk.run("kubectl rollout status statefulset/weir")
    assert restarted(desk, pods) == set(pods) and is_whole(desk)
    assert "FailedPreStopHook" not in desk.run("kubectl get events")


def delete_a_pod(desk):
    pods = desk.pods()
    desk.follow("Replace a pod")
    assert restarted(desk, pods) == {"weir-1"}
    assert is_whole(desk), "the pod was ready before it had caught up"


def delete_a_volume(desk):
    old = desk.volume("weir-0")
    desk.follow("Replace a volume")
    assert desk.volume("weir-0") != old
    assert is_whole(desk) and logs_on(desk, "weir-0") == PARTITIONS, "the pod was ready before it had caught up"


def evict_two_pods(desk):
    """As `kubectl drain` does. Meanwhile the quorum needs the vote of weir-0, whose volume is new."""
    def evict(pod, code=None):
        eviction = json.dumps({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod}})
        return desk.run(f"kubectl create --raw /api/v1/namespaces/{desk.namespace}/pods/{pod}/eviction -f -", input=eviction, code=code)

    pods = desk.pods()
    desk.wait("the budget allows one eviction", lambda: "Success" in evict("weir-1"))
    assert "disruption budget" in evict("weir-2", code=1)
    desk.wait("the budget allows the next one", lambda: "Success" in evict("weir-2"))
    assert all(2 in partition.isrs for partition in desk.partitions()), "weir-2 was evicted before weir-1 had caught up"
    desk.wait("both pods are new", lambda: restarted(desk, pods) == {"weir-1", "weir-2"} and len(desk.pods()) == 3)
    desk.run("kubectl wait pod/weir-2 --for=condition=Ready --timeout=10m")


def grow_to_five(desk):
    def is_even():
        partitions = desk.partitions()
        held, led = collections.Counter(b for p in partitions for b in p.replicas), collections.Counter(p.leader for p in partitions)
        return all(held[b] >= 6 and led[b] >= 2 for b in range(1, 6)) and is_whole(desk)  # the means are 7.2 and 2.4

    pods = desk.pods()
    desk.follow("Grow")
    assert registered(desk) == dict.fromkeys(range(1, 6), ZONE), registered(desk)
    desk.wait("the balancer has filled the new brokers", is_even)
    assert logs_on(desk, "weir-3") >= 6 and logs_on(desk, "weir-4") >= 6
    assert not restarted(desk, pods)


def shrink_but_keep_volumes(desk):
    pods = desk.pods()
    desk.run(desk.commands["Shrink"][0])
    assert set(registered(desk)) == {1, 2, 3}, registered(desk)
    assert is_whole(desk) and not re.search(r"Replicas: \S*[45]", desk.weir("topics --describe"))
    desk.wait("only the last two pods have gone", lambda: restarted(desk, pods) == {"weir-3", "weir-4"})


def shrink_to_three(desk):
    shrink_but_keep_volumes(desk)
    for command in desk.commands["Shrink"][1:]:
        desk.run(command)


def fail_to_shrink(desk):
    desk.weir("topics --create --topic four-copies --replication-factor 4")
    pods = desk.pods()
    refusal = desk.run(desk.commands["Shrink"][0], code=1)
    assert "four-copies" in refusal, refusal
    assert not restarted(desk, pods) and desk.get("statefulset weir")["spec"]["replicas"] == 5
    assert not re.search(r"leaving\.brokers=\d", desk.weir("configs --describe --broker-defaults"))
    assert {4, 5} <= {broker for partition in desk.partitions() for broker in partition.replicas}
    desk.weir("topics --delete --topic four-copies")


def uninstall(desk, stored):
    """The records outlive the release, but not the manual's last command."""
    desk.run(desk.commands["Uninstall"][0])
    desk.wait("the pods have gone", lambda: not desk.pods())
    desk.run(desk.commands["Install"][0] + " --set replicas=5")
    desk.wait("all replicas are back", lambda: is_whole(desk))
    assert desk.records() == stored
    desk.follow("Uninstall")
    assert not desk.get("pvc,statefulset,service")["items"]


STEPS = [install, declare_users_and_topics, open_to_the_outside, upgrade, upgrade_while_a_broker_is_down, restart_while_a_broker_is_down,
         delete_a_pod, delete_a_volume, evict_two_pods,
         grow_to_five, shrink_to_three, grow_to_five, fail_to_shrink, shrink_but_keep_volumes, grow_to_five]


def main(namespace):
    desk = Desk(namespace)
    print(f"{'step':32}  took   the longest wait for an acknowledgement")
    for step in STEPS:
        began = time.monotonic()
        step(desk)
        took, waits = time.monotonic() - began, [f"{p.longest_wait():5.1f} s {p.name}" for p in desk.producers]
        print(f"{step.__name__.replace('_', ' '):32}{took:4.0f} s", *waits, flush=True)
    for producer in desk.producers:
        producer.end()
    stored = desk.records()
    load.check_stored(desk.producers, stored)
    print(f"All {sum(map(len, stored))} records were acknowledged, and are stored once and in order.", flush=True)
    uninstall(desk, stored)
    assert not desk.not_run, f"no step runs these commands of the manual: {desk.not_run}"


if __name__ == "__main__":
    main(*sys.argv[1:])
