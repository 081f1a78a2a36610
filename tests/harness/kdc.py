"""A Kerberos realm for tests: MIT's KDC on a free port of 127.0.0.1, with all its files in one directory."""
import os
import subprocess
import time

from harness.ports import free_port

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
kdc = FILE:{dir}/kdc.log
"""


class Realm:
    """`with realm:` runs its KDC. Programs find it by self.environment."""

    def __init__(self, directory):
        self.dir = directory
        os.makedirs(directory)
        self.process = None
        self.environment = {**os.environ, "REALM": REALM, "KRB5_CONFIG": os.path.join(directory, "krb5.conf"),
                            "KRB5_KDC_PROFILE": os.path.join(directory, "kdc.conf"),
                            "KRB5RCACHEDIR": directory,
                            "PATH": os.environ["PATH"] + ":/usr/sbin"}
        port = free_port()
        for name, text in (("krb5.conf", CONFIG), ("kdc.conf", KDC_CONFIG)):
            with open(os.path.join(directory, name), "w") as f:
                f.write(text.format(realm=REALM, dir=directory, port=port))
        self.run("kdb5_util", "create", "-s", "-r", REALM, "-P", "master")

    def run(self, *command, stdin="", **more):
        done = subprocess.run(command, input=stdin, capture_output=True, text=True, env={**self.environment, **more})
        if done.returncode:
            raise RuntimeError(f"{' '.join(command)}: {done.stdout}{done.stderr}")
        return done.stdout

    def keytab(self, principal, name=None):
        """Creates a principal, or gives it a new key, and returns a file with the key."""
        out = os.path.join(self.dir, f"{name or principal.replace('/', '-')}.keytab")
        admin = ("kadmin.local", "-r", REALM, "-q")
        self.run(*admin, f"addprinc -randkey {principal}")
        self.run(*admin, f"ktadd -k {out} {principal}")
        return out

    def tickets(self, principal, keytab, *options):
        """Returns a file with new tickets, as kinit writes it."""
        out = os.path.join(self.dir, f"{principal.replace('/', '-')}.tickets")
        self.run("kinit", *options, "-c", out, "-k", "-t", keytab, principal)
        return out

    def __enter__(self):
        ready = os.path.join(self.dir, "kdc.pid")
        self.process = subprocess.Popen(["krb5kdc", "-n", "-P", ready], env=self.environment, stdin=subprocess.DEVNULL,
                                        stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        while not os.path.exists(ready): # it writes this when it listens
            if self.process.poll() is not None:
                with open(os.path.join(self.dir, "kdc.log")) as f:
                    raise RuntimeError(f"the KDC has ended: {f.read()[-1000:]}")
            time.sleep(0.02)
        return self

    def __exit__(self, *_):
        self.process.terminate()
        self.process.wait()
