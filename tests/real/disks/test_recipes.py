"""Each test causes a fault, and then follows the recipe of the manual or of the troubleshooting page."""
import json
import shutil

import pytest

from harness.node import COMBINED
from harness.replica_files import read_replica
from harness.wait import until
from real.controllers import METADATA_LOG, others, wait_for_voters
from real.outages import PER_SEGMENT, Site, cut_power, flip, flip_in_batch, folder, kill, put_back, segments, soak, start, stop
from real.recipes import SECTIONS, follow, type_line

WAITS = "broker 2 had all its records"


def site_with_orders(directory, settings=()):
    site = Site(directory, settings).form()
    site.create("orders", replicas=(3, 2, 1))
    site.write(PER_SEGMENT + 10)
    for node in site.nodes:
        (node.data / "authority.pem").touch()  # the recipes are for a secure cluster, and copy it
    return site


@pytest.fixture
def site(tmp_path):
    return site_with_orders(tmp_path)


def empty(directory):
    shutil.rmtree(directory)
    directory.mkdir()


def let_fall_behind(site, node):
    node.stop()
    site.wait_in_sync()
    site.write(10)


def move_active_controller(site, candidates):
    while (leader := site.wait_voters_caught_up()) not in candidates:
        leader.stop()
        site.active_controller()
        site.start().wait_in_sync()


# ---- outages ----

@pytest.mark.soak
def test_the_whole_cluster_starts_again(site):
    cut_power(*site.nodes)
    follow(site, "The whole cluster has crashed")
    site.check_healed()


@pytest.mark.parametrize("recipe, settings", [("Give up a broker", ["log.durable=true"]), soak("Give up a broker", []),
                                              soak("Force an election", [])], ids=str)
def test_a_partition_that_waits_goes_on_with_the_best_log(tmp_path, recipe, settings):
    """Brokers 1 and 2 were in sync, and 2 never returns. Broker 3 is the preferred leader, but lacks records."""
    site = site_with_orders(tmp_path, settings)
    a, b, c = site.nodes
    let_fall_behind(site, c)
    cut_power(a, b)
    start(a, c)
    site.wait_for_status(WAITS)
    assert WAITS in follow(site, "A partition waits for a replica")
    follow(site, recipe)
    site.check_served()
    site.write(1)


def test_records_that_a_forced_election_has_dropped_are_produced_again(site):
    """Broker 1 has lost its replica, and the operator doesn't wait for broker 2, which has the only copy of ten records."""
    a, b, c = site.nodes
    before = dict(site.acknowledged["orders"])
    let_fall_behind(site, c)
    everything = list(site.acknowledged["orders"].values())
    kill(a)
    stop(b)  # which saves its high watermark
    shutil.rmtree(folder(a, "orders"))
    start(a, c)
    site.wait_for_status(WAITS)
    follow(site, "Force an election")
    site.acknowledged["orders"] = before
    site.check_served()
    site.start().wait_in_sync()
    assert "CRITICAL" in site.wait_for_status("no longer have (orders-0 on broker")
    follow(site, "Records were set aside")
    assert list(site.read("orders").values()) == everything
    site.check_healed(warns_of="unclean election")


# ---- machines and disks ----

@pytest.mark.soak
def test_two_machines_go_on_after_a_power_cut_and_the_third_is_replaced(site):
    cut_power(*site.nodes)
    empty(site.node(3).data)
    start(site.node(1), site.node(2))
    site.write(1)
    follow(site, "Replace a machine")
    site.check_healed(warns_of="after a power cut")


@pytest.mark.soak
def test_a_second_disk_is_replaced(tmp_path):
    site = site_with_orders(tmp_path, ["log.dirs={dir}/data,{dir}/data/disk2"])
    site.create_in_each_order()
    site.write(10)
    cut_power(*site.nodes)
    disk = site.node(3).data / "disk2"
    assert list(disk.glob("*-0"))
    empty(disk)
    start(site.node(1), site.node(2))
    follow(site, "Replace one of several disks")
    site.start().check_healed()


