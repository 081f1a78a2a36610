"""The options of the chart that the manual's commands leave out, on a real Kubernetes."""
import base64
import json
import re

import pytest

from bucket.buckets import MinioBucket
from harness.certificates import NEW_KEY, Authority
from harness.process import Process, run
from harness.wait import until
from kubernetes.chart import CHART, OFF, ON, SERVICES
from kubernetes.manual import NODE

pytestmark = [pytest.mark.soak, pytest.mark.root, pytest.mark.no_sanitizer, pytest.mark.timeout(2400)]

NAMESPACE = "options"
DOMAIN = f"{NAMESPACE}.svc.cluster.local"
PASSWORD = "a,b]=c d$(e)"
SERVICE_MONITORS = """
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: servicemonitors.monitoring.coreos.com}
spec:
  group: monitoring.coreos.com
  scope: Namespaced
  names: {kind: ServiceMonitor, plural: servicemonitors}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]
"""


class Namespace:
    """It enforces the restricted profile."""

    def __init__(self, kubernetes, directory):
        self.inside, self.dir = [*kubernetes.inside, "setpriv", "--pdeathsig", "KILL"], directory
        self.kubectl("create", "namespace", NAMESPACE)
        self.kubectl("label", "namespace", NAMESPACE, "pod-security.kubernetes.io/enforce=restricted")
        self.kubectl("apply", "--filename", "-", input=SERVICE_MONITORS)

    def kubectl(self, *words, **options):
        return run(*self.inside, "kubectl", "--namespace", NAMESPACE, *words, timeout=600, **options).stdout

    def helm(self, *words, **options):
        done = run(*self.inside, "helm", "--namespace", NAMESPACE, *words, timeout=900, **options)
        return done.stdout + done.stderr

    def deploy(self, release="weir", how="--wait", code=0, **values):
        """Installs a release, or changes these values of it."""
        return self.helm("upgrade", "--install", release, CHART, "--reset-then-reuse-values", how, "--values", "-",
                         input=json.dumps(values), code=code)

    def get(self, *words):
        return json.loads(self.kubectl("get", *words, "--output", "json"))

    def secret(self, name, key):
        return base64.b64decode(self.get("secret", name)["data"][key]).decode()

    def create_secret(self, name, data):
        self.kubectl("create", "secret", "generic", name, *(f"--from-literal={key}={value}" for key, value in data.items()))

    def weir(self, words, pod="weir-0", **options):
        return self.kubectl("exec", "--stdin", pod, "--", "weir", *words.split(), **options)

    def replicas(self):
        """The set of brokers of each partition of the topic orders."""
        return [set(map(int, ids.split(","))) for ids in re.findall(r"(?<!ing )Replicas: ([\d,]+)", self.weir("topics describe orders"))]

    def http(self, url, *flags, user=None):
        """(status, body). The status is 0 without a connection."""
        login = ["--user", f"{user}:{PASSWORD}"] if user else []
        trust = ["--cacert", self.dir / "ca.pem"] if url.startswith("https") else []
        text = run(*self.inside, "curl", "--silent", "--noproxy", "*", *trust, "--write-out", "%{http_code}",
                   *login, *flags, url, code=None).stdout
        return int(text[-3:]), text[:-3]


class NodeBucket(MinioBucket):
    """Only pods and the node reach it."""

    def _is_ready(self):
        return "API: http" in self.output()


@pytest.fixture
def space(kubernetes, tmp_path):
    return Namespace(kubernetes, tmp_path)


def check_registry(space):
    url = f"https://weir.{DOMAIN}:8081/subjects/notes-value/versions"
    statuses = [space.http(url, "--json", json.dumps({"schema": '"string"'}), user=user)[0] for user in (None, "stranger", "billing")]
    assert statuses == [401, 403, 200]
    assert "notes-value" in space.weir("schemas list", pod="deployment/weir-sql")


