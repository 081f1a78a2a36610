"""All controllers have lost the metadata, and it is restored from an old backup, as the manual says."""
import shutil
import struct

from harness import clients
from harness.node import weir
from harness.wait import LIMIT, until
from real.controllers import METADATA_LOG, all_output
from real.single_records import fetch, read_values

PARTITIONS = 120  # their records take more than one batch of the metadata log


def write(cluster, value):
    """Writes one record to the last partition, with a new idempotent producer."""
    producer, errors = clients.producer(cluster, {"enable.idempotence": True}), []
    producer.produce("t", value, partition=PARTITIONS - 1, on_delivery=lambda error, _: errors.append(error))
    assert producer.flush(LIMIT) == 0 and errors == [None]


def leader_epoch_at(cluster, offset):
    code, batches = fetch(clients.leader_of(cluster, "t", PARTITIONS - 1), "t", offset, PARTITIONS - 1)
    assert code == 0
    return struct.unpack_from(">i", batches, 12)[0]


def restore(cluster, backup):
    cluster.kill()
    for node in cluster.nodes:
        shutil.rmtree(node.data / METADATA_LOG)
    first = cluster.nodes[0]
    shutil.copytree(backup, first.data / METADATA_LOG)
    weir("quorum", "recover", "--config", first.config, "--give-up-the-other-voters")
    cluster.start()


def test_partitions_continue_after_an_old_backup(cluster, tmp_path):
    """The logs have leader epochs and producer ids that the backup doesn't know. After the restore, followers copy new records, no batch
    counts as damaged, and a new producer isn't mistaken for an old one."""
    clients.create_topic(cluster, "t", partitions=PARTITIONS, replicas=3)
    cluster.wait_voters_caught_up()
    backup = shutil.copytree(cluster.nodes[0].data / METADATA_LOG, tmp_path / "backup", ignore=shutil.ignore_patterns("weir-log-end"))
    values = [b"%d" % n for n in range(6)]
    for value in values:
        clients.leader_of(cluster, "t", PARTITIONS - 1).stop()
        cluster.start()
        clients.wait_in_sync(cluster, "t")
        write(cluster, value)

    restore(cluster, backup)
    clients.wait_in_sync(cluster, "t")
    write(cluster, b"after")
    assert read_values(cluster, "t", PARTITIONS - 1) == [*values, b"after"]
    assert leader_epoch_at(cluster, len(values)) > leader_epoch_at(cluster, len(values) - 1)
    assert "damaged" not in all_output(cluster.nodes)


def test_status_shows_what_a_restore_has_left_to_do(cluster, tmp_path):
    """The other voters must be added again, and a newer topic is on a disk. That stays a warning when its name is used again."""
    def status():
        return {found["what"]: found["level"] for found in cluster.json("status", code=None)["findings"]}

    def wait_for(level, text):
        until(f"`weir status` says {text!r}", lambda: any(text in what and has == level for what, has in status().items()), state=status)

    cluster.wait_voters_caught_up()
    backup = shutil.copytree(cluster.nodes[0].data / METADATA_LOG, tmp_path / "backup", ignore=shutil.ignore_patterns("weir-log-end"))
    clients.create_topic(cluster, "newer", assignment=[[2]])
    cluster.weir("produce", "--topic", "newer", input="x\n")
    restore(cluster, backup)
    wait_for("WARNING", "the quorum has only 1 of 3 voters")
    wait_for("WARNING", "the metadata doesn't know: 1 on broker 2")
    clients.create_topic(cluster, "newer", assignment=[[2]])
    cluster.weir("produce", "--topic", "newer", input="x\n")
    assert list(cluster.node(2).data.glob("newer-0.*-stray"))
    cluster.node(2).stop()
    cluster.start()
    wait_for("WARNING", "the metadata doesn't know: 1 on broker 2")
