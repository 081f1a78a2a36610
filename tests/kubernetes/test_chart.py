"""What the chart renders. These tests need no Kubernetes."""
import base64
import json
import re

import pytest
import yaml

from deploy.debian import VERSION
from harness import BIN, network
from harness.process import run
from kubernetes.chart import CHART, OFF, ON, SERVICES, helm

DECLARED = {"topics": [{"topic": "orders", "configs": {"retention.ms": 604800000}}],
            "users": [{"name": "billing", "passwordSecret": "billing", "acls": ["--producer --topic orders"]}]}
EVERYTHING = {**SERVICES, **DECLARED, "replicas": 5, "external": ON, "settings": {"log.retention.ms": 604800000}}
BALANCERS = {**ON, "type": "LoadBalancer", "host": "weir-{ordinal}.example", "annotations": {"name": "weir-{ordinal}.example"}}
VARIANTS = {"default": {}, "single": {"replicas": 1}, "everything": EVERYTHING, "open": {**SERVICES, "security": OFF, "external": BALANCERS}}


def render(release="weir", **values):
    """KIND/NAME -> the object."""
    return {f"{o['kind']}/{o['metadata']['name']}": o for o in yaml.safe_load_all(helm("template", release, CHART, **values).stdout) if o}


def pods(objects):
    return {name: o["spec"].get("template", o) for name, o in objects.items() if o["kind"] in ("StatefulSet", "Deployment", "Job", "Pod")}


def containers(pod):
    return pod["spec"].get("initContainers", []) + pod["spec"]["containers"]


def files(objects, pod):
    """Name -> text, of what the pod has in /etc/weir."""
    found = {}
    [volume] = [volume for volume in pod["spec"]["volumes"] if volume["name"] == "config"]
    for source in volume["projected"]["sources"]:
        if secret := source.get("secret"):
            data = objects[f"Secret/{secret['name']}"]["data"]
            for item in secret.get("items", [{"key": key, "path": key} for key in data]):
                found[item["path"]] = base64.b64decode(data[item["key"]]).decode()
        else:
            found |= objects[f"ConfigMap/{source['configMap']['name']}"]["data"]
    return found


@pytest.mark.parametrize("variant", VARIANTS)
def test_helm_finds_no_fault(variant):
    helm("lint", "--strict", CHART, **VARIANTS[variant])


def test_chart_and_image_have_the_version_of_the_programs():
    assert yaml.safe_load((CHART / "Chart.yaml").read_text())["version"] == VERSION
    assert {c["image"] for pod in pods(render(**EVERYTHING)).values() for c in containers(pod)} == {f"weir:{VERSION}"}


@pytest.mark.root
@pytest.mark.parametrize("variant, ordinal", [("default", 1), ("single", 0), ("everything", 0), ("everything", 4), ("open", 2)])
def test_broker_accepts_its_settings(tmp_path, variant, ordinal):
    objects = render(**VARIANTS[variant])
    for name, text in files(objects, pods(objects)["StatefulSet/weir"]).items():
        (tmp_path / name).write_text(re.sub("/etc/weir|/var/lib/kafka", str(tmp_path), text))
    (tmp_path / "hosts").write_text("".join(f"127.0.0.{n + 1} weir-{n}.weir-nodes.default.svc.cluster.local weir-{n}\n" for n in range(5)))
    network.isolate()
    run("mount", "--bind", tmp_path / "hosts", "/etc/hosts")
    run("hostname", f"weir-{ordinal}")
    done = run("env", "RACK=", "HOST_IP=192.0.2.1", BIN / "weir", "server", "--config", tmp_path / "server.properties", "--check")
    assert "The settings are valid" in done.stdout
    assert ("WARN" in done.stderr) == (variant == "open"), done.stderr


def test_commands_have_the_flags_that_the_pods_give_them():
    for words in [c["args"] for variant in ("everything", "open") for pod in pods(render(**VARIANTS[variant])).values() for c in containers(pod)]:
        known = re.findall(r"--[\w-]+", run(BIN / "weir", *words, "--help").stdout)
        assert {word for word in words if word.startswith("--")} <= set(known)


