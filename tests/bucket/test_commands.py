"""How `weir backup` and `weir restore` choose a point, and how they treat the bucket's server."""
import json
import os
import re
import threading

import pytest

from bucket.buckets import WatchedBucket, await_point
from bucket.test_restore import ALONE, QUICK, burn_down, fill_tiered_topic, numbers, write
from harness import clients
from harness.node import weir
from harness.wait import LIMIT, until

PACKS = 18  # many, so that a restore has several under way


def listed(bucket):
    return json.loads(weir("backup", "list", "--json", *bucket.flags).stdout)


def stop_backup(cluster):
    cluster.weir("configs --alter --entity-type brokers --entity-default --add-config backup.interval.ms=0")


def restart_without_bucket(node):
    """Points are partial from then on."""
    node.stop()
    node.settings = [setting for setting in node.settings if not setting.startswith("bucket.")]
    node.start()


def is_pack_read(request):
    return request.method == "GET" and "/packs/" in request.path


@pytest.fixture
def server():
    return WatchedBucket()


@pytest.fixture
def many_packs(start_cluster, server):
    """A stopped cluster has left a topic with one record in each of PACKS packs."""
    old = start_cluster("backup.interval.ms=20", nodes=1, bucket=server)
    clients.create_topic(old, "t")
    producer = clients.producer(old, {"linger.ms": 0})
    for n in range(PACKS):
        producer.produce("t", str(n))
        assert producer.flush(LIMIT) == 0
        await_point(server, old)
    old.stop()
    return old


@pytest.mark.tsan
def test_no_download_waits_for_a_slow_one(start_cluster, server, many_packs):
    """The first pack comes only when all others have been asked for. The records still arrive in their order."""
    def hold_first_pack(request):
        if is_pack_read(request):
            asked.add(request.path)
            if len(asked) == len(packs):
                has_asked_for_all.set()
            if request.path.endswith(packs[0]) and not has_asked_for_all.wait(LIMIT):
                return 403, "AccessDenied"

    packs = sorted((name for name in server.contents if "/packs/" in name), key=list(server.contents).index)
    new = start_cluster(nodes=1, bucket=None)
    server.before = hold_first_pack
    assert len(packs) >= PACKS
    for command in (["backup", "verify"], ["restore", "--yes", "--topic", "t", "-b", new.bootstrap]):
        asked, has_asked_for_all = set(), threading.Event()
        weir(*command, *server.flags)
    assert numbers(new, "t") == list(range(PACKS))


@pytest.mark.tsan
def test_a_command_waits_for_an_overloaded_server(server, many_packs):
    """It says so. A wrong key ends it at once, although other requests are waiting."""
    def slow_down(request):
        if is_pack_read(request) and sum(r.path == request.path for r in server.requests) <= 6:
            return 503, "SlowDown"

    server.before, server.requests = slow_down, []
    assert "waiting for the bucket" in weir("backup", "verify", *server.flags, "--set=bucket.timeout.ms=1000").stderr
    last = [name for name in server.contents if "/packs/" in name][-1]
    server.before = lambda request: is_pack_read(request) and ((403, "InvalidAccessKeyId") if last in request.path else (503, "SlowDown"))
    assert "check bucket.access.key" in weir("backup", "verify", *server.flags, code=1).stderr


def test_backup_asks_the_cluster_for_a_bucket_that_nothing_else_names(start_cluster, bucket):
    """With --bucket, the cluster of the environment may be down."""
    cluster = start_cluster(*QUICK, nodes=1)
    clients.create_topic(cluster, "t")
    await_point(bucket, cluster)
    env = {**os.environ, "WEIR_BOOTSTRAP_SERVERS": cluster.bootstrap}
    assert "complete" in weir("backup", "list", env=env).stdout
    assert "is intact. Partitions, with those of internal topics: " in cluster.weir("backup verify").stdout
    assert "the cluster has no bucket.url" in start_cluster(nodes=1, bucket=None).weir("backup list", code=1).stderr
    cluster.stop()
    assert "complete" in weir("backup", "list", "--bucket", bucket.url, env=env).stdout


