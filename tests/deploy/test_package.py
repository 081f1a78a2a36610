"""The Debian package on a machine with systemd, from installing it to purging it."""
import re
import time

import pytest

from deploy import debian
from deploy.machines import SETTINGS, Machines
from harness import ROOT
from harness.process import run
from harness.wait import until

pytestmark = [pytest.mark.root, pytest.mark.no_sanitizer, pytest.mark.needs("mmdebstrap", "systemd-nspawn")]


@pytest.fixture(params=["this-debian", pytest.param("debian13", marks=[pytest.mark.soak, pytest.mark.timeout(2400)])])
def installed(request):
    """A machine on which the package has just been installed."""
    if request.param == "debian13":
        newcomer = debian.debian13()
        package, system = debian.package_in(newcomer.sources), newcomer.root
    else:
        package = debian.package_in(ROOT)
        system = debian.system_for(package)
    machine = Machines(1, system, package)[0]
    machine.package = package
    machine.install(package)
    return machine


@pytest.fixture
def machine(installed):
    """A machine whose service runs and has one record."""
    installed.sh("systemctl enable --now weir")
    installed.sh("weir topics --create --topic hello --partitions 3 && echo 'a first record' | weir produce --topic hello")
    return installed


def check_record(machine):
    assert machine.sh("weir consume --topic hello --group readers --from-beginning --max-messages 1") == "a first record"


def wait_restarted_after(machine, signal_name):
    before = machine.service("MainPID")
    machine.sh(f"kill -{signal_name} {before}")
    until("systemd has restarted the node", lambda: machine.service("MainPID") not in (before, "0") and machine.serves())


def wait_in_journal(machine, pattern, options=""):
    until(f"the journal has {pattern}", lambda: re.search(pattern, machine.sh(f"journalctl {options} -u weir")))


def test_package_has_the_full_texts_of_the_licences(package, tmp_path):
    run("dpkg-deb", "--extract", package, tmp_path)
    debian.check_licences(tmp_path / "usr/share/doc/weir")


def test_installing_neither_enables_nor_starts_the_service(installed):
    assert (installed.service("ActiveState"), installed.service("UnitFileState")) == ("inactive", "disabled")


def test_settings_can_be_checked_before_the_first_start(installed):
    """The command that the configuration file recommends checks the settings before the first start."""
    installed.sh(re.search(r"# After a change: (.*) &&", installed.sh(f"cat {SETTINGS}"))[1])


def test_systemd_rates_the_exposure_of_the_service_at_most_2(installed):
    installed.sh("systemd-analyze security --no-pager --threshold=20 weir.service")


def test_commands_have_the_names_of_kafkas_scripts(machine):
    names = re.findall(r'"(kafka-.*\.sh)"', (ROOT / "tools/cli/commands.def").read_text())
    assert set(machine.sh("ls /usr/lib/weir/bin").split()) == set(names)
    assert machine.sh("/usr/lib/weir/bin/kafka-topics.sh --bootstrap-server localhost:9092 --list") == "hello"


def test_killed_node_is_restarted_after_a_second_but_not_twice_in_10_seconds(machine):
    began = time.monotonic()
    wait_restarted_after(machine, "KILL")
    assert machine.service("RestartUSec") == "1s"
    wait_restarted_after(machine, "KILL")
    assert time.monotonic() - began >= 8
    check_record(machine)


def test_watchdog_restarts_a_node_that_hangs(machine):
    """systemd restarts a node that stops notifying the watchdog, which it normally does every 10 s. The test lowers the timeout from 60 s
    to 15 s."""
    drop_ins = machine.root / "etc/systemd/system/weir.service.d"
    drop_ins.mkdir()
    (drop_ins / "test.conf").write_text("[Service]\nWatchdogSec=15\n")
    machine.sh("systemctl daemon-reload && systemctl restart weir")
    wait_restarted_after(machine, "STOP")
    check_record(machine)


def test_upgrade_restarts_a_single_node(machine):
    before = machine.service("MainPID")
    machine.install(machine.package)
    assert machine.service("MainPID") != before
    check_record(machine)