@pytest.mark.parametrize("values, reason", [
    ({"replica": 5}, "'replica' not allowed"),
    ({"security": {"enable": False}}, "'enable' not allowed"),
    ({"replicas": 2}, "1, or at least 3"),
    ({"settings": {"log.dirs": "/tmp"}}, "Remove log.dirs"),
    ({"settings": {"secure.host.names": "a"}}, "Remove secure.host.names"),
    ({"external": {**ON, "type": "LoadBalancer"}}, "set external.host"),
    ({"security": {"authoritySecret": "mine"}, "sql": ON}, "set sql.tlsSecret"),
    ({"security": OFF, **DECLARED}, "users need security")])
def test_wrong_values_are_refused_with_the_reason(values, reason):
    assert reason in helm("template", CHART, code=1, **values).stderr


def test_more_brokers_topics_users_and_sql_servers_restart_no_broker():
    assert pods(render(external=ON))["StatefulSet/weir"] == pods(render(external=ON, replicas=5, sql=ON, **DECLARED))["StatefulSet/weir"]


def test_new_setting_restarts_the_brokers():
    assert pods(render())["StatefulSet/weir"] != pods(render(settings={"num.partitions": 2}))["StatefulSet/weir"]


def test_only_brokers_have_the_key_of_the_authority():
    objects = render(**EVERYTHING)
    key = base64.b64decode(objects["Secret/weir-authority"]["data"]["tls.key"]).decode()
    assert [name for name, pod in pods(objects).items() if key in files(objects, pod).values()] == ["StatefulSet/weir"]


def test_every_pod_is_restricted_and_requests_resources():
    for pod in pods(render(**EVERYTHING)).values():
        assert pod["spec"]["automountServiceAccountToken"] is False
        assert pod["spec"]["securityContext"].items() >= {"runAsNonRoot": True, "seccompProfile": {"type": "RuntimeDefault"}}.items()
        for c in containers(pod):
            assert c["securityContext"].items() >= {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}}.items()
            assert set(c["resources"]["requests"]) == {"cpu", "memory"} and "cpu" not in c["resources"]["limits"]


def test_every_pod_gets_the_values_for_all_pods():
    common = {"nodeSelector": {"a": "b"}, "tolerations": [{"key": "a"}], "imagePullSecrets": [{"name": "a"}], "priorityClassName": "a"}
    for pod in pods(render(**EVERYTHING, **common, podLabels={"a": "1"}, commonLabels={"b": "2"})).values():
        assert pod["spec"].items() >= common.items() and pod["metadata"]["labels"].items() >= {("a", "1"), ("b", "2")}


def test_rendering_with_existing_secrets_is_always_the_same():
    values = {**EVERYTHING, "security": {"authoritySecret": "a", "adminSecret": "b"}, "sql": {**ON, "tlsSecret": "c"},
              "monitoring": {"serviceMonitor": ON, "passwordSecret": "d"}}
    assert render(**values) == render(**values)


def test_each_load_balancer_has_the_name_that_its_broker_advertises():
    objects = render(external=BALANCERS)
    service = objects["Service/weir-outside-2"]
    assert service["metadata"]["annotations"] == {"name": "weir-2.example"} and list(service["spec"]["selector"].values()) == ["weir-2"]
    assert f"OUTSIDE://weir-{{ordinal}}.example:{service['spec']['ports'][0]['port']}" in json.dumps(objects["ConfigMap/weir"])


def test_releases_with_long_names_get_valid_names_and_selectors_of_their_own():
    first, second = (render("1." + "x" * 50 + ending, **EVERYTHING) for ending in "ab")
    assert not first.keys() & second.keys()
    assert all(re.fullmatch(r"\w+/[a-z][a-z0-9-]{,51}", name) for name in first)  # Kubernetes appends 11 characters
    for selector in filter(None, (o.get("spec", {}).get("selector") for o in first.values())):
        assert not any(selector.get("matchLabels", selector).items() <= pod["metadata"]["labels"].items() for pod in pods(second).values())
