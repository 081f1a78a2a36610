"""What the chart renders. These tests need no Kubernetes."""
import base64
import json
import re
import shutil
from pathlib import Path

import pytest
import yaml

from deploy.debian import VERSION
from harness import BIN, ROOT, network
from harness.certificates import Authority
from harness.node import Node, weir
from harness.process import run
from kubernetes.chart import CHART, OFF, ON, SERVICES, helm, old_chart

DECLARED = {"topics": [{"topic": "orders", "configs": {"retention.ms": 604800000}}],
            "users": [{"name": "billing", "passwordSecret": "billing", "acls": ["--producer --topic orders"]}]}
EVERYTHING = {**SERVICES, **DECLARED, "replicas": 5, "external": ON, "voterZones": "required",
              "settings": {"log.retention.ms": 604800000}, "pruneUsers": True}
RESTORE = {"bucket": {"url": "s3://backups/weir", "credentialsSecret": "s3", "restoreFrom": "-5htykj_T2qWjosPSHcPiA"}}
BALANCERS = {**ON, "type": "LoadBalancer", "host": "weir-{ordinal}.example", "annotations": {"name": "weir-{ordinal}.example"}}
ZONE = "topology.kubernetes.io/zone"
VARIANTS = {"default": {}, "single": {"replicas": 1}, "everything": EVERYTHING, "open": {**SERVICES, "security": OFF, "external": BALANCERS},
            "restore": RESTORE}


def render(release="weir", chart=CHART, **values):
    """KIND/NAME -> the object."""
    return {f"{o['kind']}/{o['metadata']['name']}": o for o in yaml.safe_load_all(helm("template", release, chart, **values).stdout) if o}


def pods(objects):
    return {name: o["spec"].get("template", o) for name, o in objects.items() if o["kind"] in ("StatefulSet", "Deployment", "Job", "Pod")}


def containers(pod):
    return pod["spec"].get("initContainers", []) + pod["spec"]["containers"]


def files(objects, pod, container):
    """Path -> text, of what the container has from ConfigMaps and Secrets."""
    found, volumes = {}, {volume["name"]: volume for volume in pod["spec"]["volumes"]}
    assert all(volume.keys() & {"projected", "emptyDir"} for volume in volumes.values())
    for mount in container["volumeMounts"]:
        for source in volumes.get(mount["name"], {}).get("projected", {}).get("sources", []):
            if secret := source.get("secret"):
                data = objects[f"Secret/{secret['name']}"]["data"]
                items = secret.get("items", [{"key": key, "path": key} for key in data])
                texts = {item["path"]: base64.b64decode(data[item["key"]]).decode() for item in items}
            else:
                texts = objects[f"ConfigMap/{source['configMap']['name']}"]["data"]
            found |= {f"{mount['mountPath']}/{name}": text for name, text in texts.items()}
    return found


def readers(objects, secret, key):
    """(pod, container) for each container that has this value of a Secret, in a file or in a variable."""
    text = base64.b64decode(objects[f"Secret/{secret}"]["data"][key]).decode()
    return {(re.sub(r"-users-\w+", "-users", name), c["name"]) for name, pod in pods(objects).items() for c in containers(pod)
            if text in files(objects, pod, c).values() or f'"name": "{secret}"' in json.dumps([c.get("env"), c.get("envFrom")])}


def users_job(objects):
    [name] = [name for name in objects if name.startswith("Job/weir-users-")]
    return objects[name]


def rights(objects, user, verb="--add"):
    """Resource -> operations, of the ACLs that the job of the users adds for this user, or removes."""
    found = {}
    for words in (c["args"] for c in containers(users_job(objects)["spec"]["template"])):
        if words[:4] == ["acls", verb, "--allow-principal", f"User:{user}"]:
            resource, *operations = " ".join(words[4:]).replace(" --resource-pattern-type prefixed", "*").split(" --operation ")
            found.setdefault(resource, set()).update(operations or ["All"])
    return found


def selects(selector, labels):
    return (selector.get("matchLabels", {}).items() <= labels.items()
            and all(e["operator"] == "In" and labels.get(e["key"]) in e["values"] for e in selector.get("matchExpressions", [])))


