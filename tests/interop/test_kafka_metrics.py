"""With metrics.kafka.names=true, weir has the metrics that Kafka has with Prometheus' JMX exporter, under the same work and faults.
The recording has Kafka's names, types and labels. The values are in this file, and the live Kafka must have them too."""
import re
import shutil
from pathlib import Path

from harness import ROOT, clients, kafka, wire
from harness.cluster import Cluster
from harness.node import BROKER, CONTROLLER
from harness.ports import free_port
from harness.wait import until
from real.monitored import http_get, serve_metrics

NAMES = set(re.findall(r"(?:METRIC\(|KAFKA\(\w+, )(kafka_\w+)", (ROOT / "broker/monitor/metrics.def").read_text()))
# A paused follower leaves the ISR by its lag, long before the controller would fence it.
SETTINGS = ["replica.lag.time.max.ms=3000", "broker.session.timeout.ms=60000", "auto.leader.rebalance.enable=false",
            "log.flush.offset.checkpoint.interval.ms=500", "replica.high.watermark.checkpoint.interval.ms=500"]
CORRUPT_MESSAGE, MESSAGE_TOO_LARGE, NOT_ENOUGH_REPLICAS, INVALID_RECORD = 2, 10, 19, 87
SMALL = wire.batch(wire.record(0, b"first", b"key") + wire.record(1, b"second", b"key"), count=2)
LARGE = wire.batch(wire.record(0, bytes(2000), b"key"))


def export_metrics(node):
    if node.program.name == "weir":
        serve_metrics(node).settings.append("metrics.kafka.names=true")
        return
    node.metrics_port = free_port()
    agent, rules = kafka.class_path("jmx-exporter"), Path(__file__).with_name("exporter_rules.yml")
    node.env["JAVA_TOOL_OPTIONS"] = f"-javaagent:{agent}=127.0.0.1:{node.metrics_port}:{rules}"


def scrape(node):
    """The series that have one of NAMES, each as (name, type, labels, value)."""
    text = http_get(node.metrics_port, "/metrics")
    types = dict(re.findall(r"(?m)^# TYPE (\w+) (\w+)", text))
    return [(name, types.get(name), dict(re.findall(r'(\w+)="([^"]*)"', labels)), float(value))
            for name, labels, value in re.findall(r"(?m)^(\w+)(\{.*\})? (\S+)$", text) if name in NAMES]


def shapes(node):
    return "\n".join(sorted({f"{kind} {name} {','.join(sorted(labels))}".strip() for name, kind, labels, _ in scrape(node)}))


def wait_for_values(node, expected):
    """expected: "END_OF_A_NAME LABEL=VALUE ..." -> the value of the one series with just these labels, or a check of that value.
    Kafka adds some counters only when they first count, so a missing counter is 0."""
    def wrong_values():
        series, wrong = scrape(node), {}
        for key, wanted in expected.items():
            ending, *pairs = key.split()
            [name] = [name for name in NAMES if name.endswith(f"_{ending}")]
            wanted_labels = dict(pair.split("=") for pair in pairs)
            missing = 0 if name.endswith("_total") else None
            value = next((value for n, _, labels, value in series if n == name and labels == wanted_labels), missing)
            if value is None or not (wanted(value) if callable(wanted) else value == wanted):
                wrong[key] = value
        return wrong
    until(f"node {node.id} has the expected values", lambda: not wrong_values(), state=wrong_values, longest_pause=1)


def exchange(node, request):
    with wire.Connection(node.bootstrap) as connection:
        return connection.exchange(request)


def produce(node, topic, batch, **options):
    return wire.produce_error(exchange(node, wire.produce(topic, batch, **options)))[0]


def is_positive(value):
    return value > 0


def isr_changes(node, count):
    """Kafka misses a change of an ISR if the new metadata arrives before the controller's response."""
    return count if node.program.name == "weir" else lambda counted: counted <= count


