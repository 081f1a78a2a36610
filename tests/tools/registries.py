"""Schemas and registries for the tests of commands."""
import json
import struct
import threading
import urllib.parse
import urllib.request
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from harness.cleanup import at_end
from harness.wait import LIMIT

NAME, AGE = {"name": "name", "type": "string"}, {"name": "age", "type": "int", "default": 0}


def user(*fields, name="User"):
    return {"type": "record", "name": name, "fields": list(fields)}


def framed(schema_id, payload):
    return struct.pack(">bi", 0, schema_id) + payload


def rest(node, path, body=None, method=None):
    request = urllib.request.Request(node.registry + path, body and json.dumps(body).encode(), {"Content-Type": "application/json"},
                                     method=method)
    with urllib.request.urlopen(request, timeout=LIMIT) as response:
        return json.load(response)


def register(node, subject, schema, **more):
    """Returns the id."""
    return rest(node, f"/subjects/{urllib.parse.quote(subject, '')}/versions", {"schema": json.dumps(schema), **more})["id"]


class FakeRegistry:
    """A web server. respond(path) returns a status and JSON, or None to stay silent. It notes each request's path, login and body."""

    def __init__(self, respond):
        self.respond, self.paths, self.logins, self.bodies = respond, [], [], []
        registry = self

        class Handler(BaseHTTPRequestHandler):
            def do_GET(self):
                registry.bodies.append(self.rfile.read(int(self.headers["Content-Length"] or 0)))
                registry.logins.append(self.headers["Authorization"])
                registry.paths.append(self.path)
                with suppress(ConnectionError):
                    if response := registry.respond(self.path):
                        self.wfile.write(f"HTTP/1.0 {response[0]} -\r\n\r\n{json.dumps(response[1])}".encode())
                    else:
                        self.rfile.read()

            do_PUT = do_POST = do_GET

        server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.address = f"127.0.0.1:{server.server_port}"
        self.url = f"http://{self.address}"
        self.flag = f"--schema-registry={self.url}"
        threading.Thread(target=server.serve_forever, args=[0.02], daemon=True).start()
        at_end(lambda: (server.shutdown(), server.server_close()))
