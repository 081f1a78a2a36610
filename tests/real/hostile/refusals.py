"""Judges the error messages of a response that real/messages.py has decoded."""
import re

from harness import ROOT
from real.messages import MESSAGES

# Kafka's errors: code -> name and the error's own sentence. weir's own rows come first in the file, so Kafka's replace them.
ERRORS = {int(code): (name, text) for name, code, text in re.findall(r'X\((\w+), +(-?\d+), "(.*)"\)', (ROOT / "base/err.h").read_text())}
# These errors have many causes, so their own sentence tells an operator nothing.
VAGUE = re.compile("UNKNOWN_SERVER_ERROR|INVALID_(REQUEST|CONFIG|RECORD|PARTITIONS|REPLICATION_FACTOR|REPLICA_ASSIGNMENT|REGISTRATION|"
                   "UPDATE_VERSION)|POLICY_VIOLATION|UNSUPPORTED_VERSION|THROTTLING_QUOTA_EXCEEDED|MESSAGE_TOO_LARGE|SECURITY_DISABLED|"
                   r"FEATURE_UPDATE_FAILED|UNACCEPTABLE_CREDENTIAL|\w+_AUTHORIZATION_FAILED")


def has_message_field(api):
    response = MESSAGES[api + "Response"]
    return any(f.name.endswith("ErrorMessage") for struct in (response, *response.structs.values()) for f in struct.fields)


def errors(value):
    """Yields the code and the message of each error that has a field for a message."""
    if isinstance(value, list):
        for element in value:
            yield from errors(element)
    elif isinstance(value, dict):
        for name, field in value.items():
            if name.endswith("ErrorCode") and field and name.replace("Code", "Message") in value:
                yield field, value[name.replace("Code", "Message")]
            yield from errors(field)


def faults(response):
    """Yields what is wrong with the response's messages."""
    for code, message in errors(response):
        name, sentence = ERRORS[code]
        if message == "" or (message or "").endswith(sentence):
            yield f"{name} has a message that hides the client's own text, and says no more"
        elif VAGUE.fullmatch(name) and not message:
            yield f"{name} has no message"
