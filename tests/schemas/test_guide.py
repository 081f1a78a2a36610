"""Runs the example of docs/schemas.md."""
import os

from harness import BIN, ROOT, documents
from harness.node import Node
from harness.process import run
from schemas import oracles

GUIDE = (ROOT / "docs/schemas.md").read_text()


def test_the_commands_print_what_the_guide_shows(tmp_path):
    """Only the ports in its files are replaced."""
    node = Node(tmp_path / "node").with_registry().start()
    env = {**os.environ, "PATH": f"{BIN}:{oracles.python().parent}:{os.environ['PATH']}", "WEIR_BOOTSTRAP_SERVERS": node.bootstrap}
    for name, content in documents.files(GUIDE).items():
        (tmp_path / name).write_text(content.replace("http://127.0.0.1:8081", node.registry).replace("127.0.0.1:9092", node.bootstrap))
    examples = documents.examples(GUIDE)
    assert len(examples) == GUIDE.count("desk$") > 0
    for command, shown in examples:
        printed = run("bash", "-c", f"exec 2>&1; {command}", cwd=tmp_path, env=env, code=None).stdout
        assert printed.split() == shown.split(), f"{command}\n{printed}"
    node.stop()
