"""Shared helpers of the calls_*.py programs."""
import concurrent.futures
import enum
import json
import time


def plain(x, own=None):
    """Converts a result to JSON values, whatever classes the client uses. Lists are sorted, tuples keep their order, and errors become
    their names. `own` converts the client's own classes."""
    def again(v):
        return plain(v, own)

    if isinstance(x, concurrent.futures.Future):
        try:
            return again(x.result(30))
        except Exception as e:  # an error is a result to record, too
            return again(e)
    for cls, convert in (own or {}).items():
        if isinstance(x, cls):
            return again(convert(x))
    if x is None or isinstance(x, (bool, int, float, str)):
        return x.name if isinstance(x, enum.Enum) else x
    if isinstance(x, enum.Enum) or isinstance(x, type):
        return x.name if isinstance(x, enum.Enum) else x.__name__
    if isinstance(x, BaseException):
        return type(x).__name__
    for method in ("_asdict", "to_dict", "to_object"):
        x = getattr(x, method)() if hasattr(x, method) else x
    if isinstance(x, dict):
        return {str(again(k)): again(v) for k, v in x.items()}
    if isinstance(x, (list, tuple, set, frozenset)):
        return [again(v) for v in x] if isinstance(x, tuple) else sorted(map(again, x), key=json.dumps)
    return {k: again(v) for k, v in vars(x).items()} if hasattr(x, "__dict__") else str(x)


def run(calls, own=None):
    """Makes each call and prints its result. A call with a third field is repeated until the result contains that text, because Kafka makes
    a change visible shortly after it has responded."""
    for name, call, *until in calls:
        end = time.monotonic() + 60
        while True:
            try:
                result = call()
            except Exception as e:
                result = e
            line = json.dumps(plain(result, own), sort_keys=True)
            if not until or until[0] in line or time.monotonic() > end:
                break
            time.sleep(0.05)
        print(name, line, sep="\t", flush=True)
