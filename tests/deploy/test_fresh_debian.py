"""The README's two commands, typed by a newcomer on a Debian that has nothing but make and sudo."""
import re

import pytest

from deploy import debian
from harness import network
from harness.process import Process

pytestmark = [pytest.mark.soak, pytest.mark.root, pytest.mark.no_sanitizer, pytest.mark.needs("mmdebstrap"), pytest.mark.timeout(2400)]


def test_make_run_prints_commands_that_work_on_debian_13(tmp_path):
    """On a fresh Debian 13, the commands that `make run` prints work. V=deb reuses the program that was built for the package."""
    system = debian.debian13().root
    network.isolate(own_network=False)
    newcomer = debian.Newcomer(debian.overlay(system, tmp_path / "debian"))
    node = Process(tmp_path, newcomer.command("user", "make run V=deb PORT=0")).start().wait_for_output("Ctrl-C")
    create, produce, consume = re.findall(r"(?m)^  (.*\./weir .*)$", node.output())
    assert newcomer.run("user", f"{create} && {produce} && {consume} --max-messages 1").endswith("\na first record\n")


def test_make_test_passes_on_debian_12_as_root_and_then_without_sudo(tmp_path):
    newcomer = debian.Newcomer(tmp_path / "debian").install("bookworm")
    print(newcomer.run("root", "(time make test) 2>&1"))
    newcomer.run("root", "rm /etc/sudoers.d/user && chown -R user: .")
    print(newcomer.run("user", "(time make test) 2>&1"))
