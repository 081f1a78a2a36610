"""A pipe may stand wherever a file is named: <(…), /dev/stdin or a FIFO."""
import json
import os
import signal
import socket
import subprocess
import urllib.request

import pytest

from harness.cleanup import at_end
from harness.node import WEIR, Node, weir
from harness.process import Process, run
from harness.wait import LIMIT
from sql.support import Ui

pytestmark = [pytest.mark.basic, pytest.mark.asan]


def shell(node, line, **options):
    """Runs a line of bash in the node's data directory."""
    env = {**os.environ, "PATH": f"{WEIR.parent}:{os.environ['PATH']}", "WEIR_BOOTSTRAP_SERVERS": node.bootstrap}
    return run("bash", "-ec", line, cwd=node.data, env=env, **options)


def fifo(path, text):
    """Makes a FIFO that yields the text once. A second reader would wait for ever."""
    os.mkfifo(path)
    writer = subprocess.Popen(["sh", "-c", 'printf %s "$1" > "$0"', path, text])
    at_end(lambda: (writer.kill(), writer.wait()))
    return path


def login_with_trust_store(node, path):
    """The settings of admin, which name a file for the authority's certificate."""
    return (node.data / "client.properties").read_text().split("ssl.truststore.certificates")[0] + f"ssl.truststore.location={path}\n"


@pytest.fixture
def secure(tmp_path):
    node = Node(tmp_path / "node", flags=["--secure"]).start()
    shell(node, "weir topics create t -c client.properties; echo one | weir produce t -c client.properties")
    yield node
    node.stop()


def test_a_command_says_that_its_pipe_of_settings_was_empty(node):
    for command in ("topics create t", "produce t < /dev/null"):
        assert "was empty" in shell(node, f"weir {command} -c <(false)").stderr
    assert shell(node, "weir topics -c /dev/null").stderr == ""


def test_each_kind_of_command_logs_in_with_settings_from_a_pipe(secure):
    """The node admits nobody without the settings. `sql` has two clients, which both need them."""
    for command, printed in (("topics list", "t"), ("consume t --from-beginning --max-messages 1", "one"),
                             ("sql 'SELECT COUNT(*) FROM t'", "1"), ("metadata dump", "RECORD")):
        assert printed in shell(secure, f"weir {command} --command-config <(cat client.properties)").stdout
        assert printed in shell(secure, f"cat client.properties | weir {command} --command-config /dev/stdin").stdout


def test_a_file_that_the_settings_name_may_be_a_pipe(secure, tmp_path):
    ca = (secure.data / "ca.pem").read_text()
    for n, command in enumerate(("topics list", "consume t --from-beginning --max-messages 1", "sql 'SELECT COUNT(*) FROM t'")):
        settings = fifo(tmp_path / f"settings{n}", login_with_trust_store(secure, fifo(tmp_path / f"ca{n}", ca)))
        shell(secure, f"weir {command} -c {settings}")
    settings = (secure.data / "librdkafka.properties").read_text() + f"ssl.ca.location={fifo(tmp_path / 'ca', ca)}\n"
    shell(secure, "weir sql 'SELECT COUNT(*) FROM t' -c /dev/stdin", input=settings)


def test_the_commands_of_the_page_get_the_pipes_that_ui_has_read(secure, tmp_path):
    ca = fifo(tmp_path / "ca", (secure.data / "ca.pem").read_text())
    ui = Ui(tmp_path, secure, "-c", fifo(tmp_path / "settings", login_with_trust_store(secure, ca)))
    for name, body in (("topics", b""), ("sql", b"SELECT COUNT(*) FROM t"), ("sql", b"SELECT 1")):
        request = urllib.request.Request(f"http://127.0.0.1:{ui.address[1]}/api/{name}", body, {"Authorization": f"Bearer {ui.secret}"})
        with urllib.request.urlopen(request, timeout=LIMIT) as response:
            assert json.loads(response.readlines()[-1])["exit"] == 0
    ui.stop()


