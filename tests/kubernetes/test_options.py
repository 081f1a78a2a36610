"""The options of the chart that the manual's commands leave out, on a real Kubernetes."""
import base64
import contextlib
import json
import re
from types import SimpleNamespace

import pytest

from bucket.buckets import MinioBucket, await_point
from deploy.debian import VERSION
from harness.certificates import NEW_KEY, Authority
from harness.process import Process, run
from harness.wait import until
from kubernetes.chart import CHART, OFF, ON, SERVICES, old_chart
from kubernetes.manual import NODE

pytestmark = [pytest.mark.soak, pytest.mark.root, pytest.mark.no_sanitizer, pytest.mark.timeout(2400)]

NAMESPACE = "options"
DOMAIN = f"{NAMESPACE}.svc.cluster.local"
PASSWORD = "a,b]=c d$(e)"
DEFINITION = """
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: PLURAL.monitoring.coreos.com}
spec:
  group: monitoring.coreos.com
  scope: Namespaced
  names: {kind: KIND, plural: PLURAL}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]
"""


class Namespace:
    """It enforces the restricted profile."""

    def __init__(self, kubernetes, directory):
        self.inside, self.dir = [*kubernetes.inside, "setpriv", "--pdeathsig", "KILL"], directory
        self.kubectl("create", "namespace", NAMESPACE)
        self.kubectl("label", "namespace", NAMESPACE, "pod-security.kubernetes.io/enforce=restricted")
        for kind in "ServiceMonitor", "PrometheusRule":
            self.kubectl("apply", "--filename", "-", input=DEFINITION.replace("KIND", kind).replace("PLURAL", f"{kind.lower()}s"))

    def kubectl(self, *words, **options):
        return run(*self.inside, "kubectl", "--namespace", NAMESPACE, *words, timeout=600, **options).stdout

    def helm(self, *words, **options):
        done = run(*self.inside, "helm", "--namespace", NAMESPACE, *words, timeout=900, **options)
        return done.stdout + done.stderr

    def deploy(self, release="weir", how="--wait", code=0, chart=CHART, **values):
        """Installs a release, or changes these values of it."""
        return self.helm("upgrade", "--install", release, chart, "--reset-then-reuse-values", how, "--values", "-",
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


def running_pod(space, component):
    """Waits until the pods of earlier revisions have gone, and the only one is ready."""
    def find():
        [pod] = space.get("pods", "--selector", f"app.kubernetes.io/component={component}")["items"]
        return pod["status"]["containerStatuses"][0]["ready"] and pod
    return until(f"one pod of {component} runs", find, seconds=600, longest_pause=2, ignore=(ValueError, KeyError))


@contextlib.contextmanager
def open_page(space):
    """Gives a function that sends a request of the page. It returns (status, body)."""
    def find_secret():
        return re.search(r"#secret=(\w+)", space.kubectl("logs", running_pod(space, "ui")["metadata"]["name"]))

    secret = until("it serves", find_secret, seconds=600, longest_pause=2)[1]
    forward = Process(space.dir / f"forward-{secret}",
                      [*space.inside, "kubectl", "--namespace", NAMESPACE, "port-forward", "deployment/weir-ui", ":9400"])
    forward.start()
    port = until("it forwards", lambda: re.search(r"Forwarding from 127.0.0.1:(\d+)", forward.output()))[1]
    yield lambda path, body="", bearer=secret: space.http(f"http://127.0.0.1:{port}/api/{path}", "--data", body, "--oauth2-bearer", bearer)
    forward.kill()


def succeeds(page, path, body=""):
    """Returns what the page's command has printed."""
    status, text = page(path, body)
    assert status == 200 and json.loads(text.splitlines()[-1])["exit"] == 0 and '{"error":{' not in text, text
    return text


def check_ui(space):
    """It needs what check_registry() and check_sql() have created."""
    assert space.http(f"http://{running_pod(space, 'ui')['status']['podIP']}:9400/")[0] == 0
    with open_page(space) as page:
        for path, body, expected in [("topics", "", "orders"), ("offsets?time=latest", "", "orders"), ("configs?topic=orders", "", "retention.ms"),
                                     ("groups", "", "_weir-sql-"), ("consumer-groups", "", "_weir-sql-"), ("subjects", "", "notes-value"),
                                     ("sql", "SELECT n FROM numbers;", "[21]"), ("sql", "SHOW QUERIES;", "DOUBLES")]:
            assert expected in succeeds(page, path, body)
        assert page("topics", bearer="guess")[0] == page("create-topic?topic=new")[0] == 403


def is_refused(space, words, component):
    """Whether the brokers refuse the command to the user of that pod."""
    done = run(*space.inside, "kubectl", "--namespace", NAMESPACE, "exec", running_pod(space, component)["metadata"]["name"], "--",
               "weir", *words.split(), code=None)
    assert done.returncode == 0 or re.search("(?i)authoriz|may not|not allowed", done.stdout + done.stderr), done.stderr
    return done.returncode != 0


def check_own_users(space):
    """The SQL servers and the page may see the cluster's state, but aren't admin."""
    for component in "sql", "ui":
        for words in "acls --list", "configs --describe --entity-type users", "configs --describe --all --broker 1":
            assert not is_refused(space, words, component)
        for words in "acls --add --allow-principal User:thief --cluster", "configs --alter --topic orders --add-config retention.ms=1":
            assert is_refused(space, words, component)
    assert is_refused(space, "topics --create --topic new", "ui")


def check_key_is_hidden(space):
    """No file that the broker can read has the authority's key. Its own key shows that the search works."""
    def search(pem):
        return space.kubectl("exec", "weir-0", "--", "grep", "-rlsF", "-e", pem.splitlines()[2], "/etc", "/run", "/var", "/tmp", "/mnt", "/opt",
                             "/dev/shm", "/proc/1/environ", code=None).split()

    assert search(space.kubectl("exec", "weir-0", "--", "cat", "/etc/weir-credentials/node.key")) == ["/etc/weir-credentials/node.key"]
    assert search(space.secret("weir-authority", "tls.key")) == []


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
    assert space.get("prometheusrule", "weir")["spec"]["groups"][0]["rules"]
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
    for check in check_registry, check_sql, check_ui, check_own_users, check_key_is_hidden, check_monitoring:
        check(space)
    until("the bucket has a sound point", lambda: space.weir("backup verify --config /etc/weir/server.properties"),
          ignore=AssertionError, longest_pause=2)


def test_page_has_the_right_to_write_only_while_it_is_not_read_only(space):
    """The SQL server accepts the page as a writer of its catalog, and runs the page's query."""
    space.deploy(replicas=1, sql=ON, ui={**ON, "readOnly": False})
    with open_page(space) as page:
        succeeds(page, "create-topic?topic=orders")
        succeeds(page, "alter-configs?topic=orders&add-config=retention.ms=86400000")
        succeeds(page, "sql", "CREATE STREAM numbers (n INT) WITH (kafka_topic='orders', value_format='JSON');"
                              "CREATE STREAM doubles WITH (kafka_topic='doubles') AS SELECT 2 * n AS n FROM numbers;"
                              "INSERT INTO numbers VALUES (21);")
        assert "42" in space.weir("consume doubles --from-beginning --max-messages 1 --timeout-ms 120000")
        succeeds(page, "reset?group=billing", "orders,0,1")
    space.deploy(ui={"readOnly": True})
    space.kubectl("wait", "job", "--selector", "app.kubernetes.io/component=users", "--for=condition=Complete", "--timeout=5m")
    assert is_refused(space, "topics --create --topic new", "ui")


def test_upgrade_from_the_last_chart_hides_the_key_and_gives_services_their_users(space):
    """Both charts run the present image. A query that the server has stored as admin goes on."""
    space.create_secret("users", {"password": PASSWORD})
    space.deploy(chart=old_chart(space.dir), image={"tag": VERSION}, replicas=1, registry=ON, sql=ON, ui=ON, topics=[{"topic": "orders"}],
                 users=[{"name": "billing", "passwordSecret": "users", "acls": ["--topic orders --topic doubles --topic notes"]},
                        {"name": "stranger", "passwordSecret": "users"}])
    (space.dir / "ca.pem").write_text(space.secret("weir-authority", "tls.crt"))
    check_registry(space)
    check_sql(space)
    space.deploy()
    for check in check_own_users, check_key_is_hidden, check_ui:
        check(space)
    space.weir("produce orders", input='{"n": 50}\n')
    assert "100" in space.weir("consume doubles --from-beginning --max-messages 2 --timeout-ms 120000")


def test_single_node_grows_to_three_and_a_rollback_drains_or_is_refused(space):
    space.deploy(replicas=1, voterZones="required", topics=[{"topic": "orders", "partitions": 8}])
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
    space.deploy(replicas=1, sql={**ON, "tlsSecret": "sql", "passwordSecret": "new"},
                 security={"authoritySecret": "authority", "intermediate": True, "adminSecret": "old"})
    assert not space.get("secrets", "--selector", "app.kubernetes.io/name=weir")["items"]
    space.deploy(security={"adminSecret": "new"})
    info = f"https://weir-sql.{DOMAIN}:8088/info"
    until("the new password works", lambda: space.http(info, user="admin")[0] == 200, longest_pause=2)
    assert space.http(info, "--user", "admin:from a file")[0] == 401
    space.helm("test", "weir")


def test_three_upgrades_replace_the_authority(space):
    """Each upgrade restarts one broker at a time, so it ends only if the old and the new pods trust each other."""
    def status():
        return " ".join(space.weir("status", code=None).split())

    new = Authority(space.dir)
    new.issue("sql", hosts=f"DNS:weir-sql.{DOMAIN}")
    space.create_secret("new", {"tls.crt": (new.dir / "ca.pem").read_text(), "tls.key": (new.dir / "ca.key").read_text()})
    space.create_secret("sql", {f"tls.{ending}": (new.dir / f"sql.{ending}").read_text() for ending in ("crt", "key")})
    space.deploy(sql=ON, topics=[{"topic": "orders"}])
    space.weir("produce orders", input="first\n")
    space.deploy(security={"newAuthoritySecret": "new"})
    assert "the certificate authority is after step" in status()
    space.deploy(security={"useNewAuthority": True}, sql={"tlsSecret": "sql"})
    assert space.weir("consume orders --from-beginning --max-messages 1") == "first\n"
    space.deploy(security={"authoritySecret": "new", "newAuthoritySecret": "", "useNewAuthority": False})
    assert "authority" not in status()
    assert space.kubectl("exec", "weir-2", "--", "cat", "/var/lib/kafka/data/ca.pem") == (new.dir / "ca.pem").read_text()
    assert space.http(f"https://weir-sql.{DOMAIN}:8088/healthcheck")[0] == 200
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
    assert "jobs.allowBrokerDown=true" in space.deploy(code=1, settings={"num.partitions": 2})
    space.deploy(settings={"num.partitions": 2}, jobs={"allowBrokerDown": True})
    assert space.weir("consume orders --from-beginning --max-messages 1") == "first\n"


def test_lost_cluster_is_restored_once_and_its_former_users_are_removed(space):
    """The new cluster learns from the backup which users the chart has made."""
    def users():
        return space.weir("users list").split()

    bucket = NodeBucket(space.dir / "minio", host=NODE, prefix=space.inside)
    space.create_secret("bucket", {"AWS_ACCESS_KEY_ID": bucket.KEY, "AWS_SECRET_ACCESS_KEY": bucket.SECRET})
    space.create_secret("users", {"password": PASSWORD})
    billing, former = ({"name": name, "passwordSecret": "users", "acls": ["--producer --topic orders"]} for name in ("billing", "former"))
    place = {"url": bucket.url, "endpoint": bucket.endpoint, "credentialsSecret": "bucket"}
    values = {"replicas": 1, "topics": [{"topic": "orders"}], "settings": {"backup.interval.ms": 2000}}
    space.deploy(**values, bucket=place, users=[billing, former])
    space.weir("users create by-hand --password secret")
    space.weir("produce orders", input="first\n")
    old_id = space.weir("cluster cluster-id").split()[-1]
    await_point(bucket, SimpleNamespace(id=old_id))
    space.helm("uninstall", "weir", "--wait")
    space.kubectl("delete", "pvc,secret,job,pod", "--selector", "app.kubernetes.io/instance=weir")

    space.deploy(**values, bucket={**place, "restoreFrom": old_id}, users=[billing])
    assert "The restore is finished" in space.kubectl("logs", "job/weir-restore")
    assert users() == ["billing", "by-hand", "former"]
    declared = space.kubectl("get", "configmap", "weir-clients", "--output", r"jsonpath={.data.users\.txt}")
    assert "No longer declared: the user former." in space.weir("users track --dry-run /dev/stdin", input=declared)
    space.weir("produce orders", input="second\n")
    space.deploy(pruneUsers=True)
    assert "nothing was changed" in space.kubectl("logs", "job/weir-restore")
    assert space.weir("consume orders --from-beginning --max-messages 2") == "first\nsecond\n"
    assert users() == ["billing", "by-hand"] and "former" not in space.weir("acls --list")
