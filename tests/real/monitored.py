"""Helpers for the tests of metrics, alerts and the status page: a cluster that serves metrics, clients that generate traffic, and a browser."""
import base64
import json
import os
import shutil
import struct
import urllib.parse
import urllib.request

from harness import BUILD, ROOT, clients, wire
from harness.cleanup import at_end
from harness.cluster import Cluster
from harness.load import Worker
from harness.ports import free_port
from harness.process import Process, run
from harness.wait import LIMIT, until

TOPIC, PARTITIONS, GROUP = "safe", 6, "readers"
MONITORING_DIR = ROOT / "deploy" / "monitoring"


def http_get(port, path):
    with urllib.request.urlopen(f"http://127.0.0.1:{port}{path}", timeout=LIMIT) as response:
        return response.read().decode()


def serve_metrics(node):
    """Gives a node that isn't started yet a listener for metrics, and the attribute `metrics_port`."""
    node.metrics_port = free_port()
    node.settings.append(f"metrics.listener=127.0.0.1:{node.metrics_port}")
    return node


def add_tls_listeners(node, authority, **key_stores):
    """For a node that isn't started yet. The keywords are the listeners' names."""
    listeners = ",".join([f"PLAINTEXT://{node.bootstrap}", *(f"{name}://{node.host}:{free_port()}" for name in key_stores)])
    controller = getattr(node, "controller_address", None) or f"{node.host}:{free_port()}"
    protocols = ",".join(f"{name}:SSL" for name in key_stores)
    node.settings += [f"listeners={listeners},CONTROLLER://{controller}", f"advertised.listeners={listeners}",
                      f"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,{protocols}",
                      f"ssl.truststore.location={authority.file}",
                      *(f"listener.name.{name.lower()}.ssl.keystore.location={file}" for name, file in key_stores.items())]
    return node


def open_hanging_transaction(node, topic, timestamp):
    """Needs transaction.partition.verification.enable=false."""
    transactional, producer_id = 0x10, 7
    tail = struct.pack(">hiqqqhii", transactional, 0, timestamp, timestamp, producer_id, 0, 0, 1) + wire.record(0, b"never committed")
    batch = struct.pack(">qiibI", 0, len(tail) + 9, 0, 2, wire.crc32c(tail)) + tail
    body = wire.text("unknown id") + struct.pack(">hii", -1, 5000, 1) + wire.text(topic) + struct.pack(">iii", 1, 0, len(batch)) + batch
    with wire.Connection(node.bootstrap) as connection:
        assert wire.produce_error(connection.exchange(wire.request(wire.PRODUCE, 7, body)))[0] == 0


class Traffic(Worker):
    """Writes 120 records and lets GROUP read up to `read_limit`, five times a second. It ignores errors."""

    def __init__(self, cluster):
        super().__init__("traffic")
        self.producer, self.read_limit = clients.producer(cluster), 10000
        self.consumer = clients.consumer(cluster, {"group.id": GROUP, "auto.offset.reset": "earliest", "enable.auto.commit": True,
                                                   "auto.commit.interval.ms": 200, "session.timeout.ms": 6000})

    def write(self, count):
        for n in range(count):
            self.producer.produce(TOPIC, "a record", partition=n % PARTITIONS)

    def run(self):
        self.consumer.subscribe([TOPIC])
        while not self.ending.wait(0.2):
            if len(self.producer) < 1000:
                self.write(120)
            self.producer.poll(0)
            self.consumer.consume(self.read_limit, 0.1)
        self.consumer.close()


class MonitoredCluster(Cluster):
    """Three nodes with metrics."""

    def __init__(self, directory):
        super().__init__(directory, settings=["offsets.topic.num.partitions=3", "group.initial.rebalance.delay.ms=0"])
        for node in self.nodes:
            serve_metrics(node)

    def start_with_traffic(self):
        clients.create_topic(self.start(), TOPIC, PARTITIONS, replicas=3)
        self.traffic = Traffic(self).start()
        return self


