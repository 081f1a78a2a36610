"""Compares the reader of JSON in base/text with Python's json. A record that is decoded with the schema {} is only parsed and written."""
import json
import random

import pytest

from schemas.probe import probe

SCALARS = ["true", "false", "null", "0", "-0", "12", "-1.50", "1e5", "2E-07", "0.1e+999", "123456789012345678901234567890"]
CHARACTERS = ["a", "b", " ", "plain text", "é", "€", "😀", "\x7f", r"\"", r"\\", r"\/", r"\b\f\n\r\t", r"\u0061", r"\u20AC", r"\ud83d\ude00"]
INSERTIONS = [*(bytes([c]) for c in b'{}[]",:\\-+.eE019u \t\n\f\0\x1f\x80\xc3\xff'), b"\xed\xa0\x80", b"\xc0\x80", b"\xf4\x90\x80\x80",
              b"\xef\xbb\xbf", rb"\u0000", rb"\ud83d", rb"\ude00", b"NaN", b"Infinity", b"//"]


def make_string(r):
    return '"' + "".join(r.choices(CHARACTERS, k=r.choice([0, 1, 1, 5]))) + '"'


def make_value(r, depth):
    kind, n = r.randrange(4 if depth else 2), r.randrange(5)
    if kind == 0:
        text = r.choice(SCALARS)
    elif kind == 1:
        text = make_string(r)
    elif kind == 2:
        text = "[" + ",".join(make_value(r, depth - 1) for _ in range(n)) + "]"
    else:
        text = "{" + ",".join(f"{make_string(r)}:{make_value(r, depth - 1)}" for _ in range(n)) + "}"
    return r.choice(["", "", " ", "\r\n\t"]) + text + r.choice(["", "", " "])


def make_text(r):
    text = make_value(r, 3).encode()
    for _ in range(r.choice([0, 1, 1, 2])):
        at = r.randrange(len(text) + 1)
        text = text[:at] + r.choice([b"", r.choice(INSERTIONS)]) + text[at + r.randrange(2):]
    return text


def refuse(word):
    raise ValueError(word)


def make_object(members):
    json.dumps(members, ensure_ascii=False).encode()  # fails for half of a surrogate pair, also in a value that is replaced
    if any("\0" in name for name, _ in members):
        refuse("NUL")
    return {"members": list(dict(members).items())}


def read(text):
    """Returns the value in a list, with the text of its numbers and the order of its members. None: weir must refuse the text."""
    try:
        value = json.loads(text.decode(), object_pairs_hook=make_object, parse_constant=refuse,
                           parse_int=lambda n: {"number": n}, parse_float=lambda n: {"number": n})
        json.dumps(value, ensure_ascii=False).encode()
        return [value]
    except ValueError:
        return None


@pytest.mark.parametrize("seed", range(2))
def test_reader_agrees_with_python(seed):
    """weir accepts the texts that Python accepts, and finds the same values. It also refuses NaN, Infinity, half of a surrogate pair, and
    a NUL in a name."""
    r = random.Random(seed)
    texts = [make_text(r) for _ in range(10000)]
    responses = probe("JSON", [{"op": "decode", "schema": {"text": "{}"}, "hex": text.hex()} for text in texts])
    for text, response in zip(texts, responses, strict=True):
        expected = read(text)
        assert response.ok == (expected is not None), (text, response.why)
        assert read(response.result.encode()) == expected, text
    assert 3000 < sum(response.ok for response in responses) < 7000
