"""The reference libraries of the three formats, and Confluent's client, in a cached virtual environment."""
import json
import subprocess
from pathlib import Path

from harness.cache import pypi_environment

PYPI = ["avro==1.12.2", "fastavro==1.16.0", "grpcio-tools==1.86.1", "protobuf==7.37.1", "googleapis-common-protos==1.76.1",
        "jsonschema==4.26.0", "confluent-kafka[avro,protobuf,json,schemaregistry]==2.16.2"]


def python():
    """Returns the interpreter that has the libraries."""
    return pypi_environment("schema-oracles", PYPI) / "bin/python"


def ask(script, question, *arguments):
    """Runs a script of this folder, which reads `question` as JSON from its input. Returns the JSON that it prints."""
    command = [python(), Path(__file__).parent / script, *map(str, arguments)]
    return json.loads(subprocess.run(command, input=json.dumps(question).encode(), stdout=subprocess.PIPE, check=True).stdout)