def test_verify_notes_each_kind_of_loss_in_the_bucket(server, many_packs):
    """--quick reads no pack that exists, so it finds only the missing one."""
    def verify(*words, code=1):
        server.requests.clear()
        return weir("backup", "verify", *words, *server.flags, code=code)

    first, second, *_ = (name for name in server.contents if "/packs/" in name)
    intact = server.contents[first]
    server.contents[first] = intact[:-1] + bytes([intact[-1] ^ 1])
    assert "has all its objects" in verify("--quick", code=0).stdout and not any(map(is_pack_read, server.requests))
    assert "wasn't told" in verify("--dry-run").stderr and not any(name.endswith("sweep/verified") for name in server.contents)
    assert "noted in the bucket" in verify().stderr
    server.contents[first] = intact
    del server.contents[second]
    for done in (verify(), verify("--quick")):
        assert "t-0 lacks offsets 1 to 1" in done.stdout and "noted in the bucket" in done.stderr


def test_a_deleted_topic_is_found_with_a_few_requests(start_cluster, server):
    """So is the absence of a mistyped one. Without the receipts' contents, the answers are the same."""
    def plan(topic, code=0):
        server.requests.clear()
        return cluster.weir("restore --dry-run", "--topic", topic, *server.flags, code=code)

    def points_read():
        return {request.path for request in server.requests if "/points/" in request.path or "/receipts/" in request.path}

    cluster = start_cluster("backup.interval.ms=20", nodes=1, bucket=server)
    clients.create_topic(cluster, "gone")
    await_point(server, cluster)
    cluster.weir("topics --delete --topic gone")
    for _ in range(10):
        await_point(server, cluster)
    stop_backup(cluster)
    last = max(point["point"] for point in listed(server) if point["topics"] == 1)
    assert f"Point {last} of" in plan("gone").stdout and len(points_read()) < 10
    assert "no restore point" in plan("mistyped", code=1).stderr and len(points_read()) < 10
    server.contents.update({name: b"" for name in server.objects() if "/receipts/" in name})
    assert f"Point {last} of" in plan("gone").stdout
    assert "no restore point" in plan("mistyped", code=1).stderr


def test_a_second_topic_is_refused():
    assert "takes one topic" in weir("restore", "--topic", "a", "--topic", "b", code=2).stderr


def test_the_operator_chooses_among_lineages(start_cluster, server):
    """The cluster begins again on empty disks, with the same id."""
    cluster = start_cluster(*QUICK, *ALONE, nodes=1, bucket=server)
    clients.create_topic(cluster, "t")
    write(cluster, "t", range(3))
    await_point(server, cluster)
    cluster.kill()
    cluster.node(1).replace_disk()
    last = listed(server)[-1]
    assert (last["topics"], last["state"], last["lineage"]) == (1, "complete", 0) and last["bytes"] > 0
    cluster.start()
    lineage = until("a new lineage begins", lambda: listed(server)[-1]["lineage"])
    assert re.search(rf"--point {last['point']} .*topics: 1.*\n.*lineage {lineage}, .*topics: 0", cluster.weir("restore --yes", *server.flags, code=1).stderr)
    assert f"is of lineage {lineage}" in weir("backup", "verify", *server.flags).stdout
    cluster.weir("restore --yes", "--point", last["point"], *server.flags)
    assert numbers(cluster, "t") == [0, 1, 2]

    assert "is the newest one" in weir("backup", "delete", "--yes", "--lineage", lineage, *server.flags, code=1).stderr
    newer = [point["point"] for point in listed(server) if point["lineage"]]
    weir("backup", "delete", "--yes", "--lineage", 0, *server.flags)
    assert [point["point"] for point in listed(server)][:len(newer)] == newer


def test_a_complete_point_is_preferred(start_cluster, server):
    """A broker has no bucket, so points are partial. A topic that only they have is restored only on request."""
    cluster = start_cluster(*QUICK, bucket=server)
    clients.create_topic(cluster, "old", assignment=[[3]])
    await_point(server, cluster)
    restart_without_bucket(cluster.node(3))
    until("points are partial", lambda: listed(server)[-1]["state"] == "partial")
    clients.create_topic(cluster.node(1), "young", assignment=[[1]])
    until("a point has the new topic", lambda: listed(server)[-1]["topics"] == 2)
    complete = max(point["point"] for point in listed(server) if point["state"] != "partial")
    assert f"A restore takes point {complete}." in weir("backup", "verify", *server.flags).stdout
    restore = ["restore", "--dry-run", "--as", "copy", "-b", cluster.node(1).bootstrap, *server.flags, "--topic"]
    assert f"Point {complete} of" in weir(*restore, "old").stdout
    assert re.search(r"young is only in partial restore points.*\n  --point \d+ ", weir(*restore, "young", code=1).stderr)


