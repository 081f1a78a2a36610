"""Calls the library of schema/ through probe.c, which describes the requests."""
import json
import subprocess
from types import SimpleNamespace

from harness import ROOT, VARIANT

CANONICAL, NORMALIZED, SERIALIZED = range(3)


def probe(schema_type, requests):
    """Returns a response for each request."""
    lines = "".join(json.dumps({"type": schema_type, **request}) + "\n" for request in requests)
    out = subprocess.run(ROOT / "build" / VARIANT / "schema_probe", input=lines.encode(), stdout=subprocess.PIPE, check=True).stdout
    return [SimpleNamespace(**json.loads(line)) for line in out.splitlines()]
