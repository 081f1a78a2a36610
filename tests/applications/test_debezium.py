"""Debezium, in a worker of Kafka Connect, writes the changes of a table of PostgreSQL to a topic."""
import json
import os
import signal
from pathlib import Path

import pytest

from applications.test_connect import Worker
from clients.workload import ROUNDS, TopicReader, kill_each_broker, wait_for_first_output
from harness import clients, kafka
from harness.cleanup import at_end
from harness.ports import free_port
from harness.process import Process, run

TOPIC, ROWS = "shop.public.orders", 200

pytestmark = [pytest.mark.soak, pytest.mark.java, pytest.mark.needs("psql")]


class Postgres(Process):
    def __init__(self, directory):
        programs = max(Path("/usr/lib/postgresql").glob("*/bin/postgres")).parent
        # PostgreSQL refuses to run as root. In a user namespace it has another id, and can still reach the test's directory.
        user = ["unshare", "--map-user=1", "--map-group=1"] if os.geteuid() == 0 else []
        self.port = free_port()
        super().__init__(directory, [*user, programs / "postgres", "-D", "data", "-h", "127.0.0.1", "-p", self.port, "-k", "",
                                     "-c", "wal_level=logical"])
        run(*user, programs / "initdb", "--no-sync", "--no-locale", "--encoding=UTF8", "--username=postgres", "data", cwd=self.dir)
        self.start().wait_for_output("ready to accept connections")
        at_end(lambda: self.stop(signal.SIGQUIT))  # after SIGKILL, its shared memory would stay

    def execute(self, statements):
        run("psql", "-X", "-h", "127.0.0.1", "-p", self.port, "-U", "postgres", "-v", "ON_ERROR_STOP=1", input="\n".join(statements))


def plugin_path(directory):
    """Kafka Connect wants a connector's jars in a folder of their own."""
    (directory / "debezium").mkdir(parents=True)
    for jar in map(Path, kafka.class_path("debezium").split(":")):
        (directory / "debezium" / jar.name).symlink_to(jar)
    return directory


def change_of(value):
    event = json.loads(value)
    return event["op"], (event["after"] or event["before"])["id"], event["after"] and event["after"]["item"]


@pytest.mark.parametrize("rounds", ROUNDS)
def test_each_change_arrives_once_and_in_order(cluster, tmp_path, rounds):
    """The topic has the table's snapshot, and then each insert, update and delete, although each broker and then the worker are killed."""
    database, expected = Postgres(tmp_path / "postgres"), [("r", -1, "old")]
    database.execute(["CREATE TABLE orders (id int PRIMARY KEY, item text);", "INSERT INTO orders VALUES (-1, 'old');"])

    def write():
        ids = range(len(expected), len(expected) + ROWS)
        database.execute(f"INSERT INTO orders VALUES ({i}, 'tea'); UPDATE orders SET item = 'milk' WHERE id = {i}; "
                         f"DELETE FROM orders WHERE id = {i};" for i in ids)
        expected.extend(change for i in ids for change in [("c", i, "tea"), ("u", i, "milk"), ("d", i, None)])

    def wait_arrived():
        topic.read_until("it has the last change", lambda: expected[-1] in map(change_of, topic.values()[0]))
        assert [change_of(value) for value in topic.values()[0]] == expected

    clients.create_topic(cluster, TOPIC, replicas=3)
    topic = TopicReader(cluster, TOPIC, 1)
    worker = Worker(tmp_path / "worker", cluster, f"plugin.path={plugin_path(tmp_path / 'plugins')}\n").start()
    worker.create("source", {"connector.class": "io.debezium.connector.postgresql.PostgresConnector", "plugin.name": "pgoutput",
                             "database.hostname": "127.0.0.1", "database.port": database.port, "database.user": "postgres",
                             "database.dbname": "postgres", "topic.prefix": "shop", "tombstones.on.delete": "false",
                             "exactly.once.support": "required", "value.converter": "org.apache.kafka.connect.json.JsonConverter",
                             "value.converter.schemas.enable": "false"})
    wait_arrived()
    kill_each_broker(cluster, write, wait_arrived, rounds)

    wait_for_first_output(cluster, TOPIC, write)
    worker.kill()
    write()
    worker.start()
    wait_arrived()
