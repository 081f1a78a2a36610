"""Runs Helm without a Kubernetes."""
import json

from deploy.debian import last_release
from harness import ROOT
from harness.cache import conda_program
from harness.process import run

CHART = ROOT / "deploy/kubernetes"
HELM_PACKAGE = "kubernetes-helm=4.2"
ON, OFF = {"enabled": True}, {"enabled": False}
SERVICES = {"registry": ON, "sql": ON, "ui": ON, "monitoring": {"statusPage": True, "serviceMonitor": ON, "prometheusRule": ON},
            "networkPolicy": ON}


def helm(*words, code=0, **values):
    return run(conda_program("helm", HELM_PACKAGE), *words, "--values", "-", input=json.dumps(values), code=code)


def old_chart(directory):
    """Unpacks the chart of the last release, and returns its path."""
    run("bash", "-o", "pipefail", "-c", f"git archive {last_release()} deploy/kubernetes deploy/monitoring | tar -x -C '{directory}'", cwd=ROOT)
    return directory / "deploy/kubernetes"