def open_ports(objects, pod, labels):
    """The ports of the pod that its NetworkPolicy opens to a pod of the same namespace with these labels."""
    [policy] = [o["spec"] for o in objects.values()
                if o["kind"] == "NetworkPolicy" and selects(o["spec"]["podSelector"], pods(objects)[pod]["metadata"]["labels"])]
    assert policy["policyTypes"] == ["Ingress"]
    return {port["port"] for rule in policy.get("ingress", []) for port in rule["ports"]
            if not rule.get("from") or any(selects(peer["podSelector"], labels) for peer in rule["from"])}


@pytest.mark.parametrize("variant", VARIANTS)
def test_helm_finds_no_fault(variant):
    helm("lint", "--strict", CHART, **VARIANTS[variant])


def test_chart_and_image_have_the_version_of_the_programs():
    assert yaml.safe_load((CHART / "Chart.yaml").read_text())["version"] == VERSION
    assert {c["image"] for pod in pods(render(**EVERYTHING)).values() for c in containers(pod)} == {f"weir:{VERSION}"}


@pytest.mark.root
@pytest.mark.parametrize("variant, ordinal", [("default", 1), ("single", 0), ("everything", 0), ("everything", 4), ("open", 2)])
def test_broker_accepts_its_settings(tmp_path, variant, ordinal):
    """The containers run in turn, and each has only its own files."""
    objects = render(**VARIANTS[variant])
    pod = pods(objects)["StatefulSet/weir"]
    (tmp_path / "hosts").write_text("".join(f"127.0.0.{n + 1} weir-{n}.weir-nodes.default.svc.cluster.local weir-{n}\n" for n in range(5)))
    network.isolate()
    run("mount", "--bind", tmp_path / "hosts", "/etc/hosts")
    run("hostname", f"weir-{ordinal}")

    def moved(text):
        return re.sub("/etc/|/var/lib/", f"{tmp_path}/", text)

    for directory in "kafka", "weir-credentials":
        (tmp_path / directory).mkdir()
    for c in containers(pod):
        shutil.rmtree(tmp_path / "weir", ignore_errors=True)
        (tmp_path / "weir").mkdir()
        for path, text in files(objects, pod, c).items():
            Path(moved(path)).write_text(moved(text))
        done = run("env", "RACK=", "HOST_IP=192.0.2.1", BIN / "weir", *map(moved, c["args"]), *["--check"] * (c["name"] == "weir"))
    assert "The settings are valid" in done.stdout
    assert ("WARN" in done.stderr) == (variant == "open"), done.stderr


def test_commands_have_the_flags_that_the_pods_give_them():
    rendered = [pod for variant in ("everything", "open", "restore") for pod in pods(render(**VARIANTS[variant])).values()]
    for words in [c["args"] for pod in rendered for c in containers(pod)]:
        known = re.findall(r"--[\w-]+", run(BIN / "weir", *words, "--help").stdout)
        assert {word.split("=")[0] for word in words if word.startswith("--")} <= set(known)


@pytest.mark.parametrize("values, reason", [
    ({"replica": 5}, "'replica' not allowed"),
    ({"security": {"enable": False}}, "'enable' not allowed"),
    ({"replicas": 2}, "1, or at least 3"),
    ({"settings": {"log.dirs": "/tmp"}}, "Remove log.dirs"),
    ({"settings": {"secure.host.names": "a"}}, "Remove secure.host.names"),
    ({"external": {**ON, "type": "LoadBalancer"}}, "set external.host"),
    ({"security": {"authoritySecret": "mine"}, "sql": ON}, "set sql.tlsSecret"),
    ({"security": {"useNewAuthority": True}}, "needs security.newAuthoritySecret"),
    ({"users": [{"name": "weir-sql", "passwordSecret": "a"}]}, "/users/0/name"),
    ({"voterZones": "required", "topologySpreadConstraints": [{"topologyKey": ZONE, "whenUnsatisfiable": "DoNotSchedule"}]}, "one DoNotSchedule"),
    ({"bucket": {"restoreFrom": "a"}}, "needs bucket.url"),
    ({**RESTORE, "sql": ON}, "before the restore"),
    ({"security": OFF, **DECLARED}, "users need security")])
def test_wrong_values_are_refused_with_the_reason(values, reason):
    assert reason in helm("template", CHART, code=1, **values).stderr


@pytest.mark.parametrize("security", [ON, OFF])
def test_sql_servers_get_their_defaults(security):
    pod = pods(render(security=security, sql={**ON, "properties": {"auto.offset.reset": "earliest"}}))["Deployment/weir-sql"]
    assert containers(pod)[0]["args"][-2:] == ["--set", "auto.offset.reset=earliest"]


