"""Logs in with confluent-kafka for login.py. Arguments: CA HOST:PORT,PROTOCOL,MECHANISM,USER,PASSWORD... Prints ok, refused or an error
for each login."""
import os
import sys
import tempfile
import time

from confluent_kafka import KafkaError, KafkaException
from confluent_kafka.admin import AdminClient


def attempt(ca, bootstrap, protocol, mechanism, user, password):
    errors = []
    conf = {"bootstrap.servers": bootstrap, "security.protocol": protocol, "ssl.ca.location": ca,
            "error_cb": errors.append, "log_level": 0}
    if protocol.startswith("SASL"):
        conf.update({"sasl.mechanism": mechanism, "sasl.username": user, "sasl.password": password})
    if mechanism == "OAUTHBEARER":
        conf["oauth_cb"] = lambda _: (password, time.time() + 600)
    if mechanism == "GSSAPI":  # the password is a keytab, or a file with tickets
        del conf["sasl.username"], conf["sasl.password"]
        conf["sasl.kerberos.principal"] = user
        if password.endswith(".keytab"):
            conf["sasl.kerberos.keytab"] = password
            os.environ["KRB5CCNAME"] = tempfile.mkdtemp(dir=os.path.dirname(password)) + "/tickets"
        else:
            conf["sasl.kerberos.min.time.before.relogin"] = 0
            os.environ["KRB5CCNAME"] = password
    try:
        client = AdminClient(conf)
    except KafkaException as e:
        return "refused" if "kinit" in str(e) else str(e)
    for _ in range(120):
        try:
            client.list_topics(timeout=0.5)
            return "ok"
        except KafkaException:
            client.poll(0)
        if any(e.code() in (KafkaError._AUTHENTICATION, KafkaError._SSL) for e in errors):
            return "refused"
    return str(errors[-1] if errors else "no answer").replace("\n", " ")


for case in sys.argv[2:]:
    print(attempt(sys.argv[1], *case.split(",")), flush=True)