def check_sql(space):
    def execute(statement, user):
        return space.http(f"https://weir-sql.{DOMAIN}:8088/ksql", "--json", json.dumps({"ksql": statement}), user=user)

    declare = "CREATE STREAM numbers (n INT) WITH (kafka_topic='orders', value_format='JSON');"
    assert [execute(declare, user)[0] for user in (None, "stranger", "billing")] == [401, 403, 200]
    status, text = execute("CREATE STREAM doubles WITH (kafka_topic='doubles') AS SELECT 2 * n AS n FROM numbers;", "billing")
    assert status == 200, text
    space.weir("produce orders", input='{"n": 21}\n')
    assert "42" in space.weir("consume doubles --from-beginning --max-messages 1 --timeout-ms 120000")


def check_ui(space):
    [pod] = space.get("pods", "--selector", "app.kubernetes.io/component=ui")["items"]
    secret = until("it serves", lambda: re.search(r"#secret=(\w+)", space.kubectl("logs", "deployment/weir-ui")), longest_pause=2)[1]
    assert space.http(f"http://{pod['status']['podIP']}:9400/")[0] == 0
    forward = Process(space.dir / "forward", [*space.inside, "kubectl", "--namespace", NAMESPACE, "port-forward", "deployment/weir-ui", 9400])
    forward.start().wait_for_output("Forwarding")
    api, post = "http://127.0.0.1:9400/api", ["--data", "", "--oauth2-bearer"]
    assert "orders" in space.http(f"{api}/topics", *post, secret)[1]
    assert space.http(f"{api}/topics", *post, "guess")[0] == space.http(f"{api}/create-topic?topic=new", *post, secret)[0] == 403


def check_monitoring(space):
    """Follows the ServiceMonitor as the Prometheus Operator would."""
    monitor = space.get("servicemonitor", "weir")["spec"]
    [endpoint], selector = monitor["endpoints"], ",".join(map("=".join, monitor["selector"]["matchLabels"].items()))
    [targets] = space.get("endpointslices", "--selector", selector)["items"]
    [port], [target] = [port["port"] for port in targets["ports"] if port["name"] == endpoint["port"]], targets["endpoints"]
    assert targets["metadata"]["labels"][monitor["jobLabel"]] == "weir"
    assert space.secret(**endpoint["tlsConfig"]["ca"]["secret"]) == (space.dir / "ca.pem").read_text()
    login = ":".join(space.secret(**endpoint["basicAuth"][key]) for key in ("username", "password"))
    host = f"{endpoint['tlsConfig']['serverName']}:{port}"
    assert 'topic="orders"' in space.http(f"{endpoint['scheme']}://{host}/metrics", "--resolve", f"{host}:{target['addresses'][0]}",
                                          "--user", login)[1]
    page = f"https://weir.{DOMAIN}:9404/"
    assert [space.http(page)[0], space.http(page, user="billing")[0], space.http(page, "--user", login)[0]] == [401, 403, 200]


def test_each_service_works_and_gives_callers_only_their_own_rights(space):
    bucket = NodeBucket(space.dir / "minio", host=NODE, prefix=space.inside)
    space.create_secret("bucket", {"AWS_ACCESS_KEY_ID": bucket.KEY, "AWS_SECRET_ACCESS_KEY": bucket.SECRET})
    space.create_secret("users", {"password": PASSWORD})
    space.deploy(**SERVICES, replicas=1, topics=[{"topic": "orders"}], settings={"backup.interval.ms": 5000},
                 bucket={"url": bucket.url, "endpoint": bucket.endpoint, "credentialsSecret": "bucket"},
                 users=[{"name": "billing", "passwordSecret": "users", "acls": ["--topic orders --topic doubles --topic notes"]},
                        {"name": "stranger", "passwordSecret": "users"}])
    (space.dir / "ca.pem").write_text(space.secret("weir-authority", "tls.crt"))
    for check in check_registry, check_sql, check_ui, check_monitoring:
        check(space)
    until("the bucket has a sound point", lambda: space.weir("backup verify --config /etc/weir/server.properties"),
          ignore=AssertionError, longest_pause=2)