@pytest.mark.parametrize("variant", ["follower", soak("active controller"), soak("killed"), soak("new machines run early")])
def test_one_machine_keeps_all_records_when_two_are_lost(site, variant):
    survivor, *lost = site.nodes
    site.create_in_each_order()
    site.write(10)
    move_active_controller(site, [survivor] if variant == "active controller" else lost)
    kill(*lost)
    for node in lost:
        empty(node.data)
        if variant == "new machines run early":
            node.start(wait=False).wait_for_output("metadata: loaded the log")
    if variant == "killed":
        survivor.kill()
    follow(site, "Replace two machines")
    site.check_healed(warns_of="weir quorum recover")


def test_a_machine_from_a_snapshot_catches_up(site):
    """The active controller stays the same, and knows that the machine once had more."""
    node = site.node(3)
    move_active_controller(site, others(site.nodes, node))
    node.pause()
    snapshot = shutil.copytree(node.data, node.dir / "snapshot")
    node.resume()
    site.create("later", replicas=(3, 2, 1))
    site.write(PER_SEGMENT)
    site.wait_voters_caught_up()
    node.stop()
    put_back(snapshot, node.data)
    follow(site, "Restore a machine from a snapshot")
    site.check_healed()


@pytest.mark.soak
@pytest.mark.parametrize("end", [stop, cut_power])
def test_the_cluster_goes_back_to_snapshots_of_one_instant(site, end):
    end(*site.nodes)
    snapshots, orders = [shutil.copytree(node.data, node.dir / "snapshot") for node in site.nodes], dict(site.acknowledged["orders"])
    site.start().create("later")
    site.write(PER_SEGMENT)
    stop(*site.nodes)
    for node, snapshot in zip(site.nodes, snapshots):
        put_back(snapshot, node.data)
    site.acknowledged = {"orders": orders}
    site.start().check_healed()


@pytest.mark.soak
def test_three_voters_become_five_and_outlive_two(tmp_path):
    site = Site(tmp_path, roles=(COMBINED,) * 5)
    five, site.nodes = site.nodes, site.nodes[:3]
    for node in site.nodes:
        node.settings.append(f"cluster.nodes={','.join(other.controller_address for other in site.nodes)}")
    site.form().create("orders")
    site.write(10)
    site.nodes = five
    site.form()
    for node in five[:3]:
        node.settings.pop()
        node.stop()
        site.write(10)
        site.start().wait_in_sync()
    kill(five[0], five[3])
    site.write(10)
    site.check_served()


@pytest.mark.parametrize("becomes_voter", [True, soak(False)])
def test_a_node_that_has_started_without_its_disk_votes_again(site, becomes_voter):
    """It also does if its run on the empty mount point has ended between removing the old voter and adding the new one."""
    node = site.node(3)
    node.stop()
    node.data.rename(node.dir / "unmounted")
    node.start(wait=False)
    if becomes_voter:
        node.wait_ready()
        wait_for_voters(site, site.nodes)
    else:
        node.wait_for_output("asks to remove its old directory")
        until("the old voter is removed", lambda: any("there are 2 voters" in other.output() for other in site.nodes))
        node.kill()
    site.write(10)
    follow(site, "A node has started without its disk")
    site.check_healed()
    site.node(1).kill()
    site.create("needs-its-vote", replicas=(2, 3))


# ---- the metadata ----

@pytest.mark.soak
@pytest.mark.parametrize("file", [f"{METADATA_LOG}/{0:020}.log", f"{METADATA_LOG}/weir-quorum-state", "meta.properties"])
def test_a_node_with_damaged_metadata_says_what_to_do(site, file):
    node = site.node(1)
    node.stop()
    if file == "meta.properties":
        (node.data / file).unlink()
    else:
        flip(node.data / file, 70)
    assert node.start(wait=False).wait() > 0
    assert "set metadata.log.dir to a new directory" in node.output()
    follow(site, "Copy the metadata from the other controllers")
    site.check_healed()