def test_the_commands_find_their_folder_through_any_brokers(start_cluster, bucket):
    """The bucket has two clusters, and the first broker has no bucket.url. The next broker writes the points."""
    other, cluster = start_cluster(*QUICK, *ALONE, nodes=1), start_cluster(*QUICK)
    await_point(bucket, other)
    restart_without_bucket(cluster.node(1))
    await_point(bucket, cluster)
    assert json.loads(cluster.weir("backup verify --json").stdout)["intact"]
    assert json.loads(cluster.weir("backup verify --json", "--bucket", bucket.url).stdout)["intact"]
    assert cluster.id in json.loads(cluster.weir("bucket status --json").stdout)["folder"]
    cluster.weir("bucket hold")
    assert f"{cluster.id}/sweep/hold" in bucket.objects()


def test_partial_points_are_offered_where_they_help(start_cluster, server):
    """The last complete point has lost the records of one topic. Another topic is deleted since. In the end the cluster begins anew."""
    def plan(*words, code):
        done = weir("restore", "--dry-run", "-b", cluster.node(1).bootstrap, *server.flags, *words, code=code)
        return done.stdout + done.stderr

    cluster = start_cluster(*QUICK, bucket=server)
    for topic, broker in (("down", 3), ("gone", 1), ("lost", 1)):
        clients.create_topic(cluster, topic, assignment=[[broker]])
    write(cluster, "lost", [0])
    await_point(server, cluster)
    restart_without_bucket(cluster.node(3))
    until("points are partial", lambda: listed(server)[-1]["state"] == "partial")
    weir("topics", "--delete", "--topic", "gone", "-b", cluster.node(1).bootstrap)
    until("a point lacks the deleted topic", lambda: listed(server)[-1]["topics"] == 2)
    for name in [name for name in server.objects() if "/packs/" in name]:
        del server.contents[name]
    assert "are partial" not in plan("--topic", "gone", "--as", "copy", code=0)
    assert re.search(r"lost-0 needs .*\n.* are partial: ", plan("--topic", "lost", "--as", "copy", code=1))

    cluster.kill()
    for node in cluster.nodes:
        node.replace_disk()
    last = listed(server)[-1]["point"]
    cluster.node(3).settings += [setting for setting in cluster.node(1).settings if setting.startswith("bucket.")]
    cluster.start()
    until("a new lineage begins", lambda: listed(server)[-1]["lineage"])
    assert re.search(rf"lineage 0, .*\n  --point {last} +lineage 0, .*, partial\n", plan(code=1))


def test_tiered_records_go_to_the_server_of_the_new_cluster(start_cluster, server):
    """The old server is only read. Its temporary key doesn't reach the new server, and copies that the cluster wouldn't see aren't made."""
    def restore(*words, code):
        env = os.environ | {"AWS_ACCESS_KEY_ID": "old", "AWS_SECRET_ACCESS_KEY": "s", "AWS_SESSION_TOKEN": "token"}
        return new.weir("restore --yes", *server.flags[:2], *words, code=code, env=env).stderr

    old = start_cluster(*QUICK, *ALONE, nodes=1, bucket=server)
    fill_tiered_topic(old, 1)
    expected = numbers(old, "tiered")
    await_point(server, old)
    burn_down(old)
    server.requests.clear()
    second, third = WatchedBucket(key="second"), WatchedBucket()
    new = start_cluster(*QUICK, *ALONE, nodes=1, bucket=second)
    key = ["--target-set=bucket.access.key=second", "--target-set=bucket.secret.key=secret"]
    assert "on another server" in restore(code=1)
    assert "can't see" in restore(*key, f"--target-set=bucket.endpoint={third.endpoint}", code=1) and not third.objects()
    restore(*key, code=0)
    assert numbers(new, "tiered") == expected
    assert {request.method for request in server.requests} == {"GET"}
    assert not any("x-amz-security-token" in request.headers for request in second.requests + third.requests)


def test_a_server_that_cannot_copy_gets_the_bytes(start_cluster, server):
    old, new = (start_cluster(*QUICK, *ALONE, nodes=1, bucket=server) for _ in range(2))
    fill_tiered_topic(old, 1)
    await_point(server, old)
    new.weir("restore --yes", "--cluster-id", old.id, *server.flags)
    assert any("x-amz-copy-source" in request.headers for request in server.requests)
    assert numbers(new, "tiered") == numbers(old, "tiered")