def test_other_flags_and_arguments_read_pipes(node):
    shell(node, """weir apply <(echo '[{"topic": "t", "partitions": 1, "replicationFactor": 1}]')""")
    shell(node, "echo retention.ms=123456 | weir configs --alter --topic t --add-config-file /dev/stdin")
    assert "123456" in node.weir("configs --describe --topic t").stdout
    shell(node, "weir perf produce --topic t --num-records 2 --throughput -1 --payload-file <(echo payload)")
    assert node.weir("consume t --from-beginning --max-messages 1").stdout == "payload\n"
    shell(node, """weir delete-records --offset-json-file <(echo '{"partitions": [{"topic": "t", "partition": 0, "offset": 1}]}')""")
    assert node.weir("get-offsets --topic t --time earliest").stdout == "t:0:1\n"
    assert "42" in shell(node, "weir sql --file <(echo 'SELECT 6 * 7;')").stdout


def test_a_file_that_is_larger_than_a_pipes_buffer_is_read_to_its_end(node):
    settings = "# a comment\n" * 200_000 + "request.timeout.ms=never\n"
    for command in ("topics list", "consume t"):
        assert "never" in node.weir(command, "-c", "/dev/stdin", input=settings, code=2).stderr


def test_stdin_may_be_a_socket():
    """Node.js starts programs in this way."""
    ours, theirs = socket.socketpair()
    with ours, theirs:
        ours.sendall(b"request.timeout.ms=never\n")
        ours.shutdown(socket.SHUT_WR)
        assert "never" in weir("topics", "-c", "/dev/stdin", input=None, stdin=theirs, code=2).stderr


def test_a_node_starts_with_settings_from_a_pipe(tmp_path):
    """The node reads its file twice. `server-stop` reads the files of all nodes, and must not wait for that pipe."""
    assert "num.partitions" in weir("server", "--check", "--config", "/dev/stdin", input="num.partitions=banana\n", code=78).stderr
    node = Node(tmp_path / "node")
    settings = (f"log.dirs={node.data}\nnum.partitions=7\nmetrics.listener=\n"
                f"listeners=PLAINTEXT://{node.bootstrap},CONTROLLER://127.0.0.1:0\n")
    server = Process(node.dir, [WEIR, "server", fifo(tmp_path / "settings", settings), "--format", "--ready-line", "READY"])
    server.start().wait_for_output("READY")
    node.weir("topics create t")
    assert len(node.json("topics describe t")[0]["partitions"]) == 7
    weir("server-stop", "--dry-run")
    server.stop()


def test_ctrl_c_ends_the_wait_for_a_pipe(tmp_path):
    os.mkfifo(tmp_path / "settings")
    # If a script runs the tests in the background, they inherit that SIGINT is ignored.
    command = Process(tmp_path, ["env", "--default-signal=INT", WEIR, "topics", "-c", tmp_path / "settings"]).start()
    with open(tmp_path / "settings", "w"):  # returns when the command has opened the pipe
        command.popen.send_signal(signal.SIGINT)
        assert command.wait() == -signal.SIGINT


def test_a_client_cannot_make_a_node_read_a_pipe(secure, tmp_path):
    """A thread of the node would wait for the pipe's end, or take bytes that are meant for another reader."""
    os.mkfifo(tmp_path / "store")
    change = f"listener.name.sasl_ssl.ssl.truststore.certificates=,listener.name.sasl_ssl.ssl.truststore.location={tmp_path}/store"
    line = f"weir configs -c client.properties --alter --broker 1 --add-config {change}"
    assert "unsuitable" in shell(secure, line, code=1).stderr  # without a writer, even opening the pipe would wait
    pipe = os.open(tmp_path / "store", os.O_RDWR | os.O_NONBLOCK)
    os.write(pipe, b"kept")
    assert "unsuitable" in shell(secure, line, code=1).stderr
    assert os.read(pipe, 100) == b"kept"
    os.close(pipe)