def run_promtool(tmp_path, cases, every_minutes=1):
    """Runs the cases against all rules of alerts.yml. A case that spans a day is slow unless every_minutes is larger, such as 20."""
    rules, file = MONITORING_DIR / "alerts.yml", tmp_path / "cases.yml"
    file.write_text(json.dumps({"rule_files": [str(rules)], "evaluation_interval": f"{every_minutes}m", "tests": cases}))
    run("promtool", "test", "rules", file)


class PrometheusServer(Process):
    """A running Prometheus. files: name -> text, with its prometheus.yml."""

    def __init__(self, directory, files):
        self.port = free_port()
        super().__init__(directory, ["prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=data",
                                     f"--web.listen-address=127.0.0.1:{self.port}"])
        for name, text in files.items():
            (self.dir / name).write_text(text)
        self.start().wait_for_output("Server is ready")

    def query(self, expression):
        response = json.loads(http_get(self.port, "/api/v1/query?" + urllib.parse.urlencode({"query": expression})))
        return [row for row in response["data"]["result"] if row["value"][1] != "NaN"]

    def wait_for_data(self, expression):
        self.wait_until(f"data for {expression}", lambda: self.query(expression))


class Browser(Process):
    """Headless Chromium, driven by WebDriver."""

    def __init__(self, directory):
        self.port, self.session = free_port(), ""
        super().__init__(directory, ["chromedriver", f"--port={self.port}"])
        self.start()
        until("chromedriver is ready", lambda: self.call("/status")["ready"], ignore=OSError)
        flags = ["--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
                 "--disable-component-update", "--disable-sync", "--hide-scrollbars", f"--user-data-dir={self.dir / 'profile'}"]
        if os.geteuid() == 0:
            flags.append("--no-sandbox")
        wanted = {"browserName": "chrome", "goog:chromeOptions": {"args": flags, "binary": shutil.which("chromium")},
                  "goog:loggingPrefs": {"browser": "ALL"}}
        self.session = "/session/" + self.call("/session", {"capabilities": {"alwaysMatch": wanted}})["sessionId"]
        at_end(lambda: self.call("", method="DELETE"))  # ends Chromium

    def call(self, path, body=None, method=None):
        data = None if body is None else json.dumps(body).encode()
        url = f"http://127.0.0.1:{self.port}{self.session}{path}"
        request = urllib.request.Request(url, data, {"Content-Type": "application/json"}, method=method)
        with urllib.request.urlopen(request, timeout=LIMIT) as response:
            return json.load(response)["value"]

    def show_page(self, node):
        self.call("/url", {"url": f"http://{node.host}:{node.metrics_port}/"})
        return self

    def evaluate(self, expression):
        return self.call("/execute/sync", {"script": f"return {expression}", "args": []})

    def devtools(self, command, **parameters):
        return self.call("/goog/cdp/execute", {"cmd": command, "params": parameters})

    def set_screen(self, width, scheme, height=900, scale=1):
        self.devtools("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": scheme}])
        self.devtools("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=scale, mobile=width < 600)
        self.evaluate("new Promise(done => requestAnimationFrame(() => requestAnimationFrame(() => setTimeout(done))))")

    def save_picture(self, name):
        """The picture goes to build/results."""
        (BUILD / "results").mkdir(exist_ok=True)
        picture = self.devtools("Page.captureScreenshot", format="png", captureBeyondViewport=True)["data"]
        (BUILD / "results" / f"{name}.png").write_bytes(base64.b64decode(picture))

    def screens(self, name):
        """Shows the page on a desktop and a phone, light and dark. Saves a picture of each screen, and yields its width."""
        for width, scheme in ((375, "dark"), (375, "light"), (1200, "dark"), (1200, "light")):
            self.set_screen(width, scheme)
            self.save_picture(f"{name}-{width}-{scheme}")
            yield width

    def wait_for_texts(self, *texts):
        def shown():
            return self.evaluate("document.body.innerText")
        for text in texts:
            until(f"the page says {text!r}", lambda: text in shown(), state=shown)
