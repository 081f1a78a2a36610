"""Clients that write and read steadily, for test_rolling_restart.py and tests/bench/faults.py.

A client takes BOOTSTRAP TOPIC PARTITIONS, and then NAME=VALUE for each setting that isn't its library's default. Every 10 ms it writes the
next number to each partition, and it reads the topic from its beginning. It prints `written PARTITION NUMBER` for an acknowledgement,
`read PARTITION NUMBER`, or `error WHAT`."""
from clients import toolchain

PROGRAMS = {
    "java": lambda: toolchain.java("Steady"),
    "librdkafka": lambda: toolchain.pypi_python("steady_confluent.py"),
    "franz-go": lambda: [*toolchain.go("franz"), "steady"],
    "sarama": lambda: [*toolchain.go("sarama"), "steady"],
    "kafka-python": lambda: toolchain.pypi_python("steady_kafka_python.py"),
    "aiokafka": lambda: toolchain.pypi_python("steady_aiokafka.py"),
    "kafkajs": lambda: [*toolchain.node_js("steady.js"), "kafkajs"],
    "@platformatic/kafka": lambda: [*toolchain.node_js("steady.js"), "platformatic"],
}