@pytest.mark.soak
@pytest.mark.parametrize("in_sync_at_backup", [True, False])
def test_a_restore_of_the_metadata_elects_no_replica_that_has_fallen_behind(site, in_sync_at_backup):
    """In the backup, the replica on a.example is in sync, and the one on c.example perhaps not."""
    site.create_in_each_order()
    site.write(10)
    if not in_sync_at_backup:
        let_fall_behind(site, site.node(3))
    site.wait_voters_caught_up()
    follow(site, "Back up the metadata")
    site.start().wait_in_sync()
    let_fall_behind(site, site.node(1))
    kill(site.node(2), site.node(3))
    for node in site.nodes:
        shutil.rmtree(node.data / METADATA_LOG)
    follow(site, "Restore the metadata")
    site.check_healed(warns_of="weir quorum recover")


@pytest.mark.soak
def test_a_restore_of_the_metadata_waits_for_late_brokers(site):
    """The stale a.example is ready before the others start, and its former timeout has passed."""
    site.wait_voters_caught_up()
    follow(site, "Back up the metadata")
    let_fall_behind(site, site.node(1))
    kill(site.node(2), site.node(3))
    for node in site.nodes:
        shutil.rmtree(node.data / METADATA_LOG)
        node.config.write_text(node.config.read_text() + "\nleader.election.timeout.ms=0\n")
    for where, command in SECTIONS["Restore the metadata"]:
        if "systemctl start" in command:
            type_line(site, "a.example", "sudo systemctl start weir")
            until("a.example is ready", site.node(1).is_ready)
            site.wait_for_status("broker 1 has offsets")
        type_line(site, where, command)
    site.check_healed(warns_of="weir quorum recover")


@pytest.mark.soak
def test_a_partition_that_has_moved_since_the_backup_is_copied_back(site):
    former, present = site.node(1), site.node(2)
    site.create("moved", replicas=[former.id], config={"min.insync.replicas": 1})
    site.write(10)
    site.wait_voters_caught_up()
    follow(site, "Back up the metadata")
    plan = site.dir / "plan.json"
    plan.write_text(json.dumps({"version": 1, "partitions": [{"topic": "moved", "partition": 0, "replicas": [present.id]}]}))
    site.weir("reassign-partitions", "--execute", "--reassignment-json-file", plan)
    until("the former replica is deleted", lambda: not folder(former, "moved").exists())
    site.write(PER_SEGMENT)
    site.stop()
    for node in site.nodes:
        shutil.rmtree(node.data / METADATA_LOG)
    shutil.copytree(folder(present, "moved"), folder(former, "moved"))
    follow(site, "Restore the metadata")
    site.write(1)
    site.check_served()


# ---- damaged records ----

@pytest.mark.soak
def test_a_scrub_repairs_replicas_that_are_all_damaged_in_different_places(site):
    for node in site.nodes:
        flip_in_batch(segments(node, "orders")[0], 5 * node.id, 100)
    follow(site, "The log reports damaged records")
    for node in site.nodes:
        assert len(read_replica(folder(node, "orders"))) == len(site.acknowledged["orders"])
    site.check_healed()


def damage_offset_14_everywhere(site):
    for node in site.nodes:
        flip_in_batch(segments(node, "orders")[0], 14, 100)
    site.weir("scrub", "--timeout", 1, code=1)
    site.wait_for_status("--skip 14-14")


@pytest.mark.soak
def test_records_that_no_replica_has_come_back_with_a_backup_of_their_segment(site):
    segment = segments(site.node(1), "orders")[0]
    backup = segment.read_bytes()
    damage_offset_14_everywhere(site)
    site.node(1).stop()
    segment.write_bytes(backup)
    site.start().weir("scrub", code=None)
    site.check_healed()


@pytest.mark.soak
def test_only_the_records_that_no_replica_has_are_given_up(site):
    damage_offset_14_everywhere(site)
    follow(site, "Consumers stop at an offset")
    del site.acknowledged["orders"][14]
    site.check_healed(warns_of="skipped the damage")
