import signal
import sys

from testcontainers.community.kafka import KafkaContainer

kafka = KafkaContainer(sys.argv[-1])
with kafka.with_kraft() if "--kraft" in sys.argv else kafka:
    print("bootstrap server:", kafka.get_bootstrap_server(), flush=True)
    signal.pause()
