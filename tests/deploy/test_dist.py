"""The files of a release, which `make dist` builds."""
import os
import re
import shutil
from pathlib import Path

import pytest

from deploy import debian
from deploy.debian import VERSION
from harness import BUILD, network
from harness.cache import cached
from harness.certificates import Authority
from harness.kdc import Realm
from harness.ports import free_port
from harness.process import Process, run
from kubernetes.chart import helm

pytestmark = [pytest.mark.soak, pytest.mark.root, pytest.mark.no_sanitizer, pytest.mark.needs("mmdebstrap"),
              pytest.mark.timeout(2400)]

DIST = BUILD / "dist"
SOURCE, PROGRAMS = f"weir-{VERSION}.tar.gz", f"weir-{VERSION}-linux-*.tar.gz"
GLIBC = r"(libc|libm|libresolv|ld-linux[\w-]*)\.so\.\d"


def unpack(pattern, directory):
    [archive] = DIST.glob(pattern)
    directory.mkdir(exist_ok=True)
    run("tar", "-xf", archive, "-C", directory, "--strip-components=1")
    return directory


class OtherLinux:
    """A bare Debian 13 with the archive of the programs in /opt/weir. It lacks the folders in which Debian's
    libraries look for modules and certificates. It sees the test's directory under the same path."""

    def __init__(self, directory):
        system = cached("bare-debian13", [], lambda root: debian.bootstrap(root, "trixie", "essential", ["dash"]))
        network.isolate(own_network=False)
        self.dir, self.root = directory / "shared", debian.overlay(system, directory / "system")
        unpack(PROGRAMS, self.root / "opt/weir")
        run("chroot", self.root, "sh", "-c", "rm -rf /usr/lib/ssl /etc/ssl /usr/lib/*/ossl-modules /usr/lib/*/sasl2")
        (self.root / "etc/hosts").write_text("127.0.0.1 localhost\n")
        self.dir.mkdir()
        for path in "/proc", "/dev", self.dir:
            run("mount", "--bind", "--mkdir", path, f"{self.root}{path}")
        self.env, self.port = [], free_port()

    def command(self, *words):
        return ["chroot", self.root, "env", "-i", "PATH=/opt/weir/bin:/usr/bin", *self.env, *words]

    def start_node(self, protocol, *settings):
        listeners = f"{protocol}://localhost:{self.port},CONTROLLER://127.0.0.1:{free_port()}"
        settings = [f"listeners={listeners}", f"inter.broker.listener.name={protocol}", *settings]
        words = [word for setting in settings for word in ("--set", setting)]
        node = Process(self.dir, self.command("weir", "server", "--data", self.dir / "data", *words))
        return node.start().wait_for_output("ready for clients")

    def check_tools(self, *settings):
        """Both programs reach the node with these settings of a client."""
        (self.dir / "client.properties").write_text("\n".join(settings))
        to = f"--bootstrap-server localhost:{self.port} --command-config {self.dir}/client.properties --topic t"
        line = f"""kafka-topics.sh {to} --create && echo 'a record' | weir produce {to} &&
            weir consume {to} --from-beginning --max-messages 1"""
        assert run(*self.command("sh", "-c", line)).stdout.endswith("\na record\n")


@pytest.fixture
def linux(tmp_path):
    return OtherLinux(tmp_path)


def test_there_are_five_files_with_their_checksums():
    checked = run("sha256sum", "--check", "SHA256SUMS", cwd=DIST).stdout.splitlines()
    assert len(checked) == len(os.listdir(DIST)) - 1 == 5


def test_helm_renders_the_chart_with_the_image_of_the_release():
    assert f'image: "weir:{VERSION}"' in helm("template", DIST / f"weir-{VERSION}-chart.tgz").stdout


@pytest.mark.parametrize("archive", [SOURCE, PROGRAMS], ids=["source", "programs"])
def test_archive_has_the_full_texts_of_the_licences(tmp_path, archive):
    debian.check_licences(unpack(archive, tmp_path))


def test_each_library_in_the_archive_has_its_licence(tmp_path):
    top = unpack(PROGRAMS, tmp_path)
    packages = dict(re.findall(r"(?m)^(lib/\S+) +(\S+)", (top / "licenses/README").read_text()))
    assert set(packages) == {str(path.relative_to(top)) for path in top.glob("lib/**/*.so*")}
    assert set(packages.values()) == set(os.listdir(top / "licenses/libraries"))


def test_source_archive_builds_without_a_network_and_without_git(tmp_path):
    network.isolate()
    run("make", f"-j{os.cpu_count()}", "SYSTEM_RAFT=", "WERROR=", "CFLAGS=-O0 -U_FORTIFY_SOURCE",
        cwd=unpack(SOURCE, tmp_path), timeout=debian.BUILD_S)
    run(tmp_path / "weir", "--version")


def test_programs_take_only_glibc_from_the_system(linux):
    loaded = re.findall(r"=> (.*) ", run(*linux.command("sh", "-c", "ldd /opt/weir/bin/weir*")).stdout)
    assert loaded and [path for path in loaded if not re.match(rf"/opt/weir/|/.*/{GLIBC}$", path)] == []


def test_tls_works_with_an_old_key_store_and_the_certificates_of_the_system(linux):
    """The key store needs OpenSSL's legacy provider. The tools trust the authority that the system trusts,
    whose certificate is where Fedora keeps it."""
    authority = Authority(linux.dir / "authority")
    authority.openssl("pkcs12", "-export", "-legacy", "-in", authority.issue("node"), "-out", "node.p12",
                      "-passout", "pass:secret")
    bundle = linux.root / "etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem"
    bundle.parent.mkdir(parents=True)
    shutil.copy(authority.file, bundle)
    linux.start_node("SSL", f"ssl.keystore.location={authority.dir}/node.p12", "ssl.keystore.password=secret")
    linux.check_tools("security.protocol=SSL")


@pytest.mark.needs("kinit", "/usr/sbin/krb5kdc")
def test_kerberos_works_on_a_system_without_its_libraries(linux):
    module = "sasl.jaas.config=com.sun.security.auth.module.Krb5LoginModule required"
    (linux.dir / "realm").mkdir()
    with Realm(linux.dir / "realm") as realm:
        linux.env = [f"{name}={value}" for name, value in realm.environment.items() if name.startswith("KRB5")]
        node = linux.start_node(
            "SASL_PLAINTEXT", "sasl.enabled.mechanisms=GSSAPI", "sasl.kerberos.service.name=kafka",
            f'{module} useKeyTab=true keyTab="{realm.keytab("kafka/localhost")}" principal="kafka/localhost";')
        linux.env.append(f"KRB5CCNAME={realm.tickets('alice', realm.keytab('alice'))}")
        linux.check_tools("security.protocol=SASL_PLAINTEXT", "sasl.mechanism=GSSAPI",
                          "sasl.kerberos.service.name=kafka", f"{module} useTicketCache=true;")
        assert "/opt/weir/lib/libgssapi_krb5" in Path(f"/proc/{node.pid}/maps").read_text()
