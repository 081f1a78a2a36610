"""Follows "Replace the authority without an outage" in docs/security.md, with real nodes and clients."""
import contextlib
import os
import re
import shutil

import pytest

from harness import ROOT, clients, documents
from harness.certificates import Authority
from harness.cleanup import at_end
from harness.load import Load, Reader, check_stored, read_all
from harness.node import WEIR, Brokers, Node, weir
from harness.ports import free_port
from harness.process import Process, run
from harness.wait import until

MODULES = {"PLAIN": "plain.PlainLoginModule", "SCRAM-SHA-512": "scram.ScramLoginModule"}
# The moments of one node's restart at which a test can kill `weir authority`.
MOMENTS = ["before the copy", "after the copy", "while the node is down", "after the start"]


def login_flags(directory, ca, user, password, mechanism="PLAIN"):
    path = directory / "login.properties"
    path.write_text(f"security.protocol=SASL_SSL\nssl.truststore.location={ca}\nsasl.mechanism={mechanism}\n"
                    f'sasl.jaas.config=org.apache.kafka.common.security.{MODULES[mechanism]} required username="{user}" password="{password}";\n')
    return ["--command-config", path]


def credentials_of(directory, files):
    """The directory into which a node's credentials were issued from these authority files."""
    directory.mkdir(exist_ok=True)
    weir("server", "--data", directory / "data", "--secure", "--issue-credentials", "--set", f"secure.credentials.dir={directory}",
         "--set", "secure.authority.files=" + ",".join(map(str, files)))
    return directory


class Site(Brokers):
    """Secured nodes, of which three vote, and an operator's desk with a copy of their authority.pem. Clients log in as billing."""

    def __init__(self, directory, n=3):
        machines = ",".join(f"127.0.0.1:{free_port()}" for _ in range(3))
        self.dir, self.file = directory, directory / "authority.pem"
        self.nodes = {i: Node(directory / str(i), ["quorum.election.ms=1000"],
                              ["--secure", "--cluster" if i <= 3 else "--join", machines, "--node-id", i]) for i in range(1, n + 1)}
        self.first, *others = self.nodes.values()
        self.bootstrap = ",".join(node.bootstrap for node in self.nodes.values())
        self.first.start(wait=False).wait_until("it has an authority", (self.first.data / "authority.pem").exists)
        shutil.copy(self.first.data / "authority.pem", self.file)
        for node in others:
            node.data.mkdir(exist_ok=True)
            shutil.copy(self.file, node.data)
            node.start(wait=False)
        for node in self.nodes.values():
            node.wait_ready()
        self.fetches, self.workers, self.loads = 0, [], []
        self.fetch_files()
        self.weir("configs --alter --user billing --add-config SCRAM-SHA-512=[password=SECRET]", *self.admin)
        self.weir("acls --add --allow-principal User:billing --producer --consumer --topic orders --group test", *self.admin)
        self.weir("topics --create --topic orders --replica-assignment 1:2:3,2:3:1,3:1:2", *self.admin)
        # --exec writes a node's id into one pipe, and waits for a line from the other.
        self.asked, self.answer = (self._pipe(name) for name in ("asked", "answer"))
        self.exec = f"echo {{id}} > {directory}/asked; read line < {directory}/answer"

    def _pipe(self, name):
        os.mkfifo(self.dir / name)
        pipe = os.open(self.dir / name, os.O_RDWR | os.O_NONBLOCK)
        at_end(lambda: os.close(pipe))
        return pipe

    def fetch_files(self):
        """From now on, admin and new clients use the files that the first node has now."""
        self.fetches += 1
        self.files = self.dir / f"files-{self.fetches}"
        self.files.mkdir()
        for name in "client.properties", "ca.pem":
            shutil.copy(self.first.data / name, self.files)
        self.admin = ["--command-config", self.files / "client.properties"]
        self.admin_password = re.search(r'password="(\w+)"', (self.files / "client.properties").read_text())[1]
        self.client_login = {"security.protocol": "SASL_SSL", "ssl.ca.location": str(self.files / "ca.pem"),
                             "sasl.mechanism": "SCRAM-SHA-512", "sasl.username": "billing", "sasl.password": "SECRET"}

    def start_clients(self):
        clients.wait_in_sync(self, "orders")
        self.loads.append(Load(self, "orders", f"load{len(self.loads)}", pause=0.01).start())
        self.reader = Reader(self, "orders").start()
        self.loads[-1].wait_acked()

    def end_clients(self):
        """Fails if the producer or the consumer has seen a failure, or can't go on."""
        self.loads[-1].wait_acked()
        self.loads[-1].end()
        stored = read_all(self, "orders")
        check_stored(self.loads, stored)
        self.reader.end_with(stored)

    def _next_node(self):
        with contextlib.suppress(BlockingIOError):
            return self.nodes[int(os.read(self.asked, 100))]

    def _restart(self, node, copies):
        """Does the work of --exec, and yields at each of MOMENTS."""
        yield
        if copies:
            shutil.copy(self.file, node.data)
        yield
        node.kill() if self.crashes or not node.alive() else node.stop()
        yield
        node.start(wait=False)
        yield

    def step(self, action, *flags, kill=None, copies=True, code=0):
        """Runs `weir authority`, and returns its output. kill: one of MOMENTS, at which the command is killed in its first restart.
        That node then crashes, instead of stopping cleanly."""
        command = Process(self.dir / "desk", [WEIR, "authority", action, "-b", self.bootstrap, "--file", self.file, "--exec", self.exec, *flags])
        command.start()
        self.crashes = kill is not None
        while (node := until("the command wants a restart, or ends", lambda: self._next_node() or not command.alive(), state=command.tail)) is not True:
            for moment, _ in zip(MOMENTS, self._restart(node, copies)):
                if moment == kill:
                    command.kill()
                    break
            os.write(self.answer, b"\n")
        assert kill and not command.popen or command.wait() == code, command.output()
        return " ".join(command.output().split())

    def status(self):
        """What `weir status` says about the authority."""
        return " ".join(f["what"] for f in self.json("status", *self.admin, code=None)["findings"] if "authority" in f["what"])

    def is_refused(self, node, *login):
        done = node.weir("cluster cluster-id", *login_flags(self.dir, self.files / "ca.pem", *login), code=None)
        assert done.returncode == 0 or "Authentication failed" in done.stderr, done.stderr
        return done.returncode != 0


