"""docs/kubernetes.md on a real Kubernetes. manual.py has the steps, because clients must run in that one's network."""
import os
import subprocess
import sys

import pytest

from harness import ROOT

pytestmark = [pytest.mark.soak, pytest.mark.root, pytest.mark.no_sanitizer, pytest.mark.timeout(3600)]


def test_no_step_of_the_manual_loses_a_record_or_fails_a_delivery(kubernetes, tmp_path, capfd):
    with capfd.disabled():  # the figures are wanted from a test that passes
        print()
        done = subprocess.run([*kubernetes.inside, sys.executable, "-m", "kubernetes.manual", "shop"], cwd=tmp_path, text=True,
                              stderr=subprocess.PIPE, env={**os.environ, "PYTHONPATH": str(ROOT / "tests")})
    assert done.returncode == 0, done.stderr