def test_more_brokers_topics_users_and_sql_servers_restart_no_broker():
    assert pods(render(external=ON))["StatefulSet/weir"] == pods(render(external=ON, replicas=5, sql=ON, **DECLARED))["StatefulSet/weir"]


def test_new_setting_restarts_the_brokers():
    assert pods(render())["StatefulSet/weir"] != pods(render(settings={"num.partitions": 2}))["StatefulSet/weir"]


@pytest.mark.parametrize("uses_new", [False, True])
def test_brokers_and_their_clients_trust_both_authorities_while_one_replaces_the_other(tmp_path, uses_new):
    new = Authority(tmp_path / "new")
    objects = render(replicas=1, security={"newAuthoritySecret": "new", "useNewAuthority": uses_new}, **SERVICES)
    objects["Secret/new"] = {"kind": "Secret", "data": {key: base64.b64encode((new.dir / name).read_bytes()).decode()
                                                        for key, name in (("tls.crt", "ca.pem"), ("tls.key", "ca.key"))}}
    assert readers(objects, "new", "tls.key") == {("StatefulSet/weir", "credentials")}

    def mount(name, directory):
        """Writes the files of the pod's first container. Returns its arguments."""
        pod = pods(objects)[name]
        for path, text in files(objects, pod, containers(pod)[0]).items():
            path = Path(path.replace("/etc/", f"{directory}/"))
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text.replace("/etc/", f"{directory}/"))
        return [word.replace("/etc/", f"{directory}/") for word in containers(pod)[0]["args"]]

    [*_, authority_files] = mount("StatefulSet/weir", tmp_path / "broker")
    node = Node(tmp_path / "node", [authority_files, f"secure.admin.password.file={tmp_path}/broker/weir/password"], ["--secure"]).start()
    assert (node.data / "ca.pem").read_text().startswith(Path(new.file).read_text()) == uses_new
    assert (node.data / "ca.pem").read_text().count("BEGIN") == 2
    mount("Job/weir-guard", tmp_path / "job")
    node.weir("cluster cluster-id", "--command-config", tmp_path / "job/weir/client.properties")


def test_only_an_init_container_has_the_key_of_the_authority():
    objects = render(**SERVICES)
    assert readers(objects, "weir-authority", "tls.key") == {("StatefulSet/weir", "credentials")}
    [issuer] = pods(objects)["StatefulSet/weir"]["spec"]["initContainers"]
    assert issuer["name"] == "credentials" and "restartPolicy" not in issuer


@pytest.mark.parametrize("component", ["sql", "ui"])
def test_sql_servers_and_the_page_log_in_as_users_of_their_own(component):
    objects = render(**SERVICES)
    name = f"Deployment/weir-{component}"
    pod = pods(objects)[name]
    [c] = containers(pod)
    [login] = [variable["value"] for variable in c["env"] if variable["name"] == "WEIR_COMMAND_CONFIG"]
    assert f'username="weir-{component}"' in files(objects, pod, c)[login]
    assert name not in dict(readers(objects, "weir-admin", "password"))
    assert dict(readers(objects, f"weir-{component}-user", "password")).keys() == {name, "Job/weir-users"}


def test_sql_servers_may_change_neither_acls_nor_settings():
    assert rights(render(sql=ON), "weir-sql") == {
        "--cluster": {"Describe", "DescribeConfigs"}, "--topic *": {"Read", "Write", "Create", "Delete", "DescribeConfigs"},
        "--group _weir-sql-*": {"Read"}, "--transactional-id _weir-sql-*": {"Write"}}


def test_read_only_page_may_only_read_and_loses_its_other_rights():
    reading, writing = render(ui=ON), render(ui={**ON, "readOnly": False})
    reads, revoked = rights(reading, "weir-ui"), rights(reading, "weir-ui", "--remove")
    assert reads == {"--cluster": {"Describe", "DescribeConfigs"}, "--topic *": {"Read", "DescribeConfigs"}, "--group *": {"Describe"}}
    assert rights(writing, "weir-ui") == {resource: reads.get(resource, set()) | revoked.get(resource, set()) for resource in reads | revoked}
    assert "--cluster" not in revoked and not rights(writing, "weir-ui", "--remove")


