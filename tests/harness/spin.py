"""Runs the model checker spin."""
import shutil

from harness.process import run


def find_counterexample(model, folder, parameters, *compiler_flags):
    """Searches all states. Returns what the model prints on the way to an assertion that fails, or None. parameters: "NAME=VALUE …", of
    which the later ones win. A model may end with processes that wait."""
    def output(*command):
        return run(*command, cwd=folder, timeout=None).stdout

    values = dict(word.split("=") for word in parameters.split())
    spin = ["spin", *(f"-D{name}={value}" for name, value in values.items())]
    shutil.copy(model, folder)
    output(*spin, "-a", model.name)
    output("cc", "-O1", "-w", "-DSAFETY", "-DMEMLIM=4000", *compiler_flags, "-o", "pan", "pan.c")
    result = output("./pan", "-E")
    if "assertion violated" in result:
        return output(*spin, "-T", "-t", model.name)
    assert "errors: 0" in result and "Search not completed" not in result and "too small" not in result, result
    return None
