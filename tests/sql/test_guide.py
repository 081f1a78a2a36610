"""Runs the commands of docs/sql.md as they are written. Only their ports differ."""
import os
import re
import signal

from harness import ROOT, documents
from harness.node import WEIR
from harness.ports import free_port
from harness.process import Process, run
from harness.wait import until

GUIDE = (ROOT / "docs/sql.md").read_text()


def lines_of(text):
    """Without the widths of columns, which depend on the first rows that a continuous query gets."""
    return [" ".join(re.sub("-+", "-", line).split()) for line in text.splitlines()]


def examples():
    """(a command, the lines below it)"""
    for command, shown in documents.examples(GUIDE):
        yield command, lines_of(shown)


def check_endless_command(process, shown):
    """It may print more than the page shows, such as the earlier rows of a group. … stands for any text."""
    def has_printed(line):
        return any(re.fullmatch(re.escape(line).replace("…", ".*"), printed) for printed in lines_of(process.output()))

    process.start().wait_until(f"it prints {shown}", lambda: all(map(has_printed, shown)))
    process.stop(signal.SIGINT)


def test_the_commands_print_what_the_guide_shows(node, tmp_path):
    env = {**os.environ, "PATH": f"{WEIR.parent}:{os.environ['PATH']}", "WEIR_BOOTSTRAP_SERVERS": node.bootstrap}
    job, port = None, free_port()

    def in_background(name, command):
        return Process(tmp_path / name, ["bash", "-c", f"cd ..; exec {command}"], env)

    def output_of(command):
        return lines_of(run("bash", "-c", f"exec 2>&1; {command}", cwd=tmp_path, env=env, code=None).stdout.replace(node.bootstrap, "localhost:9092"))

    for name, content in documents.files(GUIDE).items():
        (tmp_path / name).write_text(content)
    for command, shown in examples():
        command = command.replace(":8088", f":{port}").replace("sql server", f"sql server --port {port}")
        if command.endswith("&"):
            job = in_background("job", command[:-1]).start()
        elif command == "kill %%":
            job.stop()
            job = None
        elif shown[-1:] == ["^C"]:
            check_endless_command(in_background("endless", command), shown[:-1])
        elif job and shown:  # the job's results take a moment
            until(f"`{command}` prints {shown}", lambda: output_of(command) == shown, state=lambda: output_of(command))
        else:
            assert output_of(command) == shown, command
    assert len(list(examples())) == GUIDE.count("desk$") > 0


def test_the_query_of_the_readme_is_in_the_guide():
    [query] = [line for line in documents.split((ROOT / "README.md").read_text())[1] if line.startswith("weir sql")]
    assert f"desk$ {query}" in documents.split(GUIDE)[1]
