"""Logs in with kafka-python for login.py. Arguments: CA HOST:PORT,PROTOCOL,MECHANISM,USER,PASSWORD... Prints ok, refused or an error
for each login."""
import logging
import sys

from kafka import KafkaAdminClient
from kafka.net.sasl.oauth import AbstractTokenProvider


class Token(AbstractTokenProvider):
    def __init__(self, text):
        self.text = text

    def token(self):
        return self.text


class FirstFailure(logging.Handler):
    """kafka-python reconnects for ever, and only logs the reason. This handler stops it at the first failure."""

    def emit(self, record):
        if record.msg.startswith("Bootstrap connection"):
            raise ConnectionError(record.getMessage())


def attempt(ca, bootstrap, protocol, mechanism, user, password):
    login = {}
    if protocol.startswith("SASL"):
        login = {"sasl_mechanism": mechanism, "sasl_plain_username": user, "sasl_plain_password": password}
    if mechanism == "OAUTHBEARER":
        login = {"sasl_mechanism": mechanism, "sasl_oauth_token_provider": Token(password)}
    try:
        client = KafkaAdminClient(bootstrap_servers=bootstrap, security_protocol=protocol, ssl_cafile=ca,
                                  request_timeout_ms=60000, bootstrap_timeout_ms=60000, **login)
        client.list_topics()
        client.close()
        return "ok"
    except Exception as e:  # the library raises many types
        # If a response and the end of the connection arrive together, as after a refusal, the library drops the response.
        refused = any(text in str(e) for text in ("SaslAuthenticationFailed", "CERTIFICATE_VERIFY_FAILED", "socket disconnected"))
        return "refused" if refused else f"{type(e).__name__} {e}"


log = logging.getLogger("kafka")
log.propagate = False
log.addHandler(FirstFailure())
for case in sys.argv[2:]:
    print(attempt(sys.argv[1], *case.split(",")), flush=True)
