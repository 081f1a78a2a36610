"""Applications search the texts of some errors for Kafka's words, for example to take the deletion of a missing topic as a success."""
from pathlib import Path

import pytest

from clients.toolchain import report
from harness import clients, kafka
from harness.node import WEIR
from harness.process import run
from harness.wait import until

pytestmark = pytest.mark.java

NO_TOPIC = "This server does not host this topic-partition."
# A call of ErrorTexts.java -> the words that its exception must have.
WORDS = {
    "create twice": "Topic 'small' already exists",
    "create with too many replicas": "Unable to replicate the partition",
    "create with an unknown setting": "Unknown topic config name: odd",
    "set an unknown setting": "Unknown topic config name: odd",
    "add no partition": "Topic already has",
    "describe a missing topic": NO_TOPIC,
    "grow a missing topic": NO_TOPIC,
    "delete a missing topic": NO_TOPIC,
    "delete a missing id": "This server does not host this topic ID.",
    "describe a missing group": "not found",
    "delete a missing group": "The group id does not exist",
    "list ACLs without an authorizer": "No Authorizer is configured",
    "produce too much": "larger than the max message size the server will accept",
    "denied topic": "Topic authorization failed.",
    "denied group": "Group authorization failed.",
    "denied cluster": "Cluster authorization failed.",
}
# A resource is open to all until it has an ACL, so the node can start.
AUTHORIZER = ["authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found=true"]


def test_errors_have_the_words_that_applications_match(program, tmp_path):
    """The test with a live Kafka shows that these are Kafka's words."""
    node, guarded = program.node(tmp_path / "open").start(), program.node(tmp_path / "guarded", AUTHORIZER).start()
    clients.create_topic(node, "small", config={"max.message.bytes": "1000"})
    run(WEIR, "acls", "-b", guarded.bootstrap, "--add", "--allow-principal=User:ANONYMOUS", "--operation=ClusterAction", "--operation=Describe",
        "--operation=Alter", "--cluster")
    run(WEIR, "acls", "-b", guarded.bootstrap, "--add", "--allow-principal=User:other", "--operation=All", "--topic=small", "--group=g")
    until("the node knows the ACLs", lambda: run(WEIR, "acls", "-b", guarded.bootstrap, "--list").stdout.count("User:other") == 2)
    texts = report(kafka.java_program(kafka.SERVER, Path(__file__).with_name("ErrorTexts.java")), node.bootstrap, guarded.bootstrap)
    assert {call: texts[call] for call, words in WORDS.items() if words not in texts[call][0]} == {}
    node.stop()
    guarded.stop()
