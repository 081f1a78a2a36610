"""Calls the registry's REST API without a client's library, so that a test sees each response as it is."""
import hashlib
import json
import uuid
from collections import namedtuple
from contextlib import closing

from schemas.connections import Client

MEDIA_TYPE = "application/vnd.schemaregistry.v1+json"
Refused = namedtuple("Refused", "code")


def compact(value):
    return json.dumps(value, separators=(",", ":"), ensure_ascii=False)


def guid_of(schema, references=()):
    """For a schema without metadata and rules. test_contracts.py has GUIDs that Confluent's own code has computed."""
    parts = [schema.encode(), *((r["name"] + r["subject"]).encode() + r["version"].to_bytes(4, "big") for r in references)]
    return str(uuid.UUID(bytes=hashlib.md5(b"".join(parts)).digest()))


def served(schema, **more):
    """What the registry responds for such a schema."""
    return {"schema": schema, "guid": guid_of(schema, more.get("references", ())), **more}


class Rest:
    """Each call to the node's registry returns the response's JSON, or else Refused and keeps the `message`."""

    def __init__(self, node, user=None, password=None, authority=None):
        self.node, self.message = node, None
        self.client = Client(node.registry, user and f"{user}:{password}", authority, headers={"Content-Type": MEDIA_TYPE})

    def call(self, method, path, body=None, parse=json.loads):
        with closing(self.client.connect()) as connection:
            connection.request(method, path, body, self.client.headers)
            response = connection.getresponse()
            text = response.read().decode()
        assert response.headers.get_content_type() == MEDIA_TYPE, text
        if response.status == 200:
            return parse(text)
        error = json.loads(text)
        assert str(error["error_code"]).startswith(str(response.status)), text
        self.message = error["message"]
        print(method, path, text)  # pytest shows it after a failure
        return Refused(error["error_code"])

    def get(self, path, **options):
        return self.call("GET", path, **options)

    def delete(self, path):
        return self.call("DELETE", path)

    def put(self, path, **members):
        return self.call("PUT", path, json.dumps(members))

    def post(self, path, schema, **members):
        return self.call("POST", path, json.dumps({"schema": schema, **members}))

    def register(self, subject, schema, query="", **members):
        """Returns the id."""
        response = self.post(f"/subjects/{subject}/versions{query}", schema, **members)
        return response if isinstance(response, Refused) else response["id"]
