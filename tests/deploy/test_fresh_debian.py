"""The README's two commands, typed by a newcomer on a Debian that has nothing but make and sudo."""
import re

import pytest

from deploy import debian
from harness.process import Process
from harness.wait import until

pytestmark = [pytest.mark.soak, pytest.mark.root, pytest.mark.no_sanitizer, pytest.mark.needs("mmdebstrap"), pytest.mark.timeout(3600)]


def make_run(newcomer, account, directory):
    """The node starts, the compiler doesn't warn, and the commands that `make run` prints work."""
    node = Process(directory, newcomer.command(account, "make run PORT=0")).start()
    until("make has ended, or the node runs", lambda: not node.alive() or "Ctrl-C" in node.output(), debian.BUILD_S)
    assert node.alive() and not re.search(r":\d+: warning: ", node.output())
    create, produce, consume = re.findall(r"(?m)^  (.*\./weir .*)$", node.output())
    assert newcomer.run(account, f"{create} && {produce} && {consume} --max-messages 1").endswith("\na first record\n")
    node.kill()


def make_test(newcomer, account):
    print(newcomer.run(account, "(time make test) 2>&1"))


def test_both_commands_work_on_debian_12_as_root_and_then_without_sudo(tmp_path):
    newcomer = debian.Newcomer(tmp_path / "debian").install("bookworm")
    make_test(newcomer, "root")
    newcomer.run("root", "rm /etc/sudoers.d/user && chown -R user: .")
    make_run(newcomer, "user", tmp_path)
    make_test(newcomer, "user")


def test_both_commands_work_on_debian_13_with_sudo(tmp_path):
    newcomer = debian.Newcomer(tmp_path / "debian").install("trixie")
    make_run(newcomer, "user", tmp_path)
    make_test(newcomer, "user")
