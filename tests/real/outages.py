"""Three machines that are set up as in the manual, their outages, and the records that they have acknowledged."""
import contextlib
import itertools
import json
import shutil

import pytest
from confluent_kafka import KafkaException
from confluent_kafka.admin import NewTopic

from harness import clients, wire
from harness.cluster import Cluster, responsive
from harness.replica_files import NotWhole, batches_in, compare_replicas, flip_bit, records_in
from harness.wait import LIMIT, until
from real.controllers import wait_for_voters
from real.single_records import fetch

SEGMENT_BYTES, VALUE_BYTES = 8192, 320
PER_SEGMENT = 20  # records, each in a batch of its own
NOT_YET = (OSError, KeyError, KafkaException, NotWhole)


def is_content(target, may_warn_of_loss, has_tiny_disks=False):
    """Returns true if `weir status` finds no problem. The warning that records may be lost stays for an hour, so it can be let pass. So can
    the true forecast that a steady producer fills a tiny disk within hours."""
    status = target.weir("status --json", code=None)
    if status.returncode != 1:
        return status.returncode == 0
    allowed = [" may be lost: "] if may_warn_of_loss else []
    if has_tiny_disks:
        allowed.append(" filling a disk: ")
    return all(found["level"] == "OK" or any(text in found["what"] for text in allowed) for found in json.loads(status.stdout)["findings"])


def soak(*values):
    return pytest.param(*values, marks=pytest.mark.soak)


def kill(*nodes):
    """All at the same moment, so that none of them notices the end of another."""
    for node in nodes:
        node.pause()
    for node in nodes:
        node.kill()


def stop(*nodes):
    for node in nodes:
        node.stop()


def cut_power(*nodes):
    """The mildest power cut: all written bytes have reached the disk, but the nodes can't know that."""
    kill(*nodes)
    for path in (path for node in nodes for path in node.dir.rglob("weir-boot-id")):
        path.write_text("0" * 32)


def start(*nodes):
    for node in nodes:
        node.start(wait=False)
    for node in nodes:
        node.wait_ready()


def put_back(copy, directory):
    shutil.rmtree(directory)
    shutil.move(copy, directory)


def folder(node, topic):
    """In whichever log directory it is."""
    return next(itertools.chain(node.dir.glob(f"data*/{topic}-0"), node.data.glob(f"disk*/{topic}-0")), node.data / f"{topic}-0")


def segments(node, topic):
    return sorted(folder(node, topic).glob("*.log"))


def flip(path, position):
    with path.open("r+b") as file:
        flip_bit(file, position)


def flip_in_batch(segment, index, byte):
    flip(segment, list(batches_in(segment, segment.read_bytes()))[index].at + byte)


def intact_batches(data):
    """Up to the first one that is damaged or incomplete."""
    batches = []
    with contextlib.suppress(NotWhole):
        batches.extend(batches_in("a response", data))
    return batches