def replace_authority(site, kills):
    """kills: for each step, the moments at which its command is killed, one run after the other."""
    def take(action, number):
        for moment in kills[number - 1]:
            site.step(action, kill=moment)
        assert f"Step {number} of 3 is done" in site.step(action)

    old_files, old_admin = site.admin, site.admin_password
    old_node = (credentials_of(site.dir / "issued", [site.file]) / "node.password").read_text()
    assert not site.is_refused(site.first, "weir-node", old_node)
    site.start_clients()
    take("add", 1)
    assert "after step 1 of 3" in site.status()
    site.end_clients()  # these had only the old certificate

    site.fetch_files()
    site.start_clients()
    take("switch", 2)
    assert "after step 2 of 3" in site.status(), "admin's old password still works"
    site.weir("consume orders --from-beginning --max-messages 1", *site.admin)  # its librdkafka needs the file's second certificate
    site.fetch_files()
    take("finish", 3)
    assert site.status() == ""
    site.end_clients()

    site.fetch_files()
    assert (site.files / "ca.pem").read_text().count("BEGIN") == 1
    assert "certificate" in site.first.weir("cluster cluster-id", *old_files, code=1).stderr
    for node in site.nodes.values():
        assert (node.data / "authority.pem").read_text().count("BEGIN") == 2, "one key and its certificate"
        assert not site.is_refused(node, "admin", site.admin_password)
        for login in ("admin", old_admin, "SCRAM-SHA-512"), ("admin", old_admin), ("weir-node", old_node):
            assert site.is_refused(node, *login), login
    repeated = site.step("finish")
    assert "No replacement is under way" in repeated and "Restarting" not in repeated and "is done" not in repeated

    manual = documents.prompted(documents.sections((ROOT / "docs/manual.md").read_text())["Connect an application"])
    [recipe] = [command for _, command in manual if "> billing.properties" in command]
    run("sh", "-c", recipe, cwd=site.files)
    site.weir("topics --describe --topic orders", "--command-config", site.files / "billing.properties")


