#!/usr/bin/env python3
"""Commands against a real node: test_tools.py DIRECTORY-OF-BINARIES. Each test is a sentence; prints `N passed, N failed`."""
import json
import os
import re
import resource
import shutil
import signal
import subprocess
import sys
import tempfile
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "clients"))
from hostile_broker import HostileBroker  # noqa: E402
from nodes import free_ports  # noqa: E402

BIN = os.path.realpath(sys.argv[1])
WEIR = os.path.join(BIN, "weir")
tests = []


def test(sentence):
    def add(run):
        tests.append((sentence, run))
        return run
    return add


def run(*words, code=0, feed=None, program=WEIR):
    p = subprocess.run([program, *words], input=feed, capture_output=True, text=True, timeout=60)
    if code is None:
        return p.stdout
    assert p.returncode == code, f"{words}: exit {p.returncode}, not {code}: {p.stdout}{p.stderr}"
    return p.stdout if code == 0 else p.stderr


class Node:
    """One embedded node on a free port."""

    def __init__(self, data, *more, log=subprocess.DEVNULL):
        self.p = subprocess.Popen([WEIR, "server", "--data", data, "--port", "0", "--json",
                                   "--set", "group.initial.rebalance.delay.ms=0", *more], stdout=subprocess.PIPE,
                                  stderr=log, text=True)
        for line in self.p.stdout:
            if line.startswith("{"):
                self.at = f"127.0.0.1:{json.loads(line)['ports'][0]}"
                return
        raise AssertionError("the node didn't start")

    def stop(self):
        self.p.send_signal(signal.SIGINT)
        return self.p.wait(20)

    def ask(self, command, *words, **options):
        return run(*command.split(), "--bootstrap-server", self.at, *words, **options)

    def json(self, command, *words):
        return json.loads(self.ask(command, *words, "--json"))


@test("topics are created, listed, described, altered and deleted in Kafka's lines")
def topics(n):
    assert n.ask("topics", "--create", "--topic", "t-a", "--partitions", "2", "--config", "retention.ms=9000") == \
        "Created topic t-a.\n"
    assert "already exists" in n.ask("topics", "--create", "--topic", "t-a", code=1)
    assert n.ask("topics", "--create", "--topic", "t-a", "--if-not-exists") == ""
    assert "t-a\n" in n.ask("topics", "--list")
    lines = n.ask("topics", "--describe", "--topic", "t-a").splitlines()
    assert re.fullmatch(r"Topic: t-a\tTopicId: [\w-]{22}\tPartitionCount: 2\tReplicationFactor: 1\tConfigs: min.insync.replicas=1,retention.ms=9000",
                        lines[0]), lines[0]
    assert lines[2].startswith("\tTopic: t-a\tPartition: 1\tLeader: 1\tReplicas: 1\tIsr: 1\tElr: "), lines[2]
    n.ask("topics", "--alter", "--topic", "t-a", "--partitions", "3")
    d = n.json("topics", "--describe", "--topic", "t-.*")
    assert len(d) == 1 and len(d[0]["partitions"]) == 3 and d[0]["configs"] == \
        {"min.insync.replicas": "1", "retention.ms": "9000"}, d
    assert "no topic called" in n.ask("topics", "--describe", "--topic", "nope", code=1)
    assert "no topic called" in n.ask("topics", "--delete", "--topic", "t-a.+?", code=1)  # Java's lazy +, not (.+)?
    n.ask("topics", "--delete", "--topic", "t-a")
    assert "t-a" not in n.ask("topics", "--list")


