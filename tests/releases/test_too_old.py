"""Brokers of 0.1.0 and 0.2.0 are refused. The tests imitate 0.2.0 by the levels of weir.version that a broker supports."""
from harness import wire
from harness.cluster import Cluster
from harness.node import BROKER, CLUSTER_ID, CONTROLLER
from harness.wait import until
from real.messages import errors, frame, response
from releases.test_going_back import EXIT_CONFIG, rewrite_first

UNSUPPORTED_VERSION = 35
SUPPORTS_LEVEL_1, SUPPORTS_LEVEL_2 = b"weir.version\0\0\0\1", b"weir.version\0\0\0\2"
FEATURES_OF_0_2_0 = {"metadata.version": 33, "eligible.leader.replicas.version": 1, "group.version": 1, "kraft.version": 1,
                     "streams.version": 1, "share.version": 2, "transaction.version": 2, "weir.version": 1}


def errors_of_call(address, api, version, request):
    with wire.Connection(address) as connection:
        return errors(response(api, version, connection.exchange(frame(api, version, request))))


def test_the_controller_does_not_register_an_old_broker(tmp_path):
    [controller] = Cluster(tmp_path, [CONTROLLER]).start().nodes
    request = dict(BrokerId=7, ClusterId=CLUSTER_ID, LogDirs=[b"a directory's id"],
                   Features=[dict(Name=name, MaxSupportedVersion=level) for name, level in FEATURES_OF_0_2_0.items()])
    assert errors_of_call(controller.controller_address, "BrokerRegistration", 3, request) == {UNSUPPORTED_VERSION}
    until("the log says what to do", lambda: "Upgrade that broker release by release to 0.4.0 first" in controller.output())


def test_a_node_does_not_start_beside_an_old_broker(tmp_path):
    controller, broker = Cluster(tmp_path, [CONTROLLER, BROKER]).start().nodes
    controller.kill()
    for _registration in controller, broker:
        rewrite_first(controller, SUPPORTS_LEVEL_2, SUPPORTS_LEVEL_1)
    assert controller.start(wait=False).wait() == EXIT_CONFIG
    assert f"broker {broker.id} runs weir 0.1.0 or 0.2.0. Upgrade all nodes release by release to 0.4.0 first" in controller.output()