def test_users_are_created_while_helm_waits_for_the_pods_that_need_them():
    """A hook would run only afterwards. And Kubernetes would refuse another pod for a job of the same name."""
    first, second = users_job(render(sql=ON)), users_job(render(sql=ON, ui=ON))
    assert "annotations" not in first["metadata"] and first["metadata"]["name"] != second["metadata"]["name"]


def test_values_of_the_last_release_give_the_users_and_the_hook_too(tmp_path):
    """`helm upgrade --reuse-values` leaves out all values that are new."""
    chart = shutil.copytree(CHART, tmp_path / "chart")
    shutil.copy(old_chart(tmp_path) / "values.yaml", chart)
    values = {"sql": ON, "ui": ON, "terminationGracePeriodSeconds": 120}  # its default has changed
    old, new = render(chart=chart, **values), render(**values)
    assert old.keys() == new.keys() and pods(old) == pods(new)


def test_hook_checks_the_brokers_before_all_else_unless_a_value_overrides_it():
    objects = render()
    guard, drain = (objects[f"Job/weir-{name}"]["metadata"]["annotations"] for name in ("guard", "drain"))
    assert guard["helm.sh/hook"] == "pre-upgrade" and int(guard["helm.sh/hook-weight"]) < int(drain["helm.sh/hook-weight"])
    assert "Job/weir-guard" not in render(jobs={"allowBrokerDown": True})


def test_hook_fails_without_a_cluster_and_names_the_value():
    [c] = containers(pods(render())["Job/weir-guard"])
    done = run("env", f"PATH={BIN}:/usr/bin", "WEIR_BOOTSTRAP_SERVERS=127.0.0.1:1", *c["command"], *c["args"], code=1)
    assert "jobs.allowBrokerDown=true" in done.stdout


def test_pod_guards_the_stop_of_its_own_broker_until_30_s_before_its_grace_period_ends(tmp_path):
    def broker(seconds):
        return pods(render(terminationGracePeriodSeconds=seconds))["StatefulSet/weir"]["spec"]["containers"][0]

    (tmp_path / "weir").write_text('#!/bin/sh\necho "$@"; exit 1\n')
    (tmp_path / "weir").chmod(0o755)
    hook = [word.replace("/proc/1/fd/2", str(tmp_path / "log")) for word in broker(200)["lifecycle"]["preStop"]["exec"]["command"]]
    run("env", f"PATH={tmp_path}:/usr/bin", "HOSTNAME=my-2-weir-10", *hook, code=1)
    assert (tmp_path / "log").read_text() == "roll --before-stop 11 --timeout 170\n"
    assert "lifecycle" not in broker(30)


@pytest.mark.parametrize("waits", [True, False])
def test_pod_that_has_waited_for_another_gives_the_dns_time(tmp_path, waits):
    said = "Node 1 puts off its stop for up to 570 s.\n" * waits + "Node 1 may stop: it has no other node to wait for."
    for name, line in ("weir", f"echo '{said}'"), ("sleep", 'echo "sleeps $1"'):
        (tmp_path / name).write_text(f"#!/bin/sh\n{line}\n")
        (tmp_path / name).chmod(0o755)
    broker = pods(render())["StatefulSet/weir"]["spec"]["containers"][0]
    hook = [word.replace("/proc/1/fd/2", "/dev/null") for word in broker["lifecycle"]["preStop"]["exec"]["command"]]
    assert run("env", f"PATH={tmp_path}:/usr/bin", "HOSTNAME=weir-0", *hook).stdout == "sleeps 30\n" * waits


def test_job_notes_users_before_it_creates_them_and_prunes_afterwards_only_on_request():
    def steps(**values):
        return [c["name"] for c in containers(pods(render(**DECLARED, **values))["Job/weir-apply"])]

    assert steps() == ["resize", "note-users", "user-0-add-acl-0", "user-0", "topics"]
    assert steps(pruneUsers=True) == [*steps()[:-1], "prune-users", "topics"]


