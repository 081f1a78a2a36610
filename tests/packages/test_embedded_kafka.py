"""Tests that were written for Spring's @EmbeddedKafka run on weir, if JUnit's configuration asks for that."""
import os

import pytest

from harness import documents, kafka
from harness.process import run
from harness.wait import until
from packages.projects import NAMING, PROGRAMS, SECTIONS, usual_build

pytestmark = [pytest.mark.soak, pytest.mark.java, pytest.mark.no_sanitizer]

GLOBAL_BROKER = """\
spring.kafka.global.embedded.enabled=true
spring.kafka.embedded.topics=global
spring.kafka.embedded.partitions=4
spring.embedded.kafka.brokers.property=global.servers
"""


def test_the_same_tests_pass_on_weir_with_the_parameter_and_on_kafka_without(program, tmp_path):
    """Our jar is on the class path in both cases, and behind Kafka's jars."""
    is_weir = program.name == "weir"
    switch = documents.fenced(SECTIONS["Spring's @EmbeddedKafka"], "properties") if is_weir else ""
    path = f"classes:{kafka.class_path('spring')}:{kafka.class_path('junit')}:{usual_build('jar')}/{NAMING['jar_stem']()}.jar"
    run("javac", "-J-XX:TieredStopAtLevel=1", "-proc:none", "-d", "classes", "-cp", path, PROGRAMS / "Embedded.java", cwd=tmp_path)
    (tmp_path / "classes/junit-platform.properties").write_text(GLOBAL_BROKER + switch)
    (tmp_path / "tmp").mkdir()
    done = run(*kafka.java(path, f"-Djava.io.tmpdir={tmp_path}/tmp", f"-Dprogram={program.name}", "org.junit.platform.console.ConsoleLauncher",
                           "execute", "--scan-class-path", "classes", "--include-classname", "Embedded.*",
                           *([] if is_weir else ["--exclude-tag", "weir"]), heap="1g"),
               cwd=tmp_path, env={**os.environ, "WEIR": ""}, timeout=800)
    assert f" {6 if is_weir else 3} tests successful" in done.stdout
    until("nothing is left", lambda: not list(tmp_path.glob("tmp/weir*")))
