"""Makes certificates for tests of TLS with openssl: a certificate authority, nodes for localhost and 127.0.0.1, and clients. Also makes
tokens for OAUTHBEARER."""
import base64
import json
import time
from pathlib import Path

from harness.process import run

NEW_KEY = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]


class Authority:
    """A certificate authority with its files in one directory. Its own certificate is self.file."""

    def __init__(self, directory, name="Test authority"):
        self.dir = Path(directory)
        self.dir.mkdir(parents=True, exist_ok=True)
        self.file = str(self.dir / "ca.pem")
        self.openssl("req", "-x509", *NEW_KEY, "-keyout", "ca.key", "-out", "ca.pem", "-days", 60, "-subj", f"/O=Example/CN={name}",
                     "-addext", "keyUsage=digitalSignature,keyCertSign,cRLSign")  # Python 3.13 trusts no authority without it

    def openssl(self, *words):
        run("openssl", *words, cwd=self.dir)

    def issue(self, name, days=30, hosts="DNS:localhost,IP:127.0.0.1"):
        """Returns a PEM file with the key and the certificate of CN=name,O=Example. They are also in NAME.key and NAME.crt. With days=-1
        the certificate has expired."""
        key, request, certificate, both = (self.dir / f"{name}.{ending}" for ending in ("key", "csr", "crt", "pem"))
        self.openssl("req", *NEW_KEY, "-keyout", key.name, "-out", request.name, "-subj", f"/O=Example/CN={name}")
        (self.dir / "extensions").write_text(f"subjectAltName={hosts}\n")
        self.openssl("x509", "-req", "-in", request.name, "-CA", "ca.pem", "-CAkey", "ca.key", "-CAcreateserial", "-days", days,
                     "-extfile", "extensions", "-out", certificate.name)
        both.write_text(key.read_text() + certificate.read_text())
        return str(both)


class Issuer:
    """Signs tokens for OAUTHBEARER. self.keys is the file with its public keys."""

    def __init__(self, directory):
        directory = Path(directory)
        directory.mkdir(parents=True, exist_ok=True)
        self.key, self.keys = directory / "issuer.key", directory / "jwks.json"
        run("openssl", "genrsa", "-out", self.key, 2048)
        modulus = bytes.fromhex(run("openssl", "rsa", "-in", self.key, "-noout", "-modulus").stdout.partition("=")[2])
        self.keys.write_text(json.dumps({"keys": [{"kty": "RSA", "use": "sig", "kid": "one", "e": "AQAB", "n": url64(modulus)}]}))

    def token(self, user, seconds=3600):
        """Returns a token. With seconds=-600 it has expired."""
        now = int(time.time())
        head = {"alg": "RS256", "kid": "one"}
        claims = {"iss": "weir-tests", "aud": "kafka", "sub": user, "iat": now - 1000, "exp": now + seconds}
        text = ".".join(url64(json.dumps(part).encode()) for part in (head, claims))
        signature = run("openssl", "dgst", "-sha256", "-hex", "-sign", self.key, input=text).stdout.split()[-1]
        return f"{text}.{url64(bytes.fromhex(signature))}"


def url64(data):
    return base64.urlsafe_b64encode(data).decode().rstrip("=")
