#!/usr/bin/python3
"""Takes the picture of the README and of the site's front page: the status page of three real nodes under load, light and dark.

    front_picture.py        writes docs/front.webp and docs/front-dark.webp, in about a minute

The nodes are those of `weir lab start`, so its ports must be free."""
import base64
import math
import shutil
import tempfile
import time
from pathlib import Path
from types import SimpleNamespace

from harness import ROOT, clients
from harness.cleanup import at_end
from harness.load import Worker
from harness.node import WEIR
from harness.process import run
from real.monitored import Browser

LAB, STATUS_PAGE = SimpleNamespace(bootstrap="127.0.0.1:9092"), "http://127.0.0.1:9404"
PICTURES = {"light": "docs/front.webp", "dark": "docs/front-dark.webp"}
WIDTH = 1064  # the narrowest page with three brokers side by side
GRAPH_SECONDS = 50  # until the graphs are full
# topic -> (records a second, bytes of a record, seconds of one swing of the load)
TOPICS = {"orders": (600, 500, 31), "clicks": (1500, 200, 17), "payments": (300, 400, 47)}
PARTITIONS, STEP_SECONDS = 6, 0.1


class Traffic(Worker):
    """Writes to all topics at rates that swing, so that the graphs have a shape. One group reads everything."""

    def run(self):
        producer = clients.producer(LAB)
        consumer = clients.consumer(LAB, {"group.id": "billing", "auto.offset.reset": "earliest"})
        consumer.subscribe(list(TOPICS))
        while not self.ending.wait(STEP_SECONDS):
            for topic, (rate, size, period) in TOPICS.items():
                swing = 1 + 0.4 * math.sin(2 * math.pi * time.monotonic() / period)
                for n in range(int(rate * swing * STEP_SECONDS)):
                    producer.produce(topic, bytes(size), partition=n % PARTITIONS)
            producer.poll(0)
            consumer.consume(10000, 0)
        consumer.close()


def take_picture(browser, scheme):
    """Returns the page from its top to the end of the brokers."""
    browser.set_screen(WIDTH, scheme, scale=1.5)
    height = browser.evaluate("Math.ceil(document.querySelector('.cards').getBoundingClientRect().bottom) + 22")
    clip = {"x": 0, "y": 0, "width": WIDTH, "height": height, "scale": 1}
    return base64.b64decode(browser.devtools("Page.captureScreenshot", format="webp", quality=88, clip=clip)["data"])


def main():
    directory = Path(tempfile.mkdtemp(prefix="weir-"))
    at_end(lambda: shutil.rmtree(directory))
    run(WEIR, "lab", "start", cwd=directory)
    at_end(lambda: run(WEIR, "lab", "stop", cwd=directory))
    for topic in TOPICS:
        clients.create_topic(LAB, topic, PARTITIONS, replicas=3)
    traffic = Traffic("traffic").start()

    browser = Browser(directory / "browser")
    browser.call("/url", {"url": STATUS_PAGE})
    browser.evaluate("document.body.style.fontFamily = 'Inter, system-ui'")
    time.sleep(GRAPH_SECONDS)
    browser.wait_for_texts("Everything works")
    for scheme, path in PICTURES.items():
        (ROOT / path).write_bytes(take_picture(browser, scheme))
    traffic.end()


if __name__ == "__main__":
    main()
