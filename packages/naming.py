#!/usr/bin/env python3
"""Reads the file `names`. As a program, writes the names and the version into the files that must spell them out.

    naming.py [--check]"""
import re
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
NAMES = {**dict(re.findall(r"(?m)^(\w+)=(.*)$", (ROOT / "packages/names").read_text())),
         "VERSION": re.search(r'WEIR_VERSION_TEXT "(.*)"', (ROOT / "base/version.h").read_text())[1]}


def fill_in(data, **more):
    """Replaces each mark in these bytes, such as @PYPI_NAME@."""
    return re.sub(rb"@([A-Z_]+)@", lambda found: {**NAMES, **more}[found[1].decode()].encode(), data)


def wheel_stem():
    return f"{re.sub(r'[-_.]+', '_', NAMES['PYPI_NAME']).lower()}-{NAMES['VERSION']}"


def npm_file():
    return f"{NAMES['NPM_NAME'].lstrip('@').replace('/', '-')}-{NAMES['VERSION']}.tgz"


def jar_stem():
    return f"{NAMES['MAVEN_ARTIFACT']}-{NAMES['VERSION']}"


# A pattern, and the text that each match must have.
SPELLINGS = [(r"(?<=build/packages/)\S+(?=-py3-none-)", wheel_stem()),
             (r"(?<=build/packages/)\S+\.tgz", npm_file()),
             (r"(?<=build/packages/)\S+(?=\.(jar|pom)\b)", jar_stem()),
             (r'(?<=Weir } from ")[^"]+', NAMES["NPM_NAME"]),
             (r"(?<=<groupId>)[^<]+", NAMES["MAVEN_GROUP"]),
             (r"(?<=<artifactId>)[^<]+", NAMES["MAVEN_ARTIFACT"]),
             (r"(?<=<version>)[^<]+", NAMES["VERSION"]),
             (r'(?m)(?<=^module )\S+$|(?<=-require )[^@]+|(?<=-replace )[^=]+|(?<=")[^"\s]+(?=/weirtest")', NAMES["GO_MODULE"])]
FILES = ["packages/go/go.mod", "docs/testing.md"]


def main(flag=None):
    for name in FILES:
        old = new = (ROOT / name).read_text()
        for pattern, text in SPELLINGS:
            new = re.sub(pattern, text, new)
        if new != old and flag == "--check":
            return f"{name} doesn't agree with packages/names and base/version.h: run `make docs`"
        if new != old:
            (ROOT / name).write_text(new)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