@test("settings are changed, listed with their sources and taken back")
def configs(n):
    n.ask("topics", "--create", "--topic", "c")
    changed = n.ask("configs", "--alter", "--entity-type", "topics", "--entity-name", "c", "--add-config",
                    "cleanup.policy=[compact,delete],retention.ms=5")
    assert changed == "Completed updating config for topic c.\n"
    text = n.ask("configs", "--describe", "--topic", "c")
    assert text.startswith("Dynamic configs for topic c are:\n  cleanup.policy=compact,delete sensitive=false synonyms="
                           "{DYNAMIC_TOPIC_CONFIG:cleanup.policy=compact,delete, DEFAULT_CONFIG:log.cleanup.policy=delete}\n"), text
    n.ask("configs", "--alter", "--topic", "c", "--delete-config", "retention.ms")
    assert "retention.ms" not in n.ask("configs", "--describe", "--topic", "c")
    assert "isn't set here" in n.ask("configs", "--alter", "--topic", "c", "--delete-config", "retention.ms", code=1)
    assert "nothing was changed" in n.ask("configs", "--alter", "--topic", "c", "--add-config", "retention.ms=soon", code=1)
    assert len(n.json("configs", "--describe", "--broker", "1", "--all")[0]["configs"]) > 100
    n.ask("configs", "--alter", "--broker", "1", "--add-config", "num.io.threads=4")
    assert "(takes effect at the next start)" in n.ask("configs", "--describe", "--broker", "1")
    n.ask("configs", "--alter", "--broker-defaults", "--add-config", "log.retention.ms=77000")
    assert "log.retention.ms=77000" in n.ask("configs", "--describe", "--entity-type", "brokers")


@test("a user's passwords are listed in one line, as by Kafka")
def users(n):
    for password in ("SCRAM-SHA-256=[password=x]", "SCRAM-SHA-512=[iterations=8192,password=y]"):
        n.ask("configs", "--alter", "--entity-type", "users", "--entity-name", "ann", "--add-config", password)
    assert n.ask("configs", "--describe", "--entity-type", "users") == \
        "SCRAM credential configs for user-principal 'ann' are SCRAM-SHA-256=iterations=4096, SCRAM-SHA-512=iterations=8192\n"


@test("lines become records and records lines, and keys go where Java's go")
def console(n):
    n.ask("topics", "--create", "--topic", "p", "--partitions", "5")
    keys = [f"key{i}" for i in range(20)]
    n.ask("produce", "--topic", "p", "--property", "parse.key=true", "--property", "key.separator=:", "--compression-codec", "lz4",
          feed="".join(f"{k}:v{k}\n" for k in keys))
    out = n.ask("consume", "--topic", "p", "--from-beginning", "--max-messages", "20", "--property", "print.key=true",
                "--formatter-property", "print.partition=true", "--formatter-property", "print.offset=true")
    seen = {}
    for line in out.splitlines():
        partition, offset, key, value = line.split("\t")
        assert value == "v" + key and offset.startswith("Offset:"), line
        seen[key] = int(partition.split(":")[1])
    assert seen == {k: murmur2(k.encode()) % 5 for k in keys}, seen
    assert n.ask("consume", "--topic", "p", "--partition", str(seen["key0"]), "--offset", "0", "--max-messages", "1").startswith("v")
    assert "--group or --partition" in n.ask("consume", "--topic", "p", "--group", "g", "--partition", "0", code=2)
    assert "no key.separator" in n.ask("produce", "--topic", "p", "--property", "parse.key=true", feed="bad\n", code=1)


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


@test("offsets are told, and records before one are deleted")
def offsets(n):
    n.ask("topics", "--create", "--topic", "o", "--partitions", "2")
    n.ask("produce", "--topic", "o", "--property", "parse.key=true", feed="".join(f"same\t{i}\n" for i in range(10)))
    total = dict(line.rsplit(":", 1) for line in n.ask("get-offsets", "--topic", "o").splitlines())
    assert sorted(total.values()) == ["0", "10"], total
    full = next(k for k, v in total.items() if v == "10").split(":")[1]
    assert n.ask("get-offsets", "--topic-partitions", f"o:{full}", "--time", "earliest") == f"o:{full}:0\n"
    with tempfile.NamedTemporaryFile("w", suffix=".json") as f:
        json.dump({"partitions": [{"topic": "o", "partition": int(full), "offset": 4}], "version": 1}, f)
        f.flush()
        out = n.ask("delete-records", "--offset-json-file", f.name)
    assert out == f"Executing records delete operation\nRecords delete operation completed:\npartition: o-{full}\tlow_watermark: 4\n"
    assert n.json("get-offsets", "--topic", "o", "--partitions", full, "--time", "-2")[0]["offset"] == 4


def group_new(n, name, records=10):
    """A topic of that name with one partition, and a group that has read none of its records."""
    n.ask("topics", "--create", "--topic", name)
    n.ask("produce", "--topic", name, feed="".join(f"{i}\n" for i in range(records)))
    n.ask("consumer-groups", "--reset-offsets", "--group", name, "--topic", name, "--to-earliest", "--execute")


