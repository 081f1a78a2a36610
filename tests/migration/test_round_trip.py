"""A Kafka cluster becomes weir and then Kafka again, while its clients work. production.py has the cluster and the checks."""
import contextlib
import signal

import pytest

from harness import kafka
from harness.node import COMBINED, weir_program
from harness.wait import until
from migration.production import SEPARATE, Production, SecureCluster, say
from real.random_requests import seeded_random

pytestmark = [pytest.mark.kafka, pytest.mark.no_sanitizer, pytest.mark.timeout(1800)]
CLUSTERS = pytest.mark.parametrize("version, voters", [("3.9.1", "fixed"), ("4.3.1", "dynamic"), (kafka.VERSION, "fixed"),
                                                       (kafka.VERSION, "dynamic")])
TAKEOVER_STEPS = ["taking over from Kafka", "leads the takeover", "has taken over from Kafka"]


def kill_and_restart(production, node):
    say(f"{node.program.name} is killed on {node.id}")
    node.kill()
    production.wait_progress()
    node.start(wait=False)
    production.wait_healed()


def replace_brokers(production, program, rng):
    """One at a time, after a kill or a stop. While the cluster is mixed, a broker of each kind is killed."""
    first, second, third = rng.sample(production.cluster.brokers, 3)
    for node, end, victims in (first, first.stop, [first]), (second, second.kill, [third]), (third, third.stop, []):
        end()
        production.replace([node], program)
        production.wait_healed()
        for victim in victims:
            kill_and_restart(production, victim)
    production.audit()


def kill_first_controller(production, rng):
    """Its log will be the shortest. Returns the controllers with that one first."""
    nodes = rng.sample(production.cluster.controllers, 3)
    nodes[0].kill()
    production.wait_progress()
    return nodes


def end_other_controllers(nodes):
    nodes[1].popen.send_signal(signal.SIGTERM)
    nodes[1].wait()
    nodes[2].kill()
    return nodes


def end_controllers(production, rng):
    return end_other_controllers(kill_first_controller(production, rng))


def take_over_with_kills(production, nodes, rng):
    """Two nodes begin, and the third joins late. At each step, the first node that reaches it is killed and started again."""
    def kill_at(step, candidates):
        def reached():
            return [node for node in candidates if any(text in node.output(ever=True) for text in TAKEOVER_STEPS[step:])]
        node = rng.choice(until(f"a node prints {TAKEOVER_STEPS[step]!r}", reached, longest_pause=0.001))
        node.kill()
        say(f"weir is killed on {node.id} after: {node.output(ever=True).splitlines()[-1][:150]}")
        node.start(wait=False)

    for starting in nodes[:2], nodes[2:]:
        production.replace(starting, weir_program)
        for step in range(len(TAKEOVER_STEPS)):
            kill_at(step, starting)
    production.wait_healed()


@pytest.mark.soak
@CLUSTERS
def test_three_brokers_and_three_controllers(tmp_path, version, voters):
    """Nothing is lost, doubled or changed, although nodes of both kinds are killed. Brokers serve while no controller runs."""
    cluster, rng = SecureCluster(tmp_path, SEPARATE, version).configure(voters == "dynamic"), seeded_random()
    production = Production(cluster)
    replace_brokers(production, weir_program, rng)

    controllers = end_controllers(production, rng)
    production.wait_progress()
    take_over_with_kills(production, controllers, rng)
    kill_and_restart(production, rng.choice(cluster.brokers))
    production.audit()

    controllers = end_controllers(production, rng)
    production.wait_progress()
    production.replace(controllers, cluster.kafka)
    production.wait_healed()
    replace_brokers(production, cluster.kafka, rng)
    production.end_and_check()


@pytest.mark.soak
@CLUSTERS
def test_three_combined_nodes(tmp_path, version, voters):
    """The same, with one stop of the whole cluster in each direction."""
    cluster, rng = SecureCluster(tmp_path, [COMBINED] * 3, version).configure(voters == "dynamic"), seeded_random()
    production = Production(cluster)
    take_over_with_kills(production, end_controllers(production, rng), rng)
    kill_and_restart(production, rng.choice(cluster.nodes))
    production.audit()

    nodes = kill_first_controller(production, rng)
    with contextlib.nullcontext() if cluster.is_kafka_3 else production.no_transaction_ends():
        production.replace(end_other_controllers(nodes), cluster.kafka)
        production.wait_in_sync()
    production.wait_healed()
    production.audit()
    production.end_and_check()


@pytest.mark.soak
def test_short_form(tmp_path):
    """Each step once, with as few starts of Kafka as possible."""
    cluster = SecureCluster(tmp_path, SEPARATE, kafka.VERSION).configure()
    production = Production(cluster)
    for node in cluster.brokers:
        node.stop()
        production.replace([node], weir_program)
        production.wait_healed()
    for program in (weir_program, cluster.kafka):
        for node in cluster.controllers:
            node.kill()
        production.replace(cluster.controllers, program)
        production.wait_healed()
    cluster.brokers[0].kill()
    production.replace(cluster.brokers[:1], cluster.kafka)
    production.wait_healed()
    production.audit()
    production.end_and_check()
