"""The present version starts from the data directories that each supported release has written."""
import json
import shutil

import pytest

from harness.node import Node
from releases import data, services

pytestmark = pytest.mark.basic
EACH_RELEASE = pytest.mark.parametrize("archive", sorted(path.name for path in data.HERE.glob("*.tar.xz")))


@EACH_RELEASE
@pytest.mark.parametrize("ending", data.ENDINGS)
def test_node_serves_the_data_of_a_release_and_adds_to_it(tmp_path, archive, ending):
    shutil.unpack_archive(data.HERE / archive, tmp_path)
    node = data.NodeWithLogin(tmp_path / "node", data.SETTINGS)
    (tmp_path / ending).rename(node.data)
    expected = json.loads((tmp_path / f"{ending}.json").read_text())
    seen = data.observe(node.start())
    assert {key: seen[key] for key in expected} == expected
    assert seen.keys() - expected.keys() <= {"deleted topics"}
    for topic in seen["deleted topics"]:
        node.weir("topics undelete", topic)
        assert [record[3] for record in data.records_of(node, topic, 0)] == [topic]
    node.weir("scrub")
    data.write_in_transactions(node, ["aborted", "new"])
    assert [record[3] for record in data.records_of(node, "payments", 0)] == [record[3] for record in expected["payments-0"]] + ["new"]


@EACH_RELEASE
def test_the_password_that_a_release_has_derived_still_works(tmp_path, archive):
    """The node derives the password from authority.pem at each start. The client has the one that the release wrote."""
    shutil.unpack_archive(data.HERE / archive, tmp_path)
    node = Node(tmp_path / "node", flags=["--secure"])
    shutil.copytree(tmp_path / "secured", node.data)
    node.start().weir("topics --create --topic t", "--command-config", tmp_path / "secured/client.properties")


@EACH_RELEASE
@pytest.mark.parametrize("source", ["disk", "backup"])
def test_schemas_tiered_records_and_queries_of_a_release_go_on(tmp_path, archive, source):
    shutil.unpack_archive(data.HERE / archive, tmp_path)
    old = tmp_path / "services"
    node = services.new_node(tmp_path / "node", old / "bucket")
    if source == "disk":
        (old / "data").rename(node.data)
        (old / "sql").rename(node.dir / "sql")
        node.start()
        assert set((old / "events.txt").read_text().splitlines()) <= set(services.history_of_changes(node))
    else:
        node.start().weir(services.ALLOW_TIERING)
        node.weir("restore --yes", "--bucket", f"file://{old}/bucket")
    seen, expected = services.observe(node), json.loads((old / "seen.json").read_text())
    assert {key: seen[key] for key in expected} == expected
    services.order_and_count(node, expected_count=2)
    node.stop()
