"""Kafka's kafka-metadata-quorum.sh adds and removes controllers of weir as it does those of Kafka."""
import re

import pytest

from harness.cluster import Cluster
from harness.wait import until
from interop.command_lines import KafkaTools, directory_id, normalize, sort_list, transcript, wait_metadata_applied

pytestmark = pytest.mark.java


def test_quorum_grows_and_loses_its_leader(program, recording, kafka_tools, tmp_path):
    """Node 1 starts the quorum alone. Two controllers are added. Node 1 is removed while it leads, and stays removed after a restart."""
    tools, cases = KafkaTools(kafka_tools, tmp_path), {}
    cluster = Cluster(tmp_path, program=program, settings=[
        "controller.quorum.voters", "controller.quorum.fetch.timeout.ms=20000", "initial.broker.registration.timeout.ms=600000"])
    for node in cluster.nodes:
        node.settings.append("controller.quorum.bootstrap.servers=" + ",".join(node.voters.values()))
        node.format_flags = ["--standalone" if node.id == 1 else "--no-initial-controllers"]
    cluster.start()

    def voters():
        """None unless the tool shows each node with the id of its directory."""
        printed = tools("metadata-quorum describe --replication", cluster.bootstrap).stdout
        rows = re.findall(r"(?m)^(\d)\s+(\S{22})\s.*\s(Leader|Follower|Observer)\s*$", printed)
        if sorted(row[:2] for row in rows) == [(str(node.id), directory_id(node)) for node in cluster.nodes]:
            return {int(node_id) for node_id, _, role in rows if role != "Observer"}
        return None

    def wait_voters(*ids):
        until(f"the voters are {ids}, and the other nodes are observers", lambda: voters() == set(ids), state=voters)

    def change(case, words, voters_then):
        wait_metadata_applied(*(node.bootstrap for node in cluster.nodes))
        printed = normalize(transcript(tools(f"metadata-quorum {words}", cluster.bootstrap)), cluster.nodes)
        cases[case] = sort_list(printed, "set of voters ", r"ReplicaKey\(.*?\)")  # Kafka's order follows from the random directory ids
        wait_voters(*voters_then)

    def add(node_id):
        return f"--command-config {cluster.node(node_id).config} add-controller"

    def remove(node_id, directory_of):
        return f"remove-controller --controller-id {node_id} --controller-directory-id={directory_id(cluster.node(directory_of))}"

    wait_voters(1)
    change("add 2", add(2), (1, 2))
    change("add 2 again", add(2), (1, 2))
    change("add 3", add(3), (1, 2, 3))
    change("remove 2 with the directory of 3", remove(2, 3), (1, 2, 3))
    change("remove 1", remove(1, 1), (2, 3))
    cluster.node(1).kill()
    cluster.start()
    wait_voters(2, 3)
    recording.check(cases)
