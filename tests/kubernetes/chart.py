"""Runs Helm without a Kubernetes."""
import json

from harness import ROOT
from harness.cache import conda_program
from harness.process import run

CHART = ROOT / "deploy/kubernetes"
HELM_PACKAGE = "kubernetes-helm=4.2"
ON, OFF = {"enabled": True}, {"enabled": False}
SERVICES = {"registry": ON, "sql": ON, "ui": ON, "monitoring": {"statusPage": True, "serviceMonitor": ON}}


def helm(*words, code=0, **values):
    return run(conda_program("helm", HELM_PACKAGE), *words, "--values", "-", input=json.dumps(values), code=code)