class Site(Cluster):
    """Its nodes format an empty directory by themselves. In a setting, {dir} stands for the node's own directory.
    Each topic has one partition. acknowledged: topic -> offset -> (key, value)."""

    def __init__(self, directory, settings=(), **options):
        super().__init__(directory, **options)
        self.acknowledged, self._keys = {}, (b"key%05d" % n for n in itertools.count())
        for node in self.nodes:
            node.formatted = True
            node.settings = ["controller.quorum.voters", f"cluster.nodes={','.join(node.voters.values())}",
                             "balancer.mode=off",  # the tests choose the replicas and leaders
                             *(setting.format(dir=node.dir) for setting in settings)]

    def form(self):
        wait_for_voters(self.start(), self.nodes)
        return self

    def create(self, *topics, replicas=(1, 2, 3), config=None):
        admin, config = clients.admin(self), {"internal.segment.bytes": SEGMENT_BYTES, **(config or {})}
        for result in admin.create_topics([NewTopic(t, 1, replica_assignment=[list(replicas)], config=config) for t in topics]).values():
            result.result(LIMIT)
        self.acknowledged.update({topic: {} for topic in topics})

    def create_in_each_order(self):
        """Six topics, since an election may depend on the order of the replicas."""
        for replicas in itertools.permutations((1, 2, 3)):
            self.create("on-%d-%d-%d" % replicas, replicas=replicas)

    def write(self, count, *topics, value=b"x" * VALUE_BYTES):
        """Writes so many records with acks=all to each of the topics, or to all topics."""
        def has_written(topic, total):
            for node in responsive(self.nodes):
                with contextlib.suppress(OSError), wire.Connection(node.bootstrap) as connection:
                    while len(self.acknowledged[topic]) < total:
                        key = next(self._keys)
                        code, offset = wire.produce_error(connection.exchange(wire.produce(topic, wire.batch(wire.record(0, value, key)))))
                        if code != 0:
                            break
                        assert offset not in self.acknowledged[topic], f"{topic} has lost offset {offset}, and uses it again"
                        self.acknowledged[topic][offset] = key, value
            return len(self.acknowledged[topic]) == total

        for topic in topics or self.acknowledged:
            total = len(self.acknowledged[topic]) + count
            until(f"{topic} takes records", lambda: has_written(topic, total), state=self.status)

    def read(self, topic, offset=0):
        """Offset -> (key, value), up to the end or the first error. Only the leader returns records."""
        records = {}
        for node in responsive(self.nodes):
            end = offset
            while batches := intact_batches(fetch(node, topic, end)[1]):
                records.update({at: (key, value) for batch in batches for at, key, value in records_in(batch)})
                end = batches[-1].end
        return records

    def status(self):
        return self.weir("status", code=None).stdout

    def wait_for_status(self, text):
        return until(f"`weir status` says {text!r}", lambda: text in " ".join((said := self.status()).split()) and said,
                     state=self.status, longest_pause=0.5)

    def _partitions(self):
        """(topic, librdkafka's metadata of its partition), asked through each running node."""
        return [(topic, view[topic].partitions[0]) for view in map(clients.topics, responsive(self.nodes)) for topic in self.acknowledged]

    def wait_in_sync(self):
        def out_of_sync():
            running = {node.id for node in responsive(self.nodes)}
            return {topic: p.isrs for topic, p in self._partitions() if p.leader < 0 or set(p.isrs) != running & set(p.replicas)}
        until("the running nodes are the ISR", lambda: not out_of_sync(), ignore=NOT_YET, longest_pause=0.3,
              state=lambda: f"{out_of_sync()}\n{self.status()}")

    def elect_preferred_leaders(self):
        def led_by_others():
            self.weir("leader-election", "--election-type", "preferred", "--all-topic-partitions", code=None)
            return {topic for topic, p in self._partitions() if p.leader != p.replicas[0]}
        until("the preferred replicas lead", lambda: not led_by_others(), ignore=NOT_YET, state=led_by_others, longest_pause=0.3)

    def check_served(self):
        """A consumer gets each acknowledged record at its offset."""
        def missing():
            return {t: len(lost) for t, records in self.acknowledged.items() if (lost := records.items() - self.read(t).items())}
        until("all acknowledged records are served", lambda: not missing(), ignore=NOT_YET, state=missing, longest_pause=0.3)

    def check_healed(self, warns_of=None):
        """After a scrub, all replicas have all acknowledged records and can lead, all nodes vote, and `weir status` is content.
        `warns_of` is a part of the event about a decision that may have given up records. Without it there must be no such event,
        except after a power cut: whether an election then waits for all machines depends on how quickly they start."""
        self.wait_in_sync()
        self.write(1)
        self.weir("scrub")
        for topic, records in self.acknowledged.items():
            until(f"the replicas of {topic} are whole", lambda: self._compare_replicas(topic, max(records) + 1), ignore=NotWhole)
        self.elect_preferred_leaders()
        self.check_served()
        wait_for_voters(self, self.nodes)
        losses = self.weir("events --kind loss").stdout
        if warns_of:
            assert warns_of in " ".join(losses.split()) and " may be lost: " in " ".join(self.status().split())
        may_warn = warns_of or "power cut" in losses
        until("`weir status` is content", lambda: is_content(self, may_warn), state=self.status, longest_pause=0.5)

    def _compare_replicas(self, topic, end):
        return compare_replicas([folder(node, topic) for node in self.nodes], reached=end, compacted=True)  # the keys are unique
