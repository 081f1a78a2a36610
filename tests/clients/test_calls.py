"""The newest release of each client makes every call of its API that weir supports. The results must equal Kafka's.

Each program takes BOOTSTRAP PREFIX, names its topics PREFIX-..., and prints a line for each call: its name, a tab, the result."""
import re

import pytest

from clients import toolchain

CLIENTS = {
    "java": lambda: toolchain.java("Calls"),
    "librdkafka": lambda: toolchain.pypi_python("calls_confluent.py"),
    "kafka_python": lambda: toolchain.pypi_python("calls_kafka_python.py"),
    "aiokafka": lambda: toolchain.pypi_python("calls_aiokafka.py"),
    "franz_go": lambda: [*toolchain.go("franz"), "calls"],
    "sarama": lambda: [*toolchain.go("sarama"), "calls"],
    "kafkajs": lambda: toolchain.node_js("calls_kafkajs.js"),
    "platformatic": lambda: toolchain.node_js("calls_platformatic.js"),
}
WORD = r"(?<![\w.+/-])(?:%s)(?![\w.+/-])"
REPLACEMENTS = [
    # These differ between two runs of Kafka: the ids of the cluster and of topics, and the timestamps of records.
    (WORD % r"(?!A{22})[\w+/-]{21}[AQgw](?<![a-z-]{22})(?:==)?|[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}", "ID"),
    (r'"Uuid":\[(?!0,0,0,0)[\d,]*\]', '"Uuid":ID'),
    (WORD % r"1[7-9]\d{11}|2\d{12}", "TIME"),
    # weir has its own error messages, so only the error codes are compared.
    (r'("(?:error_message|ErrMessage|ErrorMessage|ErrMsg)": ?)(?:null|"(?:\\.|[^"\\])*")', r"\1MESSAGE"),
    (r'(?<=Error): [^"]*', ": MESSAGE"),
    # Breaks long results into lines.
    (r"\}, ?", "},\n"),
]


@pytest.mark.parametrize("client", [pytest.param(name, marks=[pytest.mark.java] if name == "java" else []) for name in CLIENTS])
def test_results(program, recording, client, tmp_path):
    """Each API call of a client library has the same result against weir as against Kafka."""
    command = CLIENTS[client]()
    node = program.node(tmp_path / "node").start()
    results = {}
    for call, lines in toolchain.report(command, node.bootstrap, "calls").items():
        text = re.sub(rf"\b{node.port}\b", "PORT", "\n".join(lines).replace(str(node.dir), "DIR"))
        for pattern, replacement in REPLACEMENTS:
            text = re.sub(pattern, replacement, text)
        results[call] = text
    recording.check(results)
    node.stop()
