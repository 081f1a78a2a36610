"""Writes and reads single records of one partition. Nothing is retried, so the test sees each error code."""
import struct

from confluent_kafka import KafkaError, TopicPartition

from harness import clients, wire
from harness.wait import LIMIT, until


def batch_of(value):
    """A batch with one record."""
    return wire.batch(wire.record(0, value))


def large_value(offset):
    """A value of 60 KB that differs from the values of the neighbouring offsets."""
    return b"%d" % (offset % 7) * 60000


def produce(node, topic, value, partition=0, timeout=LIMIT):
    """Returns the error code and the offset."""
    with wire.Connection(node.bootstrap, timeout) as connection:
        return wire.produce_error(connection.exchange(wire.produce(topic, batch_of(value), partition=partition)))


def produce_megabytes(node, topic, megabytes):
    for _ in range(2 * megabytes):
        assert produce(node, topic, bytes(500000))[0] == 0


def fetch(node, topic, offset, partition=0):
    """Returns the error code and the bytes of the batches from that offset on."""
    with wire.Connection(node.bootstrap) as connection:
        response = connection.exchange(wire.fetch(topic, offset, partition=partition))
    at = 4 + 4 + 4 + 2 + len(topic) + 4 + 4
    code, _high_watermark, _last_stable_offset, _aborted, size = struct.unpack_from(">hqqii", response, at)
    return code, response[-size:] if size > 0 else b""


def fetch_without_reading(connection, topic):
    """Fetches so much data without reading it that both socket buffers fill up, and responses queue in the node."""
    connection.send(wire.fetch(topic, 0, 50 << 20) * 200)


def read_values(node, topic, partition=0):
    """All values of the partition, as librdkafka reads them."""
    consumer, values = clients.consumer(node), []

    def reached_end():
        while message := consumer.poll(0.1):
            if not message.error():
                values.append(message.value())
            elif message.error().code() == KafkaError._PARTITION_EOF:
                return True
        return False

    try:
        consumer.assign([TopicPartition(topic, partition, 0)])
        until(f"{topic}-{partition} is read to its end", reached_end)
    finally:
        consumer.close()
    return values
