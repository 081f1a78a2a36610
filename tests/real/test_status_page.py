"""The status page of a node, as JSON and in a browser."""
import base64
import json

import pytest

from harness import BUILD, clients
from harness.cluster import Cluster
from harness.node import BROKER, CONTROLLER
from harness.wait import until
from real.monitored import GROUP, TOPIC, Browser, MonitoredCluster, http_get, serve_metrics


def test_the_page_shows_controllers_that_require_a_login(tmp_path):
    """The pages of a broker and of a controller show both nodes, even if only the controller requires a login."""
    cluster = Cluster(tmp_path, (CONTROLLER, BROKER), [
        "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT", "sasl.enabled.mechanisms=PLAIN",
        "sasl.mechanism.controller.protocol=PLAIN", "sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required "
        'username="node" password="between nodes" user_node="between nodes";'])
    for node in cluster.nodes:
        serve_metrics(node)
    for node in cluster.start().nodes:
        def shown():
            return json.loads(http_get(node.metrics_port, "/status.json"))["nodes"]
        until("the page has the status of both nodes", lambda: ["error" in each for each in shown()] == [False, False], state=shown)
    cluster.stop()


@pytest.mark.soak
@pytest.mark.needs("chromium", "chromedriver")
def test_the_page_says_what_is_wrong(tmp_path):
    """The page says when everything works. When a broker dies, it names the broker and its partitions. It fits the screen of a phone,
    and shows HTML in names as text. The test leaves pictures in build/results."""
    cluster, browser = MonitoredCluster(tmp_path).start_with_traffic(), Browser(tmp_path / "browser")
    cluster.weir("consume", "--topic", TOPIC, "--group", "<img src=x onerror=alert(1)>", "--max-messages", 5, "--from-beginning")
    browser.show_page(cluster.node(1))
    browser.wait_for_texts("Everything works", "Broker 3", GROUP, "<img src=x")
    assert browser.evaluate("document.images.length") == 0

    clients.create_topic(cluster, "alone", 6)
    cluster.node(3).kill()
    browser.wait_for_texts("Broker 3 on", "is registered and not running", "nobody can write or read them", "alone")
    pictures = BUILD / "results"
    pictures.mkdir(exist_ok=True)
    for width, scheme in ((1200, "light"), (1200, "dark"), (375, "light"), (375, "dark")):
        browser.devtools("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": scheme}])
        browser.devtools("Emulation.setDeviceMetricsOverride", width=width, height=900, deviceScaleFactor=1, mobile=width < 600)
        assert browser.evaluate("document.documentElement.scrollWidth") <= width
        picture = browser.devtools("Page.captureScreenshot", format="png", captureBeyondViewport=True)["data"]
        (pictures / f"page-{width}-{scheme}.png").write_bytes(base64.b64decode(picture))
    assert [line["message"] for line in browser.call("/se/log", {"type": "browser"})] == []