def work(cluster, controller, leader, follower):
    """Three batches are appended and three refused. Two fetches succeed, one has a wrong offset, and one is malformed."""
    for node in cluster.nodes:
        wait_for_values(node, {"current_leader": 1})
    clients.create_topic(cluster, "safe", assignment=[[2, 3]], config={
        "min.insync.replicas": 2, "max.message.bytes": 1000, "cleanup.policy": "compact", "flush.messages": 1})
    clients.create_topic(cluster, "unclean", assignment=[[2, 3]], config={"unclean.leader.election.enable": "true"})
    clients.create_topic(cluster, "alone", assignment=[[3], [3]])
    wait_for_values(leader, {"leadercount": 2})
    wait_for_values(follower, {"leadercount": 2})
    assert [produce(follower, "alone", SMALL, partition=index) for index in (0, 1)] == [0, 0]
    without_key, wrong_checksum = wire.batch(wire.record(0, b"value")), wire.batch(wire.record(0, b"value", b"key"), crc=1)
    errors = [produce(leader, "safe", batch) for batch in (SMALL, SMALL, SMALL, LARGE, without_key, wrong_checksum)]
    assert errors == [0, 0, 0, MESSAGE_TOO_LARGE, INVALID_RECORD, CORRUPT_MESSAGE]
    for options in {}, {"offset": 4}, {"offset": 100}, {"most": -1}:
        exchange(leader, wire.fetch("safe", **options))

    counts = {"bytesin_total": 3 * len(SMALL), "messagesin_total": 6, "bytesout_total": 4 * len(SMALL), "bytesrejected_total": len(LARGE),
              "totalproducerequests_total": 6, "failedproducerequests_total": 1, "failedfetchrequests_total": 1,
              "totalfetchrequests_total": lambda n: n >= 4 + 3}  # the follower fetches too
    wait_for_values(leader, {
        **counts, **{f"{name} topic=safe": value for name, value in counts.items()},
        "partitioncount": 2, "underreplicatedpartitions": 0, "underminisrpartitioncount": 0, "atminisrpartitioncount": 1,
        "replicascount topic=safe partition=0": 2, "atminisr topic=safe partition=0": 1, "underminisr topic=safe partition=0": 0,
        "insyncreplicascount topic=safe partition=0": 2,
        "log_size topic=safe partition=0": 3 * len(SMALL), "offlinereplicacount": 0, "offlinelogdirectorycount": 0,
        "requests_total request=Produce version=7": 6, "requests_total request=FetchConsumer version=4": 4,
        "totaltimems_count_total request=Produce": 6, "totaltimems request=Produce quantile=0.99": is_positive,
        "logflushrateandtimems_count_total": lambda n: n >= 3, "numincrementalfetchsessions": is_positive,
        "incrementalfetchsessionevictions_total": 0, "purgatorysize delayedOperation=Fetch": is_positive, "requestqueuesize": 0,
        "networkprocessoravgidle_percent": lambda ratio: 0 < ratio <= 1, "requesthandleravgidle_percent": is_positive,
        "current_state current_state=observer": 1, "fetch_records_rate": is_positive, "append_records_rate": 0})
    wait_for_values(follower, {
        "partitioncount": 4, "bytesin_total": 2 * len(SMALL), "replicascount topic=safe partition=0": 0,
        "insyncreplicascount topic=safe partition=0": 0,
        "atminisr topic=safe partition=0": 0, "log_size topic=safe partition=0": 3 * len(SMALL), "maxlag clientId=Replica": 0})
    wait_for_values(controller, {
        "activecontrollercount": 1, "offlinepartitionscount": 0, "fencedbrokercount": 0, "globaltopiccount": 3, "globalpartitioncount": 4,
        "activebrokercount": 2, "preferredreplicaimbalancecount": 0,
        "current_state current_state=leader": 1, "current_epoch": is_positive, "high_watermark": is_positive,
        "log_end_offset": is_positive, "append_records_rate": is_positive, "fetch_records_rate": 0})


def follower_lags(leader, follower):
    follower.pause()
    for topic in "safe", "unclean":
        assert produce(leader, topic, SMALL, acks=1) == 0
    wait_for_values(leader, {"isrshrinks_total": isr_changes(leader, 2), "isrexpands_total": 0, "underreplicatedpartitions": 2,
                             "insyncreplicascount topic=safe partition=0": 1,
                             "underminisrpartitioncount": 1, "underminisr topic=safe partition=0": 1, "atminisr topic=unclean partition=0": 1})
    assert produce(leader, "safe", SMALL) == NOT_ENOUGH_REPLICAS
    follower.resume()
    wait_for_values(leader, {"isrexpands_total": isr_changes(leader, 2), "underreplicatedpartitions": 0, "underminisrpartitioncount": 0,
                             "failedisrupdates_total": 0, "failedproducerequests_total topic=safe": 2})


def brokers_stop(controller, leader, follower):
    """The controller takes a stopped follower out of the ISRs, which is no shrink. Then only that follower returns."""
    follower.stop()
    wait_for_values(controller, {"offlinepartitionscount": 2, "fencedbrokercount": 1, "uncleanleaderelections_total": 0,
                                 "activebrokercount": 1, "preferredreplicaimbalancecount": 2})
    wait_for_values(leader, {"isrshrinks_total": isr_changes(leader, 2), "underreplicatedpartitions": 2, "underminisrpartitioncount": 1})
    leader.stop()
    wait_for_values(controller, {"offlinepartitionscount": 4, "fencedbrokercount": 2, "activebrokercount": 0, "preferredreplicaimbalancecount": 4})
    follower.start()
    wait_for_values(controller, {"uncleanleaderelections_total": 1, "fencedbrokercount": 1})


def directory_fails(broker):
    failing = broker.data / "b"
    replicas = len(list(failing.glob("*-[0-9]")))
    assert replicas > 0
    shutil.move(failing, broker.data / "gone")
    failing.touch()
    wait_for_values(broker, {"offlinelogdirectorycount": 1, "offlinereplicacount": replicas, "partitioncount": 4})


def test_names_types_labels_and_values(tmp_path, program, recording):
    cluster = Cluster(tmp_path, (CONTROLLER, BROKER, BROKER), SETTINGS, program)
    controller, leader, follower = cluster.nodes
    follower.settings.append(f"log.dirs={follower.data}/a,{follower.data}/b")
    for node in cluster.nodes:
        export_metrics(node)
    cluster.start()
    work(cluster, controller, leader, follower)
    recording.check({"a controller": shapes(controller), "a broker": shapes(leader)})
    follower_lags(leader, follower)
    brokers_stop(controller, leader, follower)
    directory_fails(follower)
