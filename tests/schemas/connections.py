"""A client for tests of the registry's port, which choose its login, its address, and when it sends a body."""
import base64
import http.client
import json
import ssl
from contextlib import closing

from harness.cleanup import at_end
from harness.wait import LIMIT


def schema(name="a", doc=""):
    return {"schema": json.dumps({"type": "record", "name": name, "doc": doc, "fields": []})}


def response_of(connection):
    """Returns 200 or the error's code, and the JSON."""
    response = connection.getresponse()
    body = json.loads(response.read())
    assert response.headers.get_content_type() == "application/vnd.schemaregistry.v1+json"
    if response.status == 200:
        return 200, body
    assert str(body["error_code"]).startswith(str(response.status)) and body["message"]
    return body["error_code"], body


class Client:
    def __init__(self, url, login=None, ca=None, key=None, source="127.0.0.1", headers=()):
        self.address, self.source, self.headers = url.split("/")[2], source, dict(headers)
        self.tls = ca and ssl.create_default_context(cafile=ca)
        if ca:
            self.tls.verify_flags &= ~ssl.VERIFY_X509_STRICT  # the tests' certificates have only the extensions that they need
        if key:
            self.tls.load_cert_chain(key)
        if login:
            self.headers["Authorization"] = "Basic " + base64.b64encode(login.encode()).decode()

    def connect(self):
        options = {"timeout": LIMIT, "source_address": (self.source, 0)}
        connection = (http.client.HTTPSConnection(self.address, context=self.tls, **options) if self.tls
                      else http.client.HTTPConnection(self.address, **options))
        at_end(connection.close)
        connection.connect()
        return connection

    def send(self, method, path, body=None, on=None):
        connection = on or self.connect()
        connection.request(method, path, body and json.dumps(body), self.headers)
        return connection

    def announce_body(self, length=1000):
        """Begins a registration. The broker sends 100 Continue when it has its turn."""
        connection = self.connect()
        connection.request("POST", "/subjects/slow/versions", None, {**self.headers, "Content-Length": length, "Expect": "100-continue"})
        return connection

    def call(self, method, path, body=None):
        with closing(self.send(method, path, body)) as connection:
            return response_of(connection)

    def get(self, path):
        return self.call("GET", path)

    def code(self, method="GET", path="/schemas/types", body=None):
        return self.call(method, path, body)[0]

    def register(self, subject, body=None):
        code, response = self.call("POST", f"/subjects/{subject}/versions", body or schema())
        assert code == 200, response
        return response["id"]