def lag(n, group):
    return n.json("consumer-groups", "--describe", "--group", group)[0]["partitions"][0]["lag"]


@test("a consumer of a group goes on where the last one stopped")
def members(n):
    group_new(n, "g-read")
    first = n.ask("consume", "--topic", "g-read", "--group", "g-read", "--max-messages", "4")
    assert lag(n, "g-read") == 6
    assert first + n.ask("consume", "--topic", "g-read", "--group", "g-read", "--max-messages", "6") == \
        "".join(f"{i}\n" for i in range(10))
    n.ask("perf consume", "--topic", "g-read", "--group", "g-perf", "--num-records", "10")
    assert lag(n, "g-perf") == 0
    assert n.ask("consume", "--include", "g-(?=r)\\w+?d", "--group", "g-include", "--from-beginning", "--max-messages", "1") == "0\n"


@test("groups are listed by state and type, described in Kafka's columns, and deleted when nobody is left in them")
def groups(n):
    group_new(n, "g-list")
    assert re.search(r"^g-list {19,} Classic {13} Empty +$", n.ask("consumer-groups", "--list", "--type", "--state", "empty"), re.M)
    assert "g-list" not in n.ask("consumer-groups", "--list", "--state", "stable")
    assert "--state takes some of" in n.ask("consumer-groups", "--list", "--state", "tired", code=2)
    assert "g-list" in n.ask("groups", "--list", "--consumer") and "g-list" not in n.ask("groups", "--list", "--share")
    lines = n.ask("consumer-groups", "--describe", "--group", "g-list").splitlines()
    assert lines[0] == "" and lines[1].split() == ["GROUP", "TOPIC", "PARTITION", "CURRENT-OFFSET", "LOG-END-OFFSET", "LAG",
                                                   "CONSUMER-ID", "HOST", "CLIENT-ID"], lines
    assert lines[2].split() == ["g-list", "g-list", "0", "0", "10", "10", "-", "-", "-"], lines
    reader = subprocess.Popen([WEIR, "consume", "--bootstrap-server", n.at, "--topic", "g-list", "--group", "g-list"],
                              stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
    reader.stdout.readline()
    state = n.ask("consumer-groups", "--describe", "--group", "g-list", "--state").splitlines()[2]
    assert re.fullmatch(rf"g-list +{n.at}  \(1\) +range +Stable +1", state), state
    member = n.json("consumer-groups", "--describe", "--group", "g-list", "--members")[0]["members"][0]
    assert member["assignment"] == [{"topic": "g-list", "partition": 0}], member
    assert "it has members" in n.ask("consumer-groups", "--delete", "--group", "g-list", code=1)
    reader.send_signal(signal.SIGINT)
    reader.communicate(timeout=20)
    assert n.ask("consumer-groups", "--delete", "--group", "g-list") == \
        "Deletion of requested consumer groups ('g-list') was successful.\n"
    assert "there is no consumer group" in n.ask("consumer-groups", "--describe", "--group", "g-list", code=1)


RESETS = [("--to-latest", 10), ("--shift-by=-3", 7), ("--to-current", 7), ("--shift-by=100", 10), ("--to-offset=4", 4),
          ("--by-duration=PT1H", 0), ("--to-datetime=2100-01-01T00:00:00.000", 10), ("--to-earliest", 0)]


@test("committed offsets move to where they are told to, and only with --execute")
def resets(n):
    group_new(n, "g-reset")
    where = ["--reset-offsets", "--group", "g-reset", "--topic", "g-reset:0"]
    for to, offset in RESETS:
        before = lag(n, "g-reset")
        assert n.ask("consumer-groups", *where, to, "--dry-run", "--export") == f"g-reset,0,{offset}\n\n", to
        assert lag(n, "g-reset") == before, to
        n.ask("consumer-groups", *where, to, "--execute")
        assert lag(n, "g-reset") == 10 - offset, to
    with tempfile.NamedTemporaryFile("w", suffix=".csv") as f:
        f.write("g-reset,0,8\n\n")
        f.flush()
        n.ask("consumer-groups", "--reset-offsets", "--group", "g-reset", "--from-file", f.name, "--execute")
    assert lag(n, "g-reset") == 2
    assert "there is no partition g-reset-5" in \
        n.ask("consumer-groups", *where[:-1], "g-reset:0,5", "--to-earliest", "--execute", code=1)
    assert lag(n, "g-reset") == 2
    n.ask("consumer-groups", "--delete-offsets", "--group", "g-reset", "--topic", "g-reset")
    assert "no committed offset" in n.ask("consumer-groups", *where, "--shift-by", "1", "--execute", code=1)


@test("a watched group shows its lag again and again")
def watch(n):
    group_new(n, "g-watch")
    watching = subprocess.Popen([WEIR, "consumer-groups", "--bootstrap-server", n.at, "--watch", "--group", "g-watch", "--json"],
                                stdout=subprocess.PIPE, text=True)
    seen = lambda: json.loads(watching.stdout.readline())[0]["partitions"][0]["lag"]  # noqa: E731
    assert seen() == 10
    n.ask("consumer-groups", "--reset-offsets", "--group", "g-watch", "--topic", "g-watch", "--to-offset", "7", "--execute")
    assert any(seen() == 3 for _ in range(5))
    watching.terminate()
    watching.communicate(timeout=20)


@test("brokers tell their directories and versions")
def brokers(n):
    out = n.ask("log-dirs", "--describe").splitlines()
    assert out[:2] == ["Querying brokers for log directories information",
                       "Received log directory information from brokers 1"], out
    assert json.loads(out[2])["brokers"][0]["broker"] == 1
    out = n.ask("api-versions").splitlines()
    assert out[0].startswith(f"{n.at} (id: 1 rack: ") and out[0].endswith(" isFenced: false) -> ("), out[0]
    assert "\tProduce(0): 0 to 13 [usable: 13]," in out and out[-1] == ")", out


@test("perf prints Kafka's last lines")
def perf(n):
    n.ask("topics", "--create", "--topic", "f")
    out = n.ask("perf produce", "--topic", "f", "--num-records", "2000", "--record-size", "100", "--throughput", "-1")
    assert re.search(r"^2000 records sent, \d+\.\d{6} records/sec \(\d+\.\d\d MB/sec\), \d+\.\d\d ms avg latency, \d+\.\d\d ms max "
                     r"latency, \d+ ms 50th, \d+ ms 95th, \d+ ms 99th, \d+ ms 99.9th.$", out, re.M), out
    out = n.ask("perf consume", "--topic", "f", "--num-records", "2000").splitlines()
    assert out[0].startswith("start.time, end.time, data.consumed.in.MB, MB.sec,") and len(out[1].split(", ")) == 10, out
    assert out[1].split(", ")[4] == "2000"


def open_transaction(n, name):
    """A producer that dies with its transaction open. Returns the transaction as `describe` tells it."""
    words = [WEIR, "perf", "produce", "--bootstrap-server", n.at, "--topic", "x", "--num-records", "9999999", "--record-size", "10",
             "--throughput", "200", "--transactional-id", name, "--transaction-duration-ms", "60000"]
    with subprocess.Popen(words, stdout=subprocess.DEVNULL) as p:
        while not any(one["transactionalId"] == name and one["transactionState"] == "Ongoing" for one in n.json("transactions list")):
            assert p.poll() is None
            time.sleep(0.02)
        while n.json("transactions describe-producers", "--topic", "x", "--partition", "0")[-1]["currentTransactionStartOffset"] is None:
            time.sleep(0.02)
        p.kill()
    return n.json("transactions describe", "--transactional-id", name)[0]


@test("transactions are listed, described and ended, and perf makes them")
def transactions(n):
    n.ask("topics", "--create", "--topic", "x")
    n.ask("perf produce", "--topic", "x", "--num-records", "100", "--record-size", "10", "--transactional-id", "x-done")
    out = n.ask("transactions list").splitlines()
    assert out[0].split() == ["TransactionalId", "Coordinator", "ProducerId", "TransactionState"] and "x-done" in out[1], out
    assert n.ask("consume", "--topic", "x", "--from-beginning", "--max-messages", "100", "--isolation-level", "read_committed").count("\n") == 100
    left = open_transaction(n, "x-left")
    assert left["topicPartitions"] == "x-0" and left["currentTransactionStartTimeMs"] > 0, left
    n.ask("transactions forceTerminateTransaction", "--transactionalId", "x-left")
    assert n.json("transactions describe", "--transactional-id", "x-left")[0]["topicPartitions"] == ""
    open_transaction(n, "x-hangs")
    assert len(n.ask("transactions find-hanging", "--topic", "x", "--max-transaction-timeout", "0").splitlines()) == 1  # it has a coordinator
    producers = n.json("transactions describe-producers", "--topic", "x", "--partition", "0")
    start = next(p["currentTransactionStartOffset"] for p in producers if p["currentTransactionStartOffset"] is not None)
    n.ask("transactions abort", "--topic", "x", "--partition", "0", "--start-offset", str(start))
    assert "no open transaction begins" in n.ask("transactions abort", "--topic", "x", "--partition", "0", "--start-offset", str(start), code=1)
    assert "(TRANSACTIONAL_ID_NOT_FOUND)" in n.ask("transactions describe", "--transactional-id", "nobody", code=1)
    assert "needs --topic or --broker-id" in n.ask("transactions find-hanging", code=2)


@test("Kafka's script names choose the command")
def scripts(n):
    with tempfile.TemporaryDirectory() as d:
        os.symlink(WEIR, f"{d}/kafka-topics.sh")
        assert run("--bootstrap-server", n.at, "--create", "--topic", "s", program=f"{d}/kafka-topics.sh") == "Created topic s.\n"


@test("an answer takes at most 15 ms and 8 ms of CPU")
def quick(n):
    group_new(n, "g-quick")
    for words in (["topics", "--list"], ["consumer-groups", "--describe", "--group", "g-quick"]):
        best = min(timed(n, *words) for _ in range(20))
        if os.path.basename(BIN) not in ("asan", "tsan"):  # a sanitizer's time isn't ours
            assert best[0] <= 0.015 and best[1] <= 0.008, (words, best)


def timed(n, *words):
    start, before = time.monotonic(), resource.getrusage(resource.RUSAGE_CHILDREN)
    n.ask(*words)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return time.monotonic() - start, after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


@test("--dry-run says what would change, and changes nothing")
def dry_run(n):
    n.ask("topics --create --topic dry --partitions 2")
    run("produce", "--bootstrap-server", n.at, "--topic", "dry", feed="a\nb\n")
    with tempfile.TemporaryDirectory() as d:
        with open(f"{d}/all.json", "w") as f:
            json.dump({"version": 1, "partitions": [{"topic": "dry", "partition": p, "offset": -1} for p in (0, 1)]}, f)
        before = n.ask("topics --describe --topic dry") + n.ask("get-offsets --topic dry --time earliest") + n.ask("cluster list-endpoints")
        for line, said in (("topics --create --topic drier", "Topic drier can be created."),
                           ("topics --alter --topic dry --partitions 5", "1 topic can have that many partitions."),
                           ("topics --delete --topic dry", "1 topic will be deleted"),
                           ("configs --alter --topic dry --add-config retention.ms=5000", "The cluster accepts these changes."),
                           ("configs --alter --client c --add-config request_percentage=5", "The cluster accepts these changes."),
                           (f"delete-records --offset-json-file {d}/all.json", "Records of 2 partitions will be deleted."),
                           ("cluster unregister --id 1", "Broker 1 will be unregistered.")):
            assert n.ask(line, "--dry-run").startswith(said), line
            json.loads(n.ask(line, "--dry-run", "--json"))
        assert "(INVALID_CONFIG)" in n.ask("configs --alter --topic dry --add-config retention.ms=soon", "--dry-run", code=1)
        after = n.ask("topics --describe --topic dry") + n.ask("get-offsets --topic dry --time earliest") + n.ask("cluster list-endpoints")
        assert after == before and "drier" not in n.ask("topics --list") and "request" not in n.ask("configs --describe --client c"), after
        n.ask("topics --delete --topic dry")


@test("where no broker listens, one sentence says so at once")
def nobody(n):
    for words in (["topics", "--list"], ["consume", "--topic", "x"]):
        said = run(*words, "--bootstrap-server", "127.0.0.1:1", code=1)
        assert said.startswith("weir: no broker listens at 127.0.0.1:1;"), said


@test("formatting says what it did, refuses a second time, and info reads it back")
def storage(n):
    with tempfile.TemporaryDirectory() as d:
        with open(f"{d}/p", "w") as f:
            f.write("process.roles=broker,controller\nnode.id=4\ncontroller.listener.names=CONTROLLER\n"
                    "listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0\n"
                    f"controller.quorum.bootstrap.servers=127.0.0.1:1\nlog.dirs={d}/a/b,{d}/c\n")
        uuid = run("random-uuid").strip()
        assert "you must specify one of the following: --standalone, " in run("format", "-t", uuid, "-c", f"{d}/p", code=1)
        assert run("storage", "format", "-t", uuid, "-c", f"{d}/p", "--standalone") == \
            f"Formatting dynamic metadata voter directory {d}/a/b with metadata.version 4.3-IV0.\n" \
            f"Formatting data directory {d}/c with metadata.version 4.3-IV0.\n"
        assert "is already formatted" in run("format", "-s", "-t", uuid, "-c", f"{d}/p", code=1)
        assert run("format", "-g", "-s", "-t", uuid, "-c", f"{d}/p") == "All of the log directories are already formatted.\n"
        out = run("storage", "info", "-c", f"{d}/p")
        assert out.startswith(f"Found log directories:\n  {d}/a/b\n  {d}/c\n\nFound metadata: {{cluster.id={uuid}, directory.id="), out
        assert "-N: not allowed with argument --standalone/-s" in run("format", "-s", "-N", "-c", f"{d}/p", code=2)
        assert "there is no release version" in run("format", "-r", "3.2", "-c", f"{d}/p", code=2)
        assert "metadata.version goes from 7 to 30" in run("format", "-s", "-f", "metadata.version=31", "-c", f"{d}/p", code=2)
        with open(f"{d}/q", "w") as f:
            f.write(open(f"{d}/p").read().replace(f"{d}/a/b,{d}/c", f"{d}/old"))
        assert run("format", "-s", "-r", "3.9-IV0", "-t", uuid, "-c", f"{d}/q") == \
            f"Formatting dynamic metadata voter directory {d}/old with metadata.version 3.9-IV0.\n"
        begun = subprocess.Popen([WEIR, "server", "--config", f"{d}/q"], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        assert any("ready for clients" in line for line in begun.stdout)
        begun.terminate()
        begun.communicate(timeout=20)
        assert '{"name":"metadata.version","featureLevel":21}' in run("metadata", "dump", f"{d}/old")
        assert run("storage", "version-mapping", "-r", "3.7").startswith("metadata.version=19 (3.7)\nkraft.version=0\n")


@test("features, metadata-quorum and cluster print the same lines as Kafka's tools")
def cluster(n):
    lines = n.ask("features describe").splitlines()
    assert any(re.fullmatch(r"Feature: metadata.version +SupportedMinVersion: 3.3-IV3 +SupportedMaxVersion: 4.3-IV0 +"
                            r"FinalizedVersionLevel: 4.3-IV0 +Epoch: \d+", s) for s in lines), lines
    out = n.ask("features upgrade", "--dry-run", "--feature", "metadata.version=99", code=1)
    assert out == "weir: 1 out of 1 operation(s) failed.\n", out
    assert re.match(r"ClusterId: {14}[\w-]{22}\nLeaderId: {15}1\n", n.ask("metadata-quorum describe", "--status"))
    assert n.json("metadata-quorum describe")["nodes"][0]["role"] == "leader"
    assert n.ask("cluster list-endpoints").splitlines()[1].split() == [
        "1", "127.0.0.1", n.at.split(":")[1], "null", "unfenced", "broker"]
    assert "broker 99 stays registered" in n.ask("cluster unregister", "--id", "99", code=1)


@test("settings explains the settings that match a word, and the manual pages are made from the help texts")
def help_texts(n):
    assert "  retention.ms" not in run("settings", "segment.ms") and "retention.ms" in run("settings", "retention.ms")
    assert "no setting has" in run("settings", "nobody", code=1)
    with tempfile.TemporaryDirectory() as d:
        pages = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "deploy", "help_pages.py")
        run(pages, WEIR, d, program=sys.executable)
        assert ".SS weir \\&status\n" in open(f"{d}/weir.1").read() and "min.insync.replicas" in open(f"{d}/weir.properties.5").read()


@test("WEIR_BOOTSTRAP_SERVERS is the default of --bootstrap-server, and a reader that ends early leads to a message")
def environment(n):
    where = {**os.environ, "WEIR_BOOTSTRAP_SERVERS": n.at}
    for words in (["cluster", "cluster-id"], ["topics", "--list"], ["get-offsets"]):
        assert subprocess.run([WEIR, *words], env=where, capture_output=True, timeout=20).returncode == 0, words
    read, write = os.pipe()
    os.close(read)
    done = subprocess.run([WEIR, "api-versions"], env=where, stdout=write, stderr=subprocess.PIPE, text=True, timeout=20)
    os.close(write)
    assert done.returncode == 1 and done.stderr == "weir: the output ends here: its reader has gone\n", done


def refused(at):
    """What a client without a login gets: no answer, within a second."""
    quick = tempfile.NamedTemporaryFile("w", suffix=".properties")
    with quick as f:
        f.write("default.api.timeout.ms=1000\n")
        f.flush()
        return run("topics", "--bootstrap-server", at, "--command-config", f.name, "--list", code=1)


@test("--secure lets in the user of client.properties and nobody else, on a new node and on one that has records")
def secure(_):
    with tempfile.TemporaryDirectory() as d:
        for data, before in ((f"{d}/new", False), (f"{d}/old", True)):
            if before:
                Node(data).stop()
            client = ["--command-config", f"{data}/client.properties"]
            for start in ("first", "second"):
                n = Node(data, "--secure")
                try:
                    assert os.stat(client[1]).st_mode & 0o777 == 0o600 == os.stat(f"{data}/authority.pem").st_mode & 0o777
                    n.ask("topics", "--create", "--topic", start, *client)
                    n.ask("produce", "--topic", start, *client, feed="a record\n")
                    assert n.ask("consume", "--topic", start, "--from-beginning", "--max-messages", "1", *client) == "a record\n"
                    assert refused(n.at)
                finally:
                    assert n.stop() == 0


def login_file(path, user, password, more):
    with open(path, "w") as f:
        f.write(f'{more}sasl.mechanism=SCRAM-SHA-512\nsasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule '
                f'required username="{user}" password="{password}";\n')
    return ["--command-config", path]


@test("under --secure only super users log in on the controller port, and a failed login names its user and address")
def secure_controller_port(_):
    with tempfile.TemporaryDirectory() as d, open(f"{d}/log", "w+") as log:
        broker, controller = (f"127.0.0.1:{p}" for p in free_ports(2))
        n = Node(f"{d}/data", "--secure", "--set", f"listeners=SASL_SSL://{broker},CONTROLLER://{controller}", log=log)
        try:
            admin = ["--command-config", f"{d}/data/client.properties"]
            with open(admin[1]) as f:
                bob = login_file(f"{d}/bob", "bob", "SECRET", f.read())
            n.ask("configs", "--alter", "--entity-type", "users", "--entity-name", "bob", "--add-config", "SCRAM-SHA-512=[password=SECRET]",
                  *admin)
            n.ask("cluster", "cluster-id", *bob)
            run("cluster", "cluster-id", "--bootstrap-controller", controller, *admin)
            assert "only nodes and super users" in run("cluster", "cluster-id", "--bootstrap-controller", controller, *bob, code=1)
        finally:
            assert n.stop() == 0
        log.seek(0)
        assert "127.0.0.1: listener CONTROLLER: user bob could not log in" in log.read()


@test("a controller describes the cluster only to a user who may alter it")
def controller_describes(_):
    with tempfile.TemporaryDirectory() as d:
        broker, controller = (f"127.0.0.1:{p}" for p in free_ports(2))
        n = Node(d, "--set", f"listeners=PLAINTEXT://{broker},CONTROLLER://{controller}", "--set", "allow.everyone.if.no.acl.found=true",
                 "--set", "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer")
        try:
            run("cluster", "cluster-id", "--bootstrap-controller", controller)
            n.ask("acls", "--add", "--allow-principal", "User:ANONYMOUS", "--cluster", "--operation", "ClusterAction",
                  "--operation", "Describe")
            assert "ALTER" in run("cluster", "cluster-id", "--bootstrap-controller", controller, code=1)
            n.ask("cluster", "cluster-id")
        finally:
            assert n.stop() == 0


@test("escape sequences in a name from the cluster aren't printed, but those in a record are")
def escapes(n):
    name = "g\x1b]0;title\x07\r\x9b"
    n.ask("topics", "--create", "--topic", "escapes")
    n.ask("produce", "--topic", "escapes", feed="\x1b[1m\n")
    assert n.ask("consume", "--topic", "escapes", "--group", name, "--from-beginning", "--max-messages", "1") == "\x1b[1m\n"
    for words in (["consumer-groups", "--list"], ["consumer-groups", "--describe", "--all-groups"], ["groups", "--list"]):
        assert r"\u001b]0;title\u0007\u000d\u009b" in n.ask(*words), words
    assert json.dumps(name) in json.dumps(n.json("consumer-groups", "--list"))
    n.ask("consumer-groups", "--delete", "--group", name)
    n.ask("topics", "--delete", "--topic", "escapes")


@test("consume ignores a broker's invalid topic names, and reports an error of its group without escape sequences")
def hostile(_):
    with HostileBroker([(b"x" * 600, [0]), (b"^(", [0]), (b"t", [0])]) as broker:
        consume = ["consume", "--bootstrap-server", broker.at, "--include", ".*"]
        assert run(*consume, "--timeout-ms", "1") == ""
        error = run(*consume, "--group", "g", code=1)
        assert r"no \u001b[2J" in error and "\x1b" not in error, error
        assert "no valid name" in run("produce", "--bootstrap-server", broker.at, "--topic", "x" * 600, feed="a\n", code=1)


@test("no command of `weir metadata` shows a password")
def metadata_hides_passwords(_):
    with tempfile.TemporaryDirectory() as d:
        n, log = Node(d), f"{d}/__cluster_metadata-0"
        try:
            n.ask("configs", "--alter", "--broker", "1", "--add-config", "listener.name.plaintext.ssl.key.password=SECRET")
        finally:
            assert n.stop() == 0
        for words in (["dump", log], ["dump", log, "--json"], ["at", log], ["at", log, "--json"], ["diff", log, "0", "1000"],
                      ["blame", log, "listener.name.plaintext.ssl.key.password"], ["shell", log, "cat", "/image/configs/BROKER:1/*"]):
            shown = run("metadata", *words)
            assert "SECRET" not in shown and "(hidden)" in shown, (words, shown)


@test("the first machine of a secure cluster creates the authority, and the others say that they need a copy")
def secure_cluster(_):
    with tempfile.TemporaryDirectory() as d:
        ports = free_ports(4)
        machines = ",".join(f"127.0.0.1:{p}" for p in ports[:2])
        nodes = []

        def start(i):
            return subprocess.Popen([WEIR, "server", "--secure", "--data", f"{d}/{i}", "--port", str(ports[1 + i]), "--cluster", machines,
                                     "--node-id", str(i), "--ready-line", "READY"], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        try:
            alone = start(2)
            assert "127.0.0.1 creates the file" in alone.communicate(timeout=20)[1] and alone.returncode == 75
            nodes.append(start(1))
            assert any("waits for" in line for line in nodes[0].stderr)
            os.makedirs(f"{d}/2", exist_ok=True)
            shutil.copy(f"{d}/1/authority.pem", f"{d}/2/authority.pem")
            nodes.append(start(2))
            for n in nodes:
                assert any(line == "READY\n" for line in n.stdout)
            for i in (1, 2):  # either file is good for either node
                run("topics", "--bootstrap-server", f"127.0.0.1:{ports[1 + i]}", "--command-config", f"{d}/{3 - i}/client.properties", "--create",
                    "--topic", f"t{i}", "--replication-factor", "2")
        finally:
            for n in nodes:
                n.send_signal(signal.SIGINT)
            for n in nodes:
                n.communicate(timeout=60)


def main():
    failed = 0
    with tempfile.TemporaryDirectory() as data:
        n = Node(data + "/d")
        for sentence, body in tests:
            try:
                body(n)
            except Exception as e:  # pylint: disable=broad-except
                failed += 1
                print(f"FAIL {sentence}: {e!r}")
        if n.stop() != 0:
            failed += 1
            print("FAIL Ctrl-C stops the node cleanly")
    print(f"{len(tests) + 1 - failed} passed, {failed} failed")
    return failed > 0


if __name__ == "__main__":
    sys.exit(main())
