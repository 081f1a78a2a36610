"""The metadata disk of one of three fixed voters fails, is full, or is replaced by an empty one."""
import contextlib
import shutil

import pytest

from harness import wire
from harness.cluster import Cluster, describe_quorum
from harness.disks import Image, Tmpfs
from harness.wait import until
from real.controllers import (TOPIC_ALREADY_EXISTS, all_output, create_topics, others, request_topic, topic_names, wait_for_topics,
                              wait_for_voters, watch)


@pytest.mark.tsan
def test_voter_with_an_empty_disk_votes_again(cluster):
    """First a follower's disk is replaced, then the leader's. Each becomes a voter again by itself, and the leader logs each step. After
    that the quorum survives the loss of another voter."""
    create_topics(cluster.nodes[0], "first")
    wait_for_voters(cluster, cluster.nodes)
    for n, role in enumerate(["follower", "leader"], 1):
        leader = cluster.wait_voters_caught_up()
        victim = leader if role == "leader" else others(cluster.nodes, leader)[0]
        second, third = others(cluster.nodes, victim)
        victim.kill()
        victim.replace_disk()
        create_topics(third, f"without-{role}")
        victim.start()
        wait_for_voters(cluster, cluster.nodes)
        for step in ("has the new directory", "has caught up and votes"):
            until(f"the leader logs {step!r}", lambda: all_output(cluster.nodes).count(step) >= n)
        cluster.wait_voters_caught_up()
        second.kill()
        create_topics(victim, f"with-new-{role}")
        assert topic_names(victim) >= {"first", f"without-{role}", f"with-new-{role}"}
        second.start()
    cluster.wait_voters_caught_up()


def test_two_empty_disks_elect_no_leader(cluster, tmp_path):
    """If two of three disks are replaced, the remaining voter logs why there is no leader. Once one old disk is back, nothing is lost, and
    the other voter is replaced."""
    create_topics(cluster.nodes[0], "kept")
    wait_for_voters(cluster, cluster.nodes)
    survivor = cluster.wait_voters_caught_up()
    victims = others(cluster.nodes, survivor)
    for victim in victims:
        victim.kill()
    old_disk = shutil.copytree(victims[0].data, tmp_path / "old disk", symlinks=True)
    for victim in victims:
        victim.replace_disk()
        victim.start(wait=False)
    survivor.wait_for_output("2 of 3 voters have lost their directories")

    def leads(node):
        with contextlib.suppress(OSError):  # the node doesn't accept requests yet
            return describe_quorum(node)
    watch("a node leads", 5, lambda: not any(map(leads, cluster.nodes)))
    victims[0].kill()
    shutil.rmtree(victims[0].data)
    old_disk.rename(victims[0].data)
    cluster.start()
    wait_for_voters(cluster, cluster.nodes)
    wait_for_topics(cluster.nodes, ["kept"])


@pytest.mark.root
@pytest.mark.tsan
def test_voter_exits_if_its_disk_fails(tmp_path):
    """First the leader's metadata disk fails, then a follower's. The node exits and logs what to do, and the others continue. When the disk
    is back and the node is restarted, it votes again."""
    cluster = Cluster(tmp_path)
    with contextlib.ExitStack() as stack:
        disks = {node: stack.enter_context(Image(f"{tmp_path}/disk{node.id}", 64)) for node in cluster.nodes}
        for node, disk in disks.items():
            node.settings.append(f"metadata.log.dir={disk.path}/meta")
        cluster.start()
        victims, topics = [], set()
        for role in ("leader", "follower"):
            leader = cluster.wait_voters_caught_up()
            victim = leader if role == "leader" else others(cluster.nodes, leader, *victims)[0]
            victims.append(victim)
            other = others(cluster.nodes, victim)[0]
            disks[victim].die()
            with wire.Connection(other.bootstrap) as connection:
                error = request_topic(connection, f"while-{role}-fails")
            # The followers may commit what the leader couldn't store. The broker then repeats the request to the next leader.
            assert error == 0 or (role == "leader" and error == TOPIC_ALREADY_EXISTS)
            assert victim.wait() == 1
            advice, = [line for line in victim.output().splitlines() if "replace the disk, or set metadata.log.dir" in line]
            assert f"{disks[victim].path}/meta" in advice
            create_topics(other, f"without-{role}")
            topics |= {f"while-{role}-fails", f"without-{role}"}
            disks[victim].back()
            assert topic_names(victim.start()) >= topics
        cluster.wait_voters_caught_up()
        spared, = others(cluster.nodes, *victims)
        spared.kill()  # now the votes of the two others are needed
        create_topics(victims[0], "after")
        spared.start()
        cluster.wait_voters_caught_up()
        cluster.stop()


@pytest.mark.root
def test_voter_that_starts_on_a_full_disk_waits(tmp_path):
    """A voter has no space for its metadata, not even for its reserve. It waits while the others continue. When there is space, it serves
    clients and votes."""
    cluster, mount = Cluster(tmp_path), tmp_path / "small"
    victim, second, third = cluster.nodes
    victim.settings.append(f"metadata.log.dir={mount}/meta")
    with Tmpfs(mount, 8):
        cluster.start()
        create_topics(second, "before")
        cluster.wait_voters_caught_up()
        victim.kill()
        missed = [f"missed{n}" for n in range(60)]  # more than fits into the last block of its log
        create_topics(second, *missed)
        (mount / "meta" / "weir-reserve").unlink()
        with pytest.raises(OSError, match="No space left"):
            (mount / "filler").write_bytes(bytes(9 << 20))
        victim.start(wait=False).wait_for_output("changes wait until there is space")
        create_topics(second, "meanwhile")
        assert victim.alive() and not victim.is_ready()

        (mount / "filler").unlink()
        assert topic_names(victim.wait_ready()) >= {*missed, "meanwhile"}
        cluster.wait_voters_caught_up()
        second.kill()  # now the victim's vote is needed
        create_topics(third, "after")
        second.start()
        cluster.wait_voters_caught_up()
        cluster.stop()
