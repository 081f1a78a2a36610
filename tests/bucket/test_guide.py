"""Runs the commands of docs/bucket.md."""
import json
import os
import re
import shlex

from harness import BIN, ROOT, clients, documents
from harness.cleanup import at_end
from harness.node import weir
from harness.process import run
from harness.wait import until

GUIDE = (ROOT / "docs/bucket.md").read_text()
AT_THE_DESK = "Try the backup at your desk"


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
    assert list(left) == [AT_THE_DESK]


def test_a_lab_backs_up_into_a_directory(tmp_path):
    """Only --port 0 is added."""
    def shell(command):
        return run("bash", "-c", command, cwd=tmp_path, env={**os.environ, "PATH": f"{BIN}:{os.environ['PATH']}"}).stdout

    (_, make_directory), (_, start) = documents.prompted(documents.sections(GUIDE)[AT_THE_DESK])
    at_end(lambda: weir("lab", "stop", "--dir", tmp_path / "lab"))
    shell(make_directory)
    bootstrap = re.search(r"Clients connect to (\S+)", shell(f"{start} --port 0"))[1]
    until("there is a point", lambda: "complete" in weir("backup", "list", "-b", bootstrap, code=None).stdout)
