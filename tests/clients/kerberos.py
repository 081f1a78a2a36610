"""Clients log in by Kerberos (the SASL mechanism GSSAPI) with tickets of a real KDC, with and without TLS. Who has an old key, no principal,
an expired ticket or a principal that no rule is for, is refused.

    kerberos.py [CLIENT...]        with V=asan against that build"""
import os
import select
import socket
import subprocess
import sys
import time

import security
import toolchain
from certificates import Authority
from kafka import BUILD, CLUSTER
from kdc import Realm
from nodes import ROOT, Node, free_ports, fresh

CLIENTS = {
    "java": security.CLIENTS["java"],
    "librdkafka": lambda: [toolchain.DEBIAN_PYTHON, os.path.join(security.HERE, "python", "login_confluent.py")],
    "franz-go": security.CLIENTS["franz-go"],
    "sarama": security.CLIENTS["sarama"],
}
LOGIN = ("com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true "
         'keyTab="{keytab}" principal="kafka/localhost";')
SETTINGS = """\
process.roles=broker,controller
node.id=1
listeners=PLAINTEXT://127.0.0.1:{port},SASL_PLAINTEXT://localhost:{sasl},SASL_SSL://localhost:{both},OLD://localhost:{old},\
CONTROLLER://127.0.0.1:{controller}
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL,OLD:SASL_PLAINTEXT,\
CONTROLLER:PLAINTEXT
controller.listener.names=CONTROLLER
controller.quorum.voters=1@127.0.0.1:{controller}
log.dirs={data}
ssl.keystore.location={keys}
sasl.enabled.mechanisms=GSSAPI
sasl.kerberos.service.name=kafka
sasl.jaas.config={login}
listener.name.old.gssapi.sasl.jaas.config={old_login}
"""


class Kerberized(Node):
    """A weir node whose listeners want GSSAPI. The keytab of the listener OLD has a key that the KDC has replaced since."""

    def __init__(self, directory, realm, authority):
        super().__init__("weir", directory)
        names = ("sasl", "both", "old", "controller")
        self.ports = dict(zip(names, free_ports(len(names))))
        self.realm = realm
        self.config = os.path.join(directory, "server.properties")
        old, new = (realm.keytab("kafka/localhost", name) for name in ("old", "new"))
        with open(self.config, "w") as f:
            f.write(SETTINGS.format(port=self.port, data=self.data, keys=authority.issue("broker"),
                                    login=LOGIN.format(keytab=new), old_login=LOGIN.format(keytab=old), **self.ports))
        self.binary = os.path.join(ROOT, "build", os.environ.get("V", "opt"), "weir")
        subprocess.run([self.binary, "storage", "format", "-t", CLUSTER, "-c", self.config], check=True, capture_output=True)

    def command(self):
        return [self.binary, "server", "--config", self.config]

    def environment(self):
        return self.realm.environment


def expired(realm, keytab):
    """Tickets whose time is over, and that nobody takes any more. Returns their file."""
    out = realm.tickets("alice", keytab, "-l", "1s")
    while subprocess.run(["kvno", "-q", "-c", out, "kafka/localhost"], env=realm.environment, capture_output=True,
                         check=False).returncode == 0:
        time.sleep(0.1)
    return out


def cases(node, realm):
    """The logins that a client tries, and the expected result of each."""
    sasl, both, old = ((node.ports["sasl"], "SASL_PLAINTEXT", "GSSAPI"), (node.ports["both"], "SASL_SSL", "GSSAPI"),
                       (node.ports["old"], "SASL_PLAINTEXT", "GSSAPI"))
    replaced, alice, nobody = realm.keytab("alice", "replaced"), realm.keytab("alice"), realm.keytab("nobody")
    realm.run("kadmin.local", "-q", "delprinc -force nobody")
    return [((*sasl, "alice", alice), "ok"), ((*both, "alice", alice), "ok"),
            ((*sasl, "kafka/localhost", os.path.join(realm.dir, "new.keytab")), "ok"),
            ((*sasl, "alice", replaced), "refused"), ((*sasl, "nobody", nobody), "refused"),
            ((*sasl, "one/two/three", realm.keytab("one/two/three")), "refused"), ((*old, "alice", alice), "refused"),
            ((*sasl, "alice", expired(realm, alice)), "refused")]


def replay(node, realm):
    """Whoever has listened to a login can't repeat it. Returns what was wrong, or None."""
    config, sent = os.path.join(realm.dir, "client.properties"), bytearray()
    with open(config, "w") as f:
        f.write("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=GSSAPI\nsasl.kerberos.service.name=kafka\nsasl.jaas.config="
                + LOGIN.format(keytab=os.path.join(realm.dir, "new.keytab")) + "\n")
    with socket.create_server(("127.0.0.1", 0)) as door:
        tool = subprocess.Popen([node.binary, "topics", "--list", "--bootstrap-server", f"localhost:{door.getsockname()[1]}",
                                 "--command-config", config], env=realm.environment, stdout=subprocess.PIPE,
                                stderr=subprocess.STDOUT)
        with door.accept()[0] as client, socket.create_connection(("127.0.0.1", node.ports["sasl"])) as server:
            while True:
                ready = select.select([client, server], [], [], 30)[0]
                data = ready[0].recv(65536) if ready else b""
                if not data:
                    break
                (server if ready[0] is client else client).sendall(data)
                sent += data if ready[0] is client else b""
        said = tool.communicate(timeout=30)[0]
    if tool.returncode:
        return f"the first login failed: {said}"
    with socket.create_connection(("127.0.0.1", node.ports["sasl"]), timeout=30) as server:
        server.sendall(sent)
        with server.makefile("rb") as answers:
            n = 0
            while size := answers.read(4):
                answers.read(int.from_bytes(size, "big"))
                n += 1
    # ApiVersions and SaslHandshake are answered. As in Kafka, the token closes the connection, because a client should log in again.
    end = time.monotonic() + 30
    while "Request is a replay" not in node.tail() and time.monotonic() < end: # log lines may come later
        time.sleep(0.02)
    return None if n == 2 and time.monotonic() < end else f"{n} answers; {node.tail()[-300:]}"


def run(tally, names=tuple(CLIENTS)):
    directory = fresh(os.path.join(BUILD, "kerberos"))
    authority, realm = Authority(os.path.join(directory, "authority")), Realm(os.path.join(directory, "realm"))
    with realm, Kerberized(os.path.join(directory, "node"), realm, authority) as node:
        asked = cases(node, realm)
        tally.test("kerberos/replay", replay(node, realm))
        for name in names:
            command = security.prepare(name, CLIENTS)
            found = security.attempt(command, authority, asked, realm.environment)
            if isinstance(found, str):
                tally.skip(f"kerberos/{name}", found)
                continue
            for case, problem in found:
                tally.test(f"kerberos/{name}/{case}", problem)


if __name__ == "__main__":
    from tally import Tally
    t = Tally()
    run(t, sys.argv[1:] or tuple(CLIENTS))
    sys.exit(t.end())