def test_single_node_grows_to_three_and_a_rollback_drains_or_is_refused(space):
    space.deploy(replicas=1, topics=[{"topic": "orders", "partitions": 8}])
    space.weir("produce orders", input="first\n")
    space.deploy(replicas=3)
    assert space.replicas() == [{1, 2, 3}] * 8
    assert "min.insync.replicas=2" in space.weir("configs --describe --all --topic orders")
    space.deploy(replicas=4)
    until("the fourth broker has replicas", lambda: 4 in set.union(*space.replicas()), seconds=300, longest_pause=3)
    space.helm("rollback", "weir", 2, "--wait")
    assert space.replicas() == [{1, 2, 3}] * 8
    assert "weir-3" not in space.weir("cluster list-endpoints --include-fenced-brokers")
    assert "a controller that votes" in space.helm("rollback", "weir", 1, "--wait", code=1)
    assert space.get("statefulset", "weir")["spec"]["replicas"] == 3
    assert space.weir("consume orders --from-beginning --max-messages 1") == "first\n"


def test_existing_secrets_serve_and_admin_can_get_another_password(space):
    def pair(name):
        return {f"tls.{ending}": (root.dir / f"{name}.{ending}").read_text() for ending in ("crt", "key")}

    root = Authority(space.dir)
    root.openssl("req", "-x509", *NEW_KEY, "-keyout", "weir.key", "-out", "weir.crt", "-subj", "/CN=weir", "-CA", "ca.pem", "-CAkey", "ca.key")
    root.issue("sql", hosts=f"DNS:weir-sql.{DOMAIN}")
    space.create_secret("authority", {**pair("weir"), "ca.crt": (root.dir / "ca.pem").read_text()})
    space.create_secret("sql", pair("sql"))
    space.create_secret("old", {"password": "from a file\n"})
    space.create_secret("new", {"password": PASSWORD})
    space.deploy(replicas=1, sql={**ON, "tlsSecret": "sql"}, security={"authoritySecret": "authority", "intermediate": True, "adminSecret": "old"})
    assert not space.get("secrets", "--selector", "app.kubernetes.io/name=weir")["items"]
    space.deploy(security={"adminSecret": "new"})
    info = f"https://weir-sql.{DOMAIN}:8088/info"
    until("the new password works", lambda: space.http(info, user="admin")[0] == 200, longest_pause=2)
    assert space.http(info, "--user", "admin:from a file")[0] == 401
    space.helm("test", "weir")


def test_open_release_and_a_secure_one_with_a_long_name_share_a_namespace(space):
    long_name = "x" * 53
    space.deploy(long_name, how="--wait=hookOnly", replicas=1, topics=[{"topic": "secret"}])
    space.deploy(**SERVICES, security=OFF, replicas=1, topics=[{"topic": "orders"}], external={**ON, "firstNodePort": 31000})
    for release in long_name, "weir":
        space.helm("test", release)
    metadata = run(*space.inside, "kcat", "-L", "-b", f"{NODE}:31000").stdout
    assert f"broker 1 at {NODE}:31000" in metadata and "orders" in metadata and "secret" not in metadata
    for address in f"weir.{DOMAIN}:8081/subjects", f"weir.{DOMAIN}:9404/", f"weir-sql.{DOMAIN}:8088/info":
        assert space.http(f"http://{address}")[0] == 200


def test_upgrade_mends_a_cluster_that_a_wrong_setting_has_stopped(space):
    space.deploy(replicas=1, topics=[{"topic": "orders"}])
    space.weir("produce orders", input="first\n")
    space.deploy(how="--no-hooks", settings={"num.partitions": "many"})
    until("the pod's status names the setting", lambda: "num.partitions" in str(space.get("pod", "weir-0")["status"]),
          ignore=AssertionError, longest_pause=2)
    space.deploy(settings={"num.partitions": 2})
    assert space.weir("consume orders --from-beginning --max-messages 1") == "first\n"
