"""volumes.py URL: the volume provisioner of kube.sh. Each claim gets a new directory."""
import json
import os
import ssl
import sys
import urllib.request
from pathlib import Path

ANY_NODE = {"nodeSelectorTerms": [{"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "Exists"}]}]}


def call(path, body=None):
    headers = {"Authorization": "Bearer " + Path("tokens.csv").read_text().split(",")[0], "Content-Type": "application/json"}
    request = urllib.request.Request(f"{sys.argv[1]}/api/v1/{path}", body and json.dumps(body).encode(), headers)
    return urllib.request.urlopen(request, context=ssl.create_default_context(cafile="cert.pem"))


def provision(claim):
    owner = {key: claim["metadata"][key] for key in ("name", "namespace", "uid")}
    path = os.path.abspath(f"volumes/{owner['uid']}")
    if not os.path.exists(path):
        os.makedirs(f"{path}/lost+found", 0o700)  # as on a new ext4 volume
        call("persistentvolumes", {"metadata": {"name": f"volume-{owner['uid']}"}, "spec": {
            "capacity": claim["spec"]["resources"]["requests"], "accessModes": claim["spec"]["accessModes"], "local": {"path": path},
            "storageClassName": claim["spec"].get("storageClassName"), "nodeAffinity": {"required": ANY_NODE}, "claimRef": owner}}).close()


if __name__ == "__main__":
    while True:  # the server ends a watch after a while. The next one begins with all claims
        for event in map(json.loads, call("persistentvolumeclaims?watch=true")):
            if event["type"] == "ADDED":
                provision(event["object"])
