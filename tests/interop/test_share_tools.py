"""`weir share-groups` and `weir share-consume` print what Kafka's tools print on the same node: one of weir, or in `make soak` of Kafka."""
import pytest

from harness import clients
from harness.cluster import Cluster
from harness.kafka import SINGLE_NODE
from harness.node import COMBINED
from harness.wait import until
from interop.command_lines import KafkaTools, WeirScripts, compare_outputs, lines_of
from tools.queues import QUICK, described, rewind, wait_for_lag
from tools.support import in_background

pytestmark = pytest.mark.java

BUSY = "a-group-with-two-members"
# {own} is a separate group for each of the two tools.
CONSUME = """
share-groups --reset-offsets --group {own} --topic jobs --to-earliest --execute
console-share-consumer --topic jobs --group {own} --max-messages 3 --release --formatter-property print.delivery=true
console-share-consumer --topic jobs --group {own} --max-messages 3 --reject
share-groups --reset-offsets --group {own} --topic jobs --to-offset 1 --execute
console-share-consumer --topic jobs --group {own} --max-messages 2 --formatter-config format.properties
console-share-consumer --topic jobs --group {own} --timeout-ms 300
share-groups --describe --group {own}
"""
ADMINISTER = f"""
share-groups --reset-offsets --group g --topic jobs --to-latest --dry-run
share-groups --reset-offsets --group g --topic jobs:0 --to-offset 2 --execute
share-groups --reset-offsets --group g --topic jobs --to-offset 99 --dry-run --export
share-groups --reset-offsets --group g --all-topics --to-current --dry-run
share-groups --reset-offsets --group new --topic jobs --to-current --dry-run
share-groups --reset-offsets --group g --topic jobs --to-datetime 2020-01-01T00:00:00.000 --dry-run
share-groups --reset-offsets --group g --topic jobs --to-datetime 2120-01-01T00:00:00.000 --dry-run
share-groups --reset-offsets --group g --from-file offsets.csv --execute
share-groups --reset-offsets --group g --topic jobs --to-latest
share-groups --reset-offsets --group {BUSY} --topic jobs --to-latest --execute
share-groups --describe --group g
share-groups --describe --all-groups --offsets --verbose
share-groups --describe --all-groups --members
share-groups --describe --all-groups --members --verbose
share-groups --describe --all-groups --state
share-groups --describe --group {BUSY} --state --verbose
share-groups --list --state stable
share-groups --list --state assigning
share-groups --delete-offsets --group {{own}} --topic jobs
share-groups --describe --group {{own}}
share-groups --delete --group {{own}}
"""
# Kafka's tools don't sort their lists, so these run with one group.
LIST = """
share-groups --list
share-groups --list --state
groups --list
groups --list --share
groups --list --consumer
"""
FORMAT = "".join(f"print.{part}=true\n" for part in ("timestamp", "partition", "offset", "delivery", "epoch", "headers", "key"))


def test_both_tools_print_the_same(program, kafka_tools, tmp_path):
    """For a topic with three records, groups without members, and one with two."""
    def compare(text):
        return compare_outputs(theirs, ours, lines_of(text), node.bootstrap)

    theirs, ours = KafkaTools(kafka_tools, tmp_path), WeirScripts(tmp_path)
    node = Cluster(tmp_path, [COMBINED], [*SINGLE_NODE, *QUICK], program).nodes[0].start()
    (tmp_path / "offsets.csv").write_text("jobs,0,1\n")
    (tmp_path / "format.properties").write_text(FORMAT + "key.separator=|\nnull.literal=NONE\n")
    clients.create_topic(node, "jobs")
    node.weir("produce --topic jobs --compression-codec lz4 --reader-property parse.key=true parse.headers=true null.marker=-",
              input="h:1\tk\tfirst\nh:-,g:2\t-\té€😀\n-\tk\t-\n")
    rewind(node)
    compare(LIST)
    outputs = compare(CONSUME)
    assert outputs[1] == "Delivery:1\tfirst\nDelivery:1\té€😀\nDelivery:1\tnull\nexit code 0"

    rewind(node, group=BUSY)
    members = [in_background(node, f"share-consume --topic jobs --group {BUSY}") for _ in range(2)]
    wait_for_lag(node, 0, BUSY)

    def is_settled():
        group = described(node, BUSY)
        return [member["epoch"] for member in group["members"]] == [group["groupEpoch"]] * 2
    until("both members have the group's epoch", is_settled)
    compare(ADMINISTER)
    for member in members:
        member.stop()
    node.stop()
