"""Runs the commands of docs/bucket.md."""
import json
import shlex

from harness import ROOT, clients, documents
from harness.node import weir
from harness.wait import until

GUIDE = (ROOT / "docs/bucket.md").read_text()


def test_the_commands_of_the_guide_work(start_cluster, bucket):
    """Only flags that name the node and its settings are added."""
    left = {heading: found for heading, lines in documents.sections(GUIDE).items() if (found := documents.prompted(lines))}

    def follow(heading, cluster, *more):
        node = cluster.node(1)
        flags = {"backup": ["--config", node.config], "bucket": ["--config", node.config, "-C", node.controller_address]}
        for _, command in left.pop(heading):
            words = shlex.split(command)[1:]
            weir(*words, *flags.get(words[0], ["-b", node.bootstrap]), *more)
        assert cluster.weir("consume", "--topic", "orders", "--from-beginning", "--max-messages", 1).stdout == "first\n"

    def wait_for_new_points():
        def count():
            return len(json.loads(weir("backup", "list", "--bucket", bucket.url, "--json").stdout)) if bucket.objects() else 0
        before = count()
        until("there are two more points", lambda: count() >= before + 2)

    old = start_cluster("backup.interval.ms=200", nodes=1)
    for topic in ("orders", "logs-web"):
        clients.create_topic(old, topic)
    old.weir("produce", "--topic", "orders", input="first\n")
    for heading in ("The first backup", "List and verify points", "Restore a topic"):
        wait_for_new_points()
        follow(heading, old)
    wait_for_new_points()
    old.stop()
    follow("Urgent topics, and several machines", start_cluster(nodes=1, bucket=None), "--bucket", bucket.url)
    new = start_cluster(nodes=1)
    for heading in ("Restore a cluster", "Tiered storage", "After a recovery of the metadata"):
        follow(heading, new)
    assert not left
