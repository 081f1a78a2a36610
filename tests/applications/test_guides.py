"""Runs the examples of docs/connect.md and docs/streams.md on a single node, as they are written. Only the ports and the directory of
Kafka's release differ."""
import re

import pytest

from harness import ROOT, documents, kafka
from harness.ports import free_port
from harness.terminal import Terminal, examples

pytestmark = [pytest.mark.java, pytest.mark.needs("curl")]


def read_page(name, node, release):
    return (ROOT / "docs" / name).read_text().replace("localhost:9092", node.bootstrap).replace("/opt/kafka", str(release))


def follow(page, node, directory):
    """The application in the background needs a moment for each result, and Connect refuses requests while it rebalances."""
    terminal = Terminal(directory, page, node, {"JDK_JAVA_OPTIONS": " ".join(kafka.SHORT_LIVED)}, kafka.program.stop_code)
    for command, shown in examples(page):
        terminal.type(command, shown, repeat=bool(terminal.job and shown))


def test_the_connect_guide_copies_a_file_through_a_topic(node, tmp_path):
    release = kafka.stand_in_release(tmp_path / "kafka", f"connect-{kafka.VERSION}")
    follow(read_page("connect.md", node, release).replace(":8083", f":{free_port()}"), node, tmp_path)


def test_the_streams_guide_counts_words(node, tmp_path):
    page = read_page("streams.md", node, tmp_path / "kafka")
    [version] = re.findall("<version>(.*)</version>", documents.fenced(page, "xml"))
    kafka.stand_in_release(tmp_path / "kafka", f"streams-{version}")
    (tmp_path / "WordCount.java").write_text(documents.fenced(page, "java"))
    follow(page, node, tmp_path)
