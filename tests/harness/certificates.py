"""Makes certificates for tests of TLS with openssl: a certificate authority, nodes for localhost and 127.0.0.1, and clients. Also makes
tokens for OAUTHBEARER."""
import base64
import json
import os
import subprocess
import time


class Authority:
    """A certificate authority with its files in one directory. Its own certificate is self.file."""

    def __init__(self, directory, name="Test authority"):
        self.dir = directory
        os.makedirs(directory, exist_ok=True)
        self.file = os.path.join(directory, "ca.pem")
        self.openssl("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", "ca.key",
                     "-out", "ca.pem", "-days", "2", "-subj", f"/O=Example/CN={name}")

    def openssl(self, *args, stdin=""):
        subprocess.run(["openssl", *args], cwd=self.dir, input=stdin, text=True, capture_output=True, check=True)

    def issue(self, name, days=2, hosts="DNS:localhost,IP:127.0.0.1"):
        """Returns a PEM file with the key and the certificate of CN=name,O=Example. days=-1: the certificate has expired."""
        self.openssl("req", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", f"{name}.key",
                     "-out", f"{name}.csr", "-subj", f"/O=Example/CN={name}")
        with open(os.path.join(self.dir, "extensions"), "w") as f:
            f.write(f"subjectAltName={hosts}\n")
        self.openssl("x509", "-req", "-in", f"{name}.csr", "-CA", "ca.pem", "-CAkey", "ca.key", "-CAcreateserial", "-days",
                     str(days), "-extfile", "extensions", "-out", f"{name}.crt")
        out = os.path.join(self.dir, f"{name}.pem")
        with open(out, "w") as f:
            for part in ("key", "crt"):
                with open(os.path.join(self.dir, f"{name}.{part}")) as p:
                    f.write(p.read())
        return out


class Issuer:
    """Signs tokens for OAUTHBEARER. self.keys is the file with its public keys."""

    def __init__(self, directory):
        self.key, self.keys = os.path.join(directory, "issuer.key"), os.path.join(directory, "jwks.json")
        os.makedirs(directory, exist_ok=True)
        subprocess.run(["openssl", "genrsa", "-out", self.key, "2048"], check=True, capture_output=True)
        modulus = subprocess.run(["openssl", "rsa", "-in", self.key, "-noout", "-modulus"], check=True, capture_output=True,
                                 text=True).stdout.strip().partition("=")[2]
        with open(self.keys, "w") as f:
            json.dump({"keys": [{"kty": "RSA", "use": "sig", "kid": "one", "e": "AQAB", "n": url64(bytes.fromhex(modulus))}]}, f)

    def token(self, user, seconds=600):
        """Returns a token. seconds=-600: the token has expired."""
        now = int(time.time())
        head = {"alg": "RS256", "kid": "one"}
        claims = {"iss": "weir-tests", "aud": "kafka", "sub": user, "iat": now - 1000, "exp": now + seconds}
        text = ".".join(url64(json.dumps(part).encode()) for part in (head, claims))
        signature = subprocess.run(["openssl", "dgst", "-sha256", "-sign", self.key], input=text.encode(), check=True,
                                   capture_output=True).stdout
        return f"{text}.{url64(signature)}"


def url64(data):
    return base64.urlsafe_b64encode(data).decode().rstrip("=")
