"""Three voters in three processes form one quorum, and lose no acknowledged change."""
import pytest

from harness import wire
from harness.cluster import Cluster, describe_quorum
from harness.node import weir
from harness.wait import until
from real.controllers import (ELECTED, STEADY_LEADER, all_output, create_topics, current_quorum, others, request_topic, topic_names,
                              wait_for_topics, watch)


@pytest.fixture
def steady_cluster(tmp_path):
    cluster = Cluster(tmp_path, settings=[STEADY_LEADER]).start()
    yield cluster
    cluster.stop()


@pytest.mark.basic
def test_three_nodes_form_one_quorum(steady_cluster):
    """One node leads and replicates each change to the others. It reports the followers as caught up, even while no record is written."""
    leader = steady_cluster.active_controller()
    followers = others(steady_cluster.nodes, leader)
    with wire.Connection(leader.controller_address) as connection:
        assert request_topic(connection, "first") == 0
    wait_for_topics(steady_cluster.nodes, ["first"])
    steady_cluster.wait_voters_caught_up()
    before = describe_quorum(leader).voters

    def times_have_advanced():
        now = describe_quorum(leader).voters
        return all(now[f.id].last_fetch > before[f.id].last_fetch and now[f.id].last_caught_up > before[f.id].last_caught_up
                   for f in followers)
    until("the followers' times advance", times_have_advanced)
    until("the whole log has committed", lambda: (q := describe_quorum(leader)).high_watermark == q.voters[leader.id].end_offset)
    assert describe_quorum(leader).leader == leader.id
    assert not any(describe_quorum(follower) for follower in followers)


@pytest.mark.basic
@pytest.mark.tsan
def test_killed_leader_is_replaced(cluster):
    """Another voter detects the leader's death without a timeout, and takes over with all acknowledged changes. The killed node returns as
    a follower."""
    topics = set()
    for n in range(3):
        leader = cluster.wait_voters_caught_up()
        create_topics(leader, f"t{n}")
        topics.add(f"t{n}")
        leader.kill()
        wait_for_topics([cluster.active_controller()], topics)
        leader.start()
    cluster.wait_voters_caught_up()
    assert "its process has ended; this node stands for election" in all_output(cluster.nodes)


def test_one_voter_of_three_does_not_lead(cluster):
    """Two voters of three accept changes, but one alone doesn't. When the others are back, all acknowledged changes are there."""
    create_topics(cluster.nodes[0], "before")
    leader = cluster.wait_voters_caught_up()
    follower, survivor = others(cluster.nodes, leader)
    start = len(survivor.output())
    follower.kill()
    create_topics(leader, "with-two")
    leader.kill()
    for dead in (leader, follower):
        until(f"node {dead.id} is known to be dead", lambda: f"controller {dead.id} has stopped" in survivor.output()[start:])
    watch("one voter of three leads", 2, lambda: not describe_quorum(survivor))
    cluster.start()
    wait_for_topics([cluster.wait_voters_caught_up()], ["before", "with-two"])
    survivor.kill()  # the two that were dead are a majority, too
    create_topics(leader, "after")
    survivor.start()
    cluster.wait_voters_caught_up()


def test_paused_leader_is_replaced_after_the_timeout(steady_cluster):
    """A paused leader is replaced only after the election timeout. When it resumes, it follows the new leader and catches up."""
    old = steady_cluster.active_controller()
    create_topics(old, "before")
    old.pause()
    new = steady_cluster.active_controller()
    create_topics(new, "meanwhile")
    assert "its process has ended" not in new.output()
    old.resume()
    old.wait_for_output(f"node {new.id} leads the metadata")
    assert steady_cluster.wait_voters_caught_up() is new
    assert not describe_quorum(old)
    wait_for_topics([new, old], ["before", "meanwhile"])


def test_paused_follower_does_not_block_commits(steady_cluster):
    """Changes commit without a paused follower. When it resumes, it catches up and causes no election."""
    leader = steady_cluster.active_controller()
    epoch = describe_quorum(leader).epoch
    follower = others(steady_cluster.nodes, leader)[0]
    follower.pause()
    create_topics(leader, *(f"t{n}" for n in range(20)))
    quorum = describe_quorum(leader)
    assert quorum.voters[follower.id].end_offset < quorum.high_watermark
    follower.resume()
    assert steady_cluster.wait_voters_caught_up() is leader
    assert describe_quorum(leader).epoch == epoch


@pytest.mark.basic
@pytest.mark.tsan
def test_all_voters_restart_at_once(cluster):
    """After clean stops and after kills, the voters come back with the same metadata and a higher epoch."""
    topics = set()
    for n, end in enumerate([cluster.stop, cluster.kill, cluster.stop]):
        epoch = current_quorum(cluster).epoch
        create_topics(cluster.active_controller(), f"t{n}")
        topics.add(f"t{n}")
        end()
        cluster.start()
        assert current_quorum(cluster).epoch > epoch
        assert topic_names(cluster.wait_voters_caught_up()) >= topics


def test_last_voter_is_recovered(cluster):
    """If two of three voters are lost for good, `weir quorum recover` makes the third the only voter, after a confirmation. An old voter
    that comes back with its old disk changes nothing."""
    survivor, lost, _ = cluster.nodes
    create_topics(survivor, "before")
    cluster.wait_voters_caught_up()
    recover = ["quorum", "recover", "--config", survivor.config]
    assert "stop the node first" in weir(*recover, code=1).stderr
    cluster.kill()
    preview = weir(*recover).stdout
    assert "Nothing was written" in preview and "Lost: " in preview
    steps = weir(*recover, "--give-up-the-other-voters").stdout
    assert "is the only voter" in steps and "add-controller" in steps

    survivor.start()
    assert "before" in topic_names(survivor)
    survivor.wait_for_output("before-0: `weir quorum recover`")
    assert "before-0" in survivor.weir("events --kind loss", code=None).stdout
    create_topics(survivor, "after")
    quorum = describe_quorum(survivor)
    assert quorum.epoch > 1000 and list(quorum.voters) == [survivor.id]

    lost.start(wait=False).wait_for_output(f"connected to controller {survivor.id}")
    watch("the old voter causes an election", 3, lambda: describe_quorum(survivor).epoch == quorum.epoch and ELECTED not in lost.output())
    create_topics(survivor, "last")
    lost.kill()
    assert topic_names(survivor) >= {"before", "after", "last"}
    weir("metadata", "verify", survivor.data)
