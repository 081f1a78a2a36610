"""kafka-metadata-quorum.sh adds and removes controllers of weir as it does those of Kafka."""
import re

import pytest

from harness.cluster import Cluster
from harness.node import WEIR, weir
from harness.process import Process
from harness.wait import until
from interop.command_lines import SLOW_JVMS, KafkaTools, WeirScripts, directory_id, normalize, sort_list, transcript, wait_metadata_applied

pytestmark = pytest.mark.java


def start_with_one_voter(directory, program, settings):
    """Three nodes, of which node 1 is the only voter."""
    cluster = Cluster(directory, program=program, settings=["controller.quorum.voters", *settings])
    for node in cluster.nodes:
        node.settings.append("controller.quorum.bootstrap.servers=" + ",".join(node.voters.values()))
        node.format_flags = ["--standalone" if node.id == 1 else "--no-initial-controllers"]
    return cluster.start()


def wait_voters(tools, cluster, *ids):
    def voters():
        """None unless the tool shows each node with the id of its directory."""
        printed = tools("metadata-quorum describe --replication", cluster.bootstrap).stdout
        rows = re.findall(r"(?m)^(\d)\s+(\S{22})\s.*\s(Leader|Follower|Observer)\s*$", printed)
        if sorted(row[:2] for row in rows) == [(str(node.id), directory_id(node)) for node in cluster.nodes]:
            return {int(node_id) for node_id, _, role in rows if role != "Observer"}
        return None
    until(f"the voters are {ids}, and the other nodes are observers", lambda: voters() == set(ids), state=voters)


def add(node):
    return f"metadata-quorum --command-config {node.config} add-controller"


def remove(node_id, directory_of):
    return f"metadata-quorum remove-controller --controller-id {node_id} --controller-directory-id={directory_id(directory_of)}"


def test_quorum_grows_and_loses_its_leader(program, recording, kafka_tools, tmp_path):
    """Node 1 starts the quorum alone. Two controllers are added. Node 1 is removed while it leads, and stays removed after a restart."""
    tools, cases = KafkaTools(kafka_tools, tmp_path), {}
    cluster = start_with_one_voter(tmp_path, program, SLOW_JVMS)
    one, two, three = cluster.nodes

    def change(case, line, voters_then):
        wait_metadata_applied(*(node.bootstrap for node in cluster.nodes))
        printed = normalize(transcript(tools(line, cluster.bootstrap)), cluster.nodes)
        print(printed)  # shown if the voters don't change
        cases[case] = sort_list(printed, "set of voters ", r"ReplicaKey\(.*?\)")  # Kafka's order follows from the random directory ids
        wait_voters(tools, cluster, *voters_then)

    wait_voters(tools, cluster, 1)
    change("add 2", add(two), (1, 2))
    change("add 2 again", add(two), (1, 2))
    change("add 3", add(three), (1, 2, 3))
    change("remove 2 with the directory of 3", remove(2, three), (1, 2, 3))
    change("remove and unregister 2 with the directory of 3", remove(2, three) + " --unregister", (1, 2, 3))
    change("remove 1", remove(1, one), (2, 3))
    one.kill()
    cluster.start()
    wait_voters(tools, cluster, 2, 3)
    change("unregister 1", "cluster unregister-controller --id 1", (2, 3))
    recording.check(cases)


def test_removal_of_the_leader_waits_for_a_slow_voter(tmp_path):
    """When weir's command removes the quorum's leader, that node first hands over leadership. If a slow voter hasn't yet responded to the
    new leader, the new leader waits instead of refusing the removal."""
    tools, cluster = WeirScripts(tmp_path), start_with_one_voter(tmp_path, None, ["quorum.election.ms=20000"])
    one, two, three = cluster.nodes
    wait_voters(tools, cluster, 1)
    tools.output(add(two), one.bootstrap)
    tools.output(add(three), one.bootstrap)
    wait_voters(tools, cluster, 1, 2, 3)
    three.pause()
    wait_metadata_applied(one.bootstrap, two.bootstrap)  # node 2 has more of the log now, so it will be the next leader
    removal = Process(tmp_path / "removal", [WEIR, *remove(1, one).split(), "--bootstrap-server", two.bootstrap]).start()
    assert cluster.active_controller(other_than=one) is two
    wait_metadata_applied(two.bootstrap)  # the new leader has handled the requests that waited for it
    three.resume()
    assert removal.wait() == 0
    wait_voters(tools, cluster, 2, 3)


def test_the_leader_is_removed_through_the_controllers_listener(tmp_path):
    """With --bootstrap-controller, weir's command finds the active controller through any controller, and follows it to its successor."""
    tools, cluster = WeirScripts(tmp_path), start_with_one_voter(tmp_path, None, [])
    one, two, three = cluster.nodes

    def change(line):
        done = tools(line, three.controller_address, "--bootstrap-controller")
        assert done.returncode == 0, done.stderr
    wait_voters(tools, cluster, 1)
    wait_metadata_applied(*(node.bootstrap for node in cluster.nodes))
    change(add(two))
    change(add(three))
    wait_voters(tools, cluster, 1, 2, 3)
    change(remove(1, one))
    wait_voters(tools, cluster, 2, 3)


def test_a_removed_controller_is_unregistered(tmp_path):
    """After `remove-controller --unregister`, a controller that has stopped is no longer listed, and `weir metadata` says why."""
    tools, cluster = WeirScripts(tmp_path), start_with_one_voter(tmp_path, None, [])
    one, two, three = cluster.nodes

    def controllers():
        return re.findall(r"\(id: (\d)", tools("cluster api-versions", one.controller_address, "--bootstrap-controller").stdout)
    wait_voters(tools, cluster, 1)
    tools.output(add(two), one.bootstrap)
    tools.output(add(three), one.bootstrap)
    until("all controllers have registered", lambda: controllers() == ["1", "2", "3"], state=controllers)
    three.stop()
    assert tools.output(remove(3, three) + " --unregister", one.bootstrap).endswith("\nUnregistered KRaft controller 3\n")
    assert controllers() == ["1", "2"]
    assert "UNREGISTER_CONTROLLER_RECORD" in weir("metadata", "dump", one.data).stdout
