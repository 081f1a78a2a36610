import pytest

from deploy import debian
from deploy.machines import Machines
from harness import ROOT


@pytest.fixture
def package():
    return debian.package_in(ROOT)


@pytest.fixture
def machines(package):
    """Three machines with systemd, on which weir isn't installed yet."""
    return Machines(3, debian.system_for(package), package)
