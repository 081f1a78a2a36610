"""Disks that ignore the case of names, as those of macOS and Windows do. A link from META.PROPERTIES makes a node believe that it has one."""
from harness import clients
from harness.wait import until
from real.single_records import produce


def restart_ignoring_case(node):
    node.stop()
    (node.data / "META.PROPERTIES").symlink_to("meta.properties")
    node.start()


def test_a_topic_that_differs_only_in_case_is_refused(node):
    clients.create_topic(node, "orders")
    restart_ignoring_case(node)
    assert "the disk of broker 1 ignores the case of names" in node.weir("topics create Orders", code=1).stderr
    clients.create_topic(node, "Orders2")


def test_an_older_twin_gets_no_directory(node):
    """Both topics were created before the data was copied to such a disk. The one that has records keeps them."""
    for topic in "orders", "Orders":
        clients.create_topic(node, topic)
    node.weir("produce orders", input="kept\n")
    restart_ignoring_case(node)
    assert produce(node, "Orders", b"refused")[0] != 0
    until("the log says why", lambda: "the topic Orders stays offline on this broker" in node.output())
    assert not (node.data / "Orders-0").exists()
    assert node.weir("consume orders", "--from-beginning", "--to-end").stdout == "kept\n"
