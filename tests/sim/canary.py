"""The rows of canaries.def, and programs that have the bug of one row."""
import os
import re
import shlex
from collections import namedtuple
from pathlib import Path

from harness import CLANG, ROOT
from harness.process import run
from sim.seeds import rows

Canary = namedtuple("Canary", "name file line replacement scenario within")
CANARIES = [Canary(*row) for row in rows("canaries.def", 6)]


def expecting_a_crash():
    """An environment in which a sanitizer reports to stderr, so that its report doesn't fail the test."""
    return {name: value for name, value in os.environ.items() if not name.endswith("SAN_OPTIONS")}


def command_of_make(variant, target, changed):
    """The command by which make would rebuild the target after a change to one file, without its -o option."""
    settings = [f"V={variant}", "WERROR=", *([f"CC={CLANG}"] if variant == "fuzz" else [])]
    plan = run("make", "-n", *settings, "-W", changed, target, cwd=ROOT, env={**os.environ, "MAKEFLAGS": ""}, timeout=None).stdout
    before, after = re.search(rf"^(?:echo .*?; )?(.*) -o {re.escape(target)}( .*|)$", plan, re.M).groups()
    return shlex.split(before + after)


def compile_in_place_of(file, text, variant, directory):
    """Compiles the text as make would compile the product's file, and returns the object, which lies in the directory."""
    source, changed = directory / "changed.c", directory / "changed.o"
    source.write_text(text)
    compiler = command_of_make(variant, f"build/{variant}/{file.removesuffix('.c')}.o", file)
    compiler[compiler.index(file)] = source
    run(*compiler, "-iquote", Path(file).parent, "-o", changed, cwd=ROOT, timeout=None)
    return changed


def link_with(objects, variant, program, directory):
    """Links a copy of build/VARIANT/PROGRAM in the directory, with the changed objects. It only reads the build."""
    library = f"build/{variant}/libweir.a"
    linker = command_of_make(variant, f"build/{variant}/{program}", library)
    at = linker.index(library)
    linker[at:at] = objects  # what these objects define isn't taken from the library
    run(*linker, "-o", directory / program, cwd=ROOT, timeout=None)
    return directory / program


def build_with_bug(canary, variant, program, directory):
    """Returns a copy of build/VARIANT/PROGRAM that has the canary's bug."""
    lines = (ROOT / canary.file).read_text().split("\n")
    lines[lines.index(canary.line)] = canary.replacement
    return link_with([compile_in_place_of(canary.file, "\n".join(lines), variant, directory)], variant, program, directory)