def test_pruning_keeps_every_user_and_acl_that_the_jobs_create(tmp_path, monkeypatch):
    """And it removes them all when the values no longer have them."""
    def run_jobs(**values):
        objects = render(pruneUsers=True, **values)
        (tmp_path / "users.txt").write_text(objects["ConfigMap/weir-clients"]["data"]["users.txt"])
        jobs = sorted((name for name in objects if name.startswith(("Job/weir-users", "Job/weir-apply"))), reverse=True)
        steps = [c["args"] for name in jobs for c in containers(pods(objects)[name]) if c["args"][0] in ("acls", "configs", "users")]
        return "".join(weir(*(word.replace("/etc/weir", str(tmp_path)) for word in words)).stdout for words in steps)

    node = Node(tmp_path / "node", flags=["--secure"]).start()
    monkeypatch.setenv("WEIR_BOOTSTRAP_SERVERS", node.bootstrap)
    monkeypatch.setenv("WEIR_COMMAND_CONFIG", str(node.data / "client.properties"))
    monkeypatch.setenv("PASSWORD", "secret")
    assert "Removing" not in run_jobs(**SERVICES, **DECLARED) + run_jobs(**SERVICES, **DECLARED)
    assert weir("users").stdout.split() == ["admin", "billing", "weir-monitoring", "weir-sql", "weir-ui"]
    run_jobs()
    assert weir("users").stdout == "admin\n" and weir("acls", "--list").stdout == ""


def test_restore_runs_before_topics_are_created_and_reaches_the_bucket_as_a_broker_does():
    more = {"env": [{"name": "A", "value": "b"}], "extraVolumes": [{"name": "c"}], "extraVolumeMounts": [{"name": "c", "mountPath": "/c"}]}
    objects = render(**RESTORE, **more)
    restore, apply = (objects[f"Job/weir-{name}"]["metadata"]["annotations"] for name in ("restore", "apply"))
    assert restore["helm.sh/hook"] == apply["helm.sh/hook"] and int(restore["helm.sh/hook-weight"]) < int(apply["helm.sh/hook-weight"])
    job, broker = (pods(objects)[name]["spec"] for name in ("Job/weir-restore", "StatefulSet/weir"))
    [c] = job["containers"]
    assert job["serviceAccountName"] == broker["serviceAccountName"] and c["envFrom"] == broker["containers"][0]["envFrom"]
    assert [c["env"][-1:], job["volumes"][-1:], c["volumeMounts"][-1:]] == list(more.values())
    assert "--require-empty" in c["args"] and "Job/weir-restore" not in render()


@pytest.mark.parametrize("zones", ["preferred", "required"])
def test_voters_are_spread_over_zones_beside_the_rules_of_the_user(zones):
    own = {"weight": 1, "podAffinityTerm": {"topologyKey": "a"}}
    key = "preferredDuringSchedulingIgnoredDuringExecution"
    pod = pods(render(replicas=6, voterZones=zones, affinity={"podAntiAffinity": {key: [own]}}))["StatefulSet/weir"]

    def counted(rule):
        labels = [{**pod["metadata"]["labels"], "statefulset.kubernetes.io/pod-name": f"weir-{n}"} for n in range(6)]
        return rule["topologyKey"], [n for n in range(6) if selects(rule["labelSelector"], labels[n])]

    kept, added = pod["spec"]["affinity"]["podAntiAffinity"][key]
    assert kept == own and counted(added["podAffinityTerm"]) == (ZONE, [0, 1, 2])
    required = [(*counted(rule), rule["maxSkew"]) for rule in pod["spec"]["topologySpreadConstraints"] if rule["whenUnsatisfiable"] == "DoNotSchedule"]
    assert required == ([(ZONE, [0, 1, 2], 1)] if zones == "required" else [])


def test_network_policy_opens_each_port_only_to_those_who_need_it():
    app, prometheus = {"name": "app"}, {"name": "prometheus"}
    objects = render(**{**SERVICES, "networkPolicy": {**ON, "clients": [{"podSelector": {"matchLabels": app}}],
                                                      "monitoring": [{"podSelector": {"matchLabels": prometheus}}]}})
    own = {name: pod["metadata"]["labels"] for name, pod in pods(objects).items()}
    for labels, of_brokers, of_sql in [({}, set(), set()), (app, {9092, 8081}, {8088}), (prometheus, {9404}, set()),
                                       (own["StatefulSet/weir"], {9092, 9093}, set()), (own["Job/weir-guard"], {9092, 9093}, set()),
                                       (own["Pod/weir-check"], {9092, 9093}, set()), (own["Deployment/weir-sql"], {9092, 8081}, set()),
                                       (own["Deployment/weir-ui"], {9092, 8081}, set())]:
        assert [open_ports(objects, pod, labels) for pod in ("StatefulSet/weir", "Deployment/weir-sql", "Deployment/weir-ui")] == [
            of_brokers, of_sql, set()], labels


