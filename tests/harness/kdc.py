"""A Kerberos realm for tests: MIT's KDC on a free port of 127.0.0.1, with all its files in one directory."""
import os
from pathlib import Path

from harness.ports import free_port
from harness.process import Process, run

REALM = "EXAMPLE.TEST"
CONFIG = """\
[libdefaults]
default_realm = {realm}
dns_lookup_realm = false
dns_lookup_kdc = false
dns_canonicalize_hostname = false
rdns = false
udp_preference_limit = 1
default_ccache_name = FILE:{dir}/tickets
[realms]
{realm} = {{
    kdc = 127.0.0.1:{port}
}}
"""
KDC_CONFIG = """\
[kdcdefaults]
kdc_listen = ""
kdc_tcp_listen = 127.0.0.1:{port}
[realms]
{realm} = {{
    database_name = {dir}/principal
    key_stash_file = {dir}/stash
    acl_file = {dir}/acl
    max_life = 1d
}}
[logging]
kdc = STDERR
"""


class Realm:
    """`with realm:` runs its KDC. Programs find it by self.environment."""

    def __init__(self, directory):
        self.dir = Path(directory)
        self.environment = {**os.environ, "REALM": REALM, "KRB5_CONFIG": f"{self.dir}/krb5.conf",
                            "KRB5_KDC_PROFILE": f"{self.dir}/kdc.conf", "KRB5RCACHEDIR": str(self.dir),
                            "PATH": os.environ["PATH"] + ":/usr/sbin"}
        self._kdc = Process(self.dir, ["krb5kdc", "-n", "-P", self.dir / "kdc.pid"], self.environment)
        port = free_port()
        for name, text in (("krb5.conf", CONFIG), ("kdc.conf", KDC_CONFIG)):
            (self.dir / name).write_text(text.format(realm=REALM, dir=self.dir, port=port))
        self.run("kdb5_util", "create", "-s", "-r", REALM, "-P", "master")

    def run(self, *command, **options):
        """Runs a program in this realm. The options and the result are those of process.run()."""
        return run(*command, env=self.environment, **options)

    def keytab(self, principal, name=None):
        """Creates a principal, or gives it a new key, and returns a file with the key."""
        path = f"{self.dir}/{name or principal.replace('/', '-')}.keytab"
        for query in (f"addprinc -randkey {principal}", f"ktadd -k {path} {principal}"):
            self.run("kadmin.local", "-r", REALM, "-q", query)
        return path

    def tickets(self, principal, keytab, *options):
        """Returns a file with new tickets, as kinit writes it."""
        path = f"{self.dir}/{principal.replace('/', '-')}.tickets"
        self.run("kinit", *options, "-c", path, "-k", "-t", keytab, principal)
        return path

    def __enter__(self):
        self._kdc.start().wait_until("the KDC listens", (self.dir / "kdc.pid").exists)
        return self

    def __exit__(self, *_):
        self._kdc.kill()
