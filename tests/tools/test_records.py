"""The commands that write, read and delete records: `weir produce`, `consume`, `get-offsets`, `delete-records`, `perf`, `e2e-latency`."""
import json
import re

import pytest

from harness import clients
from harness.node import weir
from harness.wait import LIMIT, until
from tools.support import write_json

pytestmark = [pytest.mark.basic, pytest.mark.asan]


def murmur2(data):
    """The hash of Java's default partitioner, made positive."""
    m, mask = 0x5bd1e995, 0xffffffff
    h = (0x9747b28c ^ len(data)) & mask
    for i in range(0, len(data) // 4 * 4, 4):
        k = int.from_bytes(data[i:i + 4], "little") * m & mask
        h = (h * m & mask) ^ ((k ^ (k >> 24)) * m & mask)
    rest = data[len(data) // 4 * 4:]
    if rest:
        h = (h ^ int.from_bytes(rest, "little")) * m & mask
    h = (h ^ (h >> 13)) * m & mask
    return (h ^ (h >> 15)) & 0x7fffffff


def test_lines_become_records_and_keys_go_to_the_partitions_that_java_chooses(node):
    node.weir("topics --create --topic p --partitions 5")
    keys = [f"key{i}" for i in range(20)]
    node.weir("produce --topic p --property parse.key=true --property key.separator=: --compression-codec lz4",
              input="".join(f"{key}:v{key}\n" for key in keys))
    output = node.weir("consume --topic p --from-beginning --max-messages 20 --property print.key=true "
                       "--formatter-property print.partition=true --formatter-property print.offset=true").stdout
    partitions = {}
    for line in output.splitlines():
        partition, offset, key, value = line.split("\t")
        assert value == "v" + key and offset.startswith("Offset:")
        partitions[key] = int(partition.removeprefix("Partition:"))
    assert partitions == {key: murmur2(key.encode()) % 5 for key in keys}
    assert node.weir(f"consume --topic p --partition {partitions['key0']} --offset 0 --max-messages 1").stdout == "vkey0\n"
    assert "--group can't be combined with --partition" in node.weir("consume --topic p --group g --partition 0", code=2).stderr
    assert "no key.separator" in node.weir("produce --topic p --property parse.key=true", input="bad\n", code=1).stderr


def test_all_records_get_the_key_and_headers_of_the_flags(node):
    node.weir("topics --create --topic t")
    node.weir("produce t --key k --header a=1 --header b=x=y", input="one\ntwo\n")
    printed = node.weir("consume t --to-end --property print.key=true --property print.headers=true").stdout
    assert printed == "a:1,b:x=y\tk\tone\na:1,b:x=y\tk\ttwo\n"
    assert "takes NAME=VALUE" in node.weir("produce t --header a", input="", code=2).stderr
    assert "can't be combined" in node.weir("produce t --key k --property parse.key=true", input="", code=2).stderr


def test_consume_stops_at_the_end(node):
    """Partition 0 ends with a transaction's marker, partition 1 with an open transaction, and partition 2 is empty."""
    def consume(flags=""):
        return sorted(node.weir(f"consume t --to-end {flags}").stdout.split())

    node.weir("topics --create --topic t --partitions 3")
    assert consume() == []
    producer = clients.producer(node, {"transactional.id": "x"})
    producer.init_transactions(LIMIT)
    producer.begin_transaction()
    for value in "abc":
        producer.produce("t", value, partition=0)
    producer.commit_transaction(LIMIT)
    producer.begin_transaction()
    producer.produce("t", "open", partition=1)
    assert producer.flush(LIMIT) == 0
    assert consume() == consume("--since 1h") == ["a", "b", "c", "open"]
    until("the commit is visible", lambda: consume("--isolation-level read_committed") == ["a", "b", "c"])
    assert consume("--partition 0 --offset 2") == ["c"] and consume("--partition 0 --offset 99") == []


def test_last_and_since_choose_records_by_their_time_across_partitions(node):
    """Partition 1 has most of the newest records, and partition 2 has none."""
    def consume(flags):
        return node.weir(f"consume --topic t {flags}").stdout.split()

    node.weir("topics --create --topic t --partitions 3 --config retention.ms=-1")
    assert consume("--last 5") == []
    producer = clients.producer(node)
    for second in range(1, 31):
        producer.produce("t", str(second), partition=int(second > 10 and second != 28), timestamp=second * 1000)
    assert producer.flush(LIMIT) == 0
    assert consume("--last 12") == [str(second) for second in range(19, 31)]
    assert consume("--last 100") == [str(second) for second in range(1, 31)]
    assert consume("--last 2 --partition 0") == ["10", "28"]
    assert consume("--last 100 --since 28000ms") == ["28", "29", "30"]
    assert sorted(consume("--since 1970-01-01T00:00:27 --max-messages 4")) == ["27", "28", "29", "30"]
    assert consume("--last 1 --since 15m") == []
    assert json.loads(node.weir("consume --topic t --last 1 --json").stdout)["value"] == "30"
    assert "there is no topic typo" in node.weir("consume --topic typo --last 1", code=1).stderr
    for flags, error in ("--last 1 --group g", "committed offsets"), ("--since soon", "takes a time"), ("--last 0", "from 1 to"):
        assert error in node.weir(f"consume --topic t {flags}", code=2).stderr


def test_last_counts_neither_transaction_markers_nor_aborted_records(node):
    node.weir("topics --create --topic t")
    producer = clients.producer(node, {"transactional.id": "x"})
    producer.init_transactions(LIMIT)
    for value in ["a", "b", "c", "aborted", "aborted", "aborted", "open"]:
        producer.begin_transaction()
        producer.produce("t", value)
        assert producer.flush(LIMIT) == 0
        if value != "open":
            (producer.abort_transaction if value == "aborted" else producer.commit_transaction)(LIMIT)
    assert node.weir("consume --topic t --last 2 --isolation-level read_committed").stdout == "b\nc\n"
    assert node.weir("consume --topic t --last 2").stdout == "aborted\nopen\n"


def test_offsets_are_listed_and_records_are_deleted(node, tmp_path):
    node.weir("topics --create --topic o --partitions 2")
    node.weir("produce --topic o --property parse.key=true", input="".join(f"same\t{i}\n" for i in range(10)))
    full = murmur2(b"same") % 2
    assert set(node.weir("get-offsets --topic o").stdout.splitlines()) == {f"o:{full}:10", f"o:{1 - full}:0"}
    assert node.weir(f"get-offsets --topic-partitions o:{full} --time earliest").stdout == f"o:{full}:0\n"
    file = write_json(tmp_path / "offsets.json", {"partitions": [{"topic": "o", "partition": full, "offset": 4}], "version": 1})
    assert node.weir("delete-records", "--offset-json-file", file).stdout == \
        f"Executing records delete operation\nRecords delete operation completed:\npartition: o-{full}\tlow_watermark: 4\n"
    assert node.json(f"get-offsets --topic o --partitions {full} --time -2")[0]["offset"] == 4


def test_perf_gives_keys_in_turn_or_by_its_seed(node):
    def keys(flags):
        node.weir(f"perf produce --topic k --num-records 30 --payload-monotonic --record-key-range 3 --key-distribution {flags}")
        return node.weir("consume --topic k --last 30 --formatter-property print.key=true").stdout.split()[::2]
    node.weir("topics --create --topic k")
    assert keys("range") == ["0", "1", "2"] * 10
    assert keys("random") == keys("random --random-seed 0") != keys("random --random-seed 1")


def test_perf_prints_kafkas_summary(node):
    node.weir("topics --create --topic f")
    output = node.weir("perf produce --topic f --num-records 2000 --record-size 100 --throughput -1").stdout
    assert re.search(r"^2000 records sent, \d+\.\d{6} records/sec \(\d+\.\d\d MB/sec\), \d+\.\d\d ms avg latency, \d+\.\d\d ms max "
                     r"latency, \d+ ms 50th, \d+ ms 95th, \d+ ms 99th, \d+ ms 99.9th.$", output, re.M)
    header, row = node.weir("perf consume --topic f --num-records 2000 --timeout 120000").stdout.splitlines()
    assert header.startswith("start.time, end.time, data.consumed.in.MB, MB.sec,")
    assert len(row.split(", ")) == 10 and row.split(", ")[4] == "2000"


def test_e2e_latency_prints_kafkas_summary(cluster):
    """`weir e2e-latency` creates its topic, and also accepts the positional arguments of older Kafka versions."""
    output = cluster.weir("e2e-latency --topic late --num-records 20 --producer-acks all --record-size 10").stdout
    assert re.search(r"^Avg latency: \d+\.\d{4} ms\nPercentiles: 50th = \d+, 99th = \d+, 99.9th = \d+$", output, re.M)
    output = weir("e2e-latency", cluster.bootstrap, "late", 5, 1, 10).stdout
    assert "does not exist" not in output and "Avg latency" in output
