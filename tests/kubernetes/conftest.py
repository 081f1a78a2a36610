import os
import shutil

import pytest

from harness import BUILD
from kubernetes.kube import Kubernetes, has_cgroups_v1


@pytest.fixture
def kubernetes(tmp_path):
    """A Kubernetes that has the image of `make image`, or the archive that $IMAGE names."""
    if not (has_cgroups_v1() and shutil.which("micromamba")):
        pytest.skip("needs cgroups v1 and micromamba")
    started = Kubernetes(tmp_path / "kubernetes")
    started.load_image(os.environ.get("IMAGE", BUILD / "weir-image.tar"))
    return started