def test_upgrade_leaves_a_node_of_a_cluster_running_and_says_how_to_restart_it(machine):
    (machine.root / "etc/weir/b.properties").write_text(
        "cluster.join=127.0.0.1\nnode.id=2\nlisteners=PLAINTEXT://127.0.0.1:9192\nlog.dirs=/var/lib/weir@b\n")
    machine.sh("systemctl start weir@b")
    until("the status names the second node", lambda: "in a cluster with 1 other node" in machine.service("StatusText"))
    before = machine.service("MainPID")
    assert "systemctl restart weir.service" in machine.install(machine.package)
    assert machine.service("MainPID") == before


def test_invalid_setting_stops_the_service_without_a_restart(installed):
    installed.add_settings("num.partitions=many")
    installed.sh("systemctl start weir", code=1)
    assert (installed.service("ExecMainStatus"), installed.service("ActiveState")) == ("78", "failed")


def test_errors_have_their_priority_in_the_journal(machine):
    machine.add_settings("node.id=7")
    machine.sh("systemctl restart weir", code=1)
    wait_in_journal(machine, "meta.properties says node.id=1", "-p err")


def test_error_for_another_log_directory_says_how_to_allow_it(installed):
    installed.add_settings("log.dirs=/srv/weir")
    installed.sh("systemctl start weir", code=1)
    wait_in_journal(installed, "/srv/weir.*systemctl edit weir.*ReadWritePaths=")


def test_sql_service_runs_its_file_and_is_restarted_after_a_kill(machine):
    def has_counted(n):
        """The query fails until the service has created its topic. That counts as False, and the caller asks again."""
        return machine.sh("""weir sql --csv "SELECT SUM(n) AS n FROM counts" 2>/dev/null || true""").split() == ["N", str(n)]

    (machine.root / "etc/weir/shop.sql").write_text("CREATE TABLE counts AS SELECT ROWPARTITION AS p, COUNT(*) AS n FROM hello GROUP BY ROWPARTITION;")
    machine.sh("systemctl start weir-sql@shop && systemd-analyze security --no-pager --threshold=20 weir-sql@shop.service")
    until("the query has counted the first record", lambda: has_counted(1))
    machine.sh("systemctl kill --signal=KILL weir-sql@shop && echo 'a second record' | weir produce --topic hello")
    until("the query has counted the second record", lambda: has_counted(2))
    machine.sh("runuser -u weir-sql -- ls /var/lib/weir", code=2)

    (machine.root / "etc/weir/shop.sql").write_text("CREATE TABLE counts AS SELECT;")
    machine.sh("systemctl restart weir-sql@shop")
    until("the wrong file has stopped the service", lambda: machine.sh("systemctl show -P ActiveState weir-sql@shop") == "failed")


def test_sql_server_service_runs_statements(machine):
    machine.sh("systemctl start weir-sql-server && systemd-analyze security --no-pager --threshold=20 weir-sql-server.service")
    body = '{"ksql":"SHOW TOPICS;"}'  # the machine has neither curl nor libcurl
    (machine.root / "etc/weir/request").write_text(
        f"POST /ksql HTTP/1.1\r\nHost: localhost:8088\r\nConnection: close\r\nContent-Length: {len(body)}\r\n\r\n{body}")
    wait_in_journal(machine, "The SQL server listens", "-u weir-sql-server")
    assert "hello" in machine.sh("bash -c 'exec 3<>/dev/tcp/127.0.0.1/8088; cat /etc/weir/request >&3; cat <&3'")
    machine.sh("systemctl stop weir-sql-server")


def test_records_survive_removing_the_package(machine):
    machine.sh("dpkg -r weir")
    machine.install(machine.package)
    machine.sh("systemctl start weir")
    check_record(machine)


def test_purging_deletes_the_settings_but_no_record(machine):
    machine.sh("dpkg -P weir")
    assert not (machine.root / "etc/weir").exists()
    assert (machine.root / "var/lib/weir/meta.properties").exists()