def test_network_policy_with_empty_lists_opens_only_the_port_for_the_outside():
    objects = render(sql=ON, external=ON, networkPolicy={**ON, "clients": [], "monitoring": []})
    assert [open_ports(objects, pod, {}) for pod in ("StatefulSet/weir", "Deployment/weir-sql")] == [{9094}, set()]


def test_prometheus_rule_has_the_alerts_of_the_repository():
    alerts = ROOT / "deploy/monitoring/alerts.yml"
    rule = render(monitoring={"prometheusRule": {**ON, "labels": {"release": "mine"}}})["PrometheusRule/weir"]
    assert rule["spec"] == yaml.safe_load(alerts.read_text()) and rule["metadata"]["labels"]["release"] == "mine"
    assert (CHART / "alerts.yml").samefile(alerts)


def test_the_service_monitor_names_the_cluster_for_the_alerts():
    [endpoint] = render(monitoring={"serviceMonitor": ON})["ServiceMonitor/weir"]["spec"]["endpoints"]
    [label] = endpoint["relabelings"]
    assert label["targetLabel"] == "cluster" and label["replacement"].endswith("/weir")


def test_one_value_gives_kafkas_metric_names_and_the_labels_of_strimzis_dashboard():
    objects = render(monitoring={"serviceMonitor": ON, "kafkaNames": True})
    [endpoint] = objects["ServiceMonitor/weir"]["spec"]["endpoints"]
    labels = {label["targetLabel"]: label.get("replacement") for label in endpoint["relabelings"]}
    assert labels["strimzi_io_cluster"] == "weir" and "kubernetes_pod_name" in labels
    assert "metrics.kafka.names=true" in json.dumps(objects["ConfigMap/weir"])
    assert "metrics.kafka.names" not in json.dumps(render()["ConfigMap/weir"])


def test_default_release_has_no_policy_no_rule_and_no_rights_on_the_api():
    assert {o["kind"] for o in render().values()} == {
        "StatefulSet", "Service", "ServiceAccount", "PodDisruptionBudget", "ConfigMap", "Secret", "Job", "Pod"}
    assert not any(o["apiVersion"].startswith("rbac") for o in render(**EVERYTHING).values())


def test_further_containers_follow_those_of_the_chart():
    first, beside = {"name": "first", "image": "a"}, {"name": "beside", "image": "b"}
    more = {**ON, "extraContainers": [beside]}
    found = pods(render(sql=more, ui=more, extraContainers=[beside], extraInitContainers=[first]))
    assert found["StatefulSet/weir"]["spec"]["initContainers"][0] == first
    for name in "StatefulSet/weir", "Deployment/weir-sql", "Deployment/weir-ui":
        assert found[name]["spec"]["containers"][1:] == [beside]


def test_each_object_and_pod_gets_the_common_annotations_and_its_own():
    def own(text):
        return {"podAnnotations": {"own": text}}

    values = {**EVERYTHING, **own("broker"), "commonAnnotations": {"common": "1"}, "jobs": own("job"), "ui": {**ON, **own("ui")},
              "sql": {**ON, **own("sql"), "service": {"annotations": {"own": "sql"}}}, "service": {"annotations": {"own": "broker"}}}
    objects = render(**values)
    assert all(o["metadata"]["annotations"]["common"] == "1" for o in [*objects.values(), *pods(objects).values()])
    for o in *pods(objects).values(), objects["Service/weir"], objects["Service/weir-sql"]:
        assert o["metadata"]["annotations"]["own"] == o["metadata"]["labels"]["app.kubernetes.io/component"]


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
    values = {**EVERYTHING, "security": {"authoritySecret": "a", "adminSecret": "b"}, "ui": {**ON, "passwordSecret": "c"},
              "sql": {**ON, "tlsSecret": "d", "passwordSecret": "e"}, "monitoring": {"serviceMonitor": ON, "passwordSecret": "f"}}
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
    for selector in filter(None, (o.get("spec", {}).get("selector") or o.get("spec", {}).get("podSelector") for o in first.values())):
        assert not any(selector.get("matchLabels", selector).items() <= pod["metadata"]["labels"].items() for pod in pods(second).values())
