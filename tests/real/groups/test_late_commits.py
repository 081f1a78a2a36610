"""A consumer's commit reaches the coordinator on a connection that the consumer has replaced."""
import contextlib

import pytest
from confluent_kafka import TopicPartition

from harness import clients, wire
from harness.cleanup import at_end
from harness.wait import LIMIT, until
from tools.frame_server import FrameServer, api_key, with_size

OFFSET_COMMIT = 8


class Proxy(FrameServer):
    """`next_commit` says what happens to the next OffsetCommit:
    hold     its client is disconnected. The request waits in `held`, and its connection to the broker stays open as `old`
    divert   it is sent on `old`, as a pool of connections might do"""

    node = next_commit = held = old = None

    def responses(self, requests):
        with contextlib.ExitStack() as closing:
            broker = closing.enter_context(wire.Connection(self.node.bootstrap))
            for request in requests:
                action = None
                if api_key(request) == OFFSET_COMMIT:
                    action, self.next_commit = self.next_commit, None
                if action == "hold":
                    self.held, self.old = with_size(request), broker
                    closing.pop_all()
                    return
                yield (self.old if action == "divert" else broker).exchange(with_size(request))


def commit(consumer, offset):
    assert not consumer.commit(offsets=[TopicPartition("t", 0, offset)], asynchronous=False)[0].error


def committed(consumer):
    return consumer.committed([TopicPartition("t", 0)], LIMIT)[0].offset


@pytest.fixture
def reconnected(program, tmp_path):
    """A member of a group, and its proxy. The proxy holds its commit of 432. It has repeated that on a new connection, and committed 622."""
    proxy = Proxy()
    proxy.node = program.node(tmp_path / "node", [f"advertised.listeners=PLAINTEXT://{proxy.bootstrap}", "offsets.topic.num.partitions=1"])
    proxy.node.start()
    clients.create_topic(proxy, "t")
    consumer = clients.consumer(proxy, {"auto.offset.reset": "earliest"})
    consumer.subscribe(["t"])
    until("it has the partition", lambda: (consumer.poll(0.05), consumer.assignment())[1])
    proxy.next_commit = "hold"
    commit(consumer, 432)
    at_end(proxy.old.close)
    commit(consumer, 622)
    yield consumer, proxy
    consumer.close()
    proxy.node.stop()


def test_late_commit_does_not_undo_a_later_one(program, reconnected):
    """weir closes the old connection. Kafka stores the commit, so that its offset goes back."""
    consumer, proxy = reconnected
    with contextlib.suppress(ConnectionError):
        proxy.old.exchange(proxy.held)
    assert committed(consumer) == {"weir": 622, "kafka": 432}[program.name]


def test_consumer_seeks_backwards_through_an_old_connection(reconnected):
    """If the lower offset is meant, the client repeats its commit, and the application notices nothing."""
    consumer, proxy = reconnected
    proxy.next_commit = "divert"
    commit(consumer, 100)
    assert committed(consumer) == 100