def test_clients_see_no_failure_and_the_old_passwords_end_although_each_step_is_killed(tmp_path):
    replace_authority(Site(tmp_path), [["after the copy"], ["while the node is down"], ["after the start"]])


def test_a_step_that_cannot_succeed_stops_at_once_and_says_what_can(tmp_path):
    site = Site(tmp_path, 4)
    assert "`weir authority add` comes first" in site.step("finish", code=1)
    clients.wait_in_sync(site, "orders")
    said = site.step("add", copies=False, code=1)
    assert said.count("Restarting node") == 1 and "--exec must copy that file" in said

    site.exec = "false {id}"
    for down, hint, nodes in (4, "To go on without node 4", "1,2,3"), (3, "No other node can restart now", "3,1,2"):
        site.nodes[down].stop()
        until("the node counts as down", lambda: "which is down" in site.step("add", "--nodes", down, "--dry-run"))
        said = site.step("add", "--nodes", f"1,2,3,{down}", code=1)
        assert hint in said and said.endswith(f"--nodes {nodes}"), said


@pytest.mark.soak
def test_each_step_continues_after_a_kill_at_any_moment_and_the_new_authority_can_be_replaced_too(tmp_path):
    site = Site(tmp_path)
    replace_authority(site, [MOMENTS] * 3)
    replace_authority(site, [MOMENTS[::-1]] * 3)


@pytest.mark.soak
def test_a_step_waits_for_the_last_one_on_all_nodes_that_run_and_step_2_can_be_undone(tmp_path):
    site = Site(tmp_path)
    assert "`weir authority add` comes first" in site.step("switch", code=1)
    stale = site.file.read_text()
    assert "node 2 doesn't run with" in site.step("add", "--nodes", 2, copies=False, code=1)
    assert "still lack this step: 2,3" in site.step("add", "--nodes", 1)
    assert "in step 1 of 3 (add), which nodes 2 and 3 still lack" in site.status()
    assert "node 2 lacks the previous step" in site.step("switch", code=1)
    assert "`weir authority switch` comes first" in site.step("finish", code=1)

    site.file.write_text(stale)
    assert "node 1 has an authority that the file lacks" in site.step("add", code=1)
    shutil.copy(site.first.data / "authority.pem", site.file)
    site.step("add")
    with_old_certificate = site.admin
    site.fetch_files()
    site.step("switch", "--nodes", 1)
    assert "in step 2 of 3 (switch), which nodes 2 and 3 still lack" in site.status()
    assert "node 2 lacks the previous step" in site.step("finish", code=1)
    site.first.weir("cluster cluster-id", *with_old_certificate, code=1)
    site.step("switch-back")
    site.first.weir("cluster cluster-id", *with_old_certificate)


@pytest.mark.soak
def test_a_machine_that_is_down_for_all_steps_is_refused_until_it_gets_the_file(tmp_path):
    site = Site(tmp_path, 4)
    away = site.nodes[4]
    away.kill()
    for action in "add", "switch", "finish":
        assert "still lack this step: 4" in site.step(action, "--nodes", "1,2,3")
    away.start(wait=False).wait_for_output("certificate")
    assert not away.is_ready()
    assert "Node 4 is back" in site.step("finish")
    away.wait_ready()


def test_the_order_of_supplied_authorities_says_which_one_a_node_uses(tmp_path):
    """The node has only the credentials that another process has issued, as in the chart."""
    old, new = (Authority(tmp_path / name) for name in ("old", "new"))
    files = {ca: [ca.file, ca.dir / "ca.key"] for ca in (old, new)}
    passwords = {ca: {user: (credentials_of(tmp_path / "issued", files[ca]) / name).read_text()
                      for user, name in (("admin", "admin.password"), ("weir-node", "node.password"))} for ca in (old, new)}
    node = Node(tmp_path / "node", [f"secure.credentials.dir={tmp_path}/issued"], ["--secure"])
    for listed in [old, new], [new, old], [new]:
        credentials_of(tmp_path / "issued", [path for ca in listed for path in files[ca]])
        node.start()
        for ca in old, new:
            for user, password in passwords[ca].items():
                node.weir("cluster cluster-id", *login_flags(tmp_path, listed[0].file, user, password), code=int(ca not in listed))
        assert (node.data / "ca.pem").read_text().count("BEGIN") == len(listed)
        node.stop()
