"""`weir metadata` with files that Kafka has written, and with damaged copies. metadata/README.md describes the files."""
import json
import re
import shutil
from pathlib import Path

import pytest

from harness.node import weir

pytestmark = [pytest.mark.basic, pytest.mark.asan]

FILES = Path(__file__).parent / "metadata"
LOG = FILES / "kafka" / f"{0:020}.log"
FIRST_SNAPSHOT, LAST_SNAPSHOT = f"{0:020}-{0:010}.checkpoint", f"{54:020}-{1:010}.checkpoint"
KAFKAS_DUMP = (FILES / "expected.txt").read_text()
KAFKAS_DUMP_OF_LOG = KAFKAS_DUMP.split(f"Dumping {LOG.name}\n")[1].split("Dumping ")[0]


def metadata(*words, **options):
    return weir("metadata", *words, cwd=FILES, **options)


@pytest.fixture
def copy(tmp_path):
    """A directory with a copy of Kafka's log and snapshots."""
    return shutil.copytree(LOG.parent, tmp_path / "copy", copy_function=shutil.copyfile)


def test_dump_prints_what_kafka_prints():
    names = ",".join(sorted(path.name for path in LOG.parent.iterdir()))
    assert weir("dump", "--cluster-metadata-decoder", "--files", names, cwd=LOG.parent).stdout == KAFKAS_DUMP


def test_json_has_what_kafka_prints_without_the_secrets_of_scram():
    expected = {int(offset): json.loads(text) for offset, text in re.findall(r"\| offset: (\d+) .*? payload: (.*)", KAFKAS_DUMP_OF_LOG)}
    for record in expected.values():
        if record["type"] == "USER_SCRAM_CREDENTIAL_RECORD":
            record["data"].update(salt="", storedKey="", serverKey="")
    records = map(json.loads, metadata("dump", LOG, "--json").stdout.splitlines())
    assert {r["offset"]: {key: r[key] for key in ("type", "version", "data")} for r in records if "version" in r} == expected
    assert len(expected) > 70


def test_commands_print_their_stored_output(request):
    """Each command in commands.txt prints the output stored there. --record updates the stored outputs."""
    file = FILES / "commands.txt"
    commands = re.findall(r"^### (.*)", file.read_text(), re.M)
    outputs = "".join(f"### {command}\n{metadata(*command.split()).stdout}" for command in commands)
    if request.config.getoption("--record"):
        file.write_text(outputs)
    assert commands and outputs == file.read_text()


@pytest.mark.parametrize("offset", [54, 60, 83])
def test_a_snapshot_and_the_log_after_it_give_the_same_image_as_the_whole_log(offset):
    assert metadata("at", "kafka", offset, "--json").stdout == metadata("at", LOG, offset, "--json").stdout


def test_without_a_log_only_the_images_of_snapshots_are_known(copy):
    (copy / LOG.name).unlink()
    assert "offset 53" in metadata("at", copy).stdout
    (copy / FIRST_SNAPSHOT).unlink()
    assert "there is no readable snapshot" in metadata("at", copy, 10, code=1).stderr


def test_verify_accepts_an_old_snapshot_without_the_log_after_it(copy):
    """A node's directory looks like this after it has fetched a snapshot from the leader."""
    log = LOG.read_bytes()
    while int.from_bytes(log[:8], "big") < 54:
        log = log[12 + int.from_bytes(log[8:12], "big"):]
    (copy / LOG.name).unlink()
    (copy / f"{54:020}.log").write_bytes(log)
    assert "no faults" in metadata("verify", copy).stdout


@pytest.mark.parametrize("damage", ["wrong_byte", "truncated"])
def test_a_damaged_log_is_reported_without_a_crash(tmp_path, damage):
    log, path = LOG.read_bytes(), tmp_path / LOG.name
    for at in range(0, len(log), 601):
        path.write_bytes(log[:at] if damage == "truncated" else log[:at] + bytes([log[at] ^ 0x41]) + log[at + 1:])
        verified = metadata("verify", path, code=None)
        assert verified.returncode == 0 or verified.returncode == 1 and str(path) in verified.stdout, at
        for words in (["at", path], ["stats", path], ["blame", path, 2]):
            assert metadata(*words, code=None).returncode in (0, 1), at


def test_a_damaged_snapshot_is_skipped_with_a_warning(copy):
    with (copy / LAST_SNAPSHOT).open("r+b") as f:
        f.seek(300)
        f.write(b"x")
    image = metadata("at", copy)
    assert "checksum" in image.stderr and "offset 83" in image.stdout
    assert LAST_SNAPSHOT in metadata("verify", copy, code=1).stdout


def test_a_gap_in_the_log_is_never_skipped(tmp_path):
    log, positions = LOG.read_bytes(), [int(position) for position in re.findall(r" position: (\d+) ", KAFKAS_DUMP_OF_LOG)]
    (tmp_path / LOG.name).write_bytes(log[:positions[10]] + log[positions[11]:])
    assert "the records in between are missing" in metadata("at", tmp_path, code=1).stderr
    findings = metadata("verify", tmp_path, code=1).stdout
    assert "was expected" in findings and "isn't known from here on" in findings


@pytest.mark.parametrize("command, code, message", [
    ("", 2, "needs one of dump, at, diff"),
    ("dump", 2, "the metadata to read is missing"),
    ("at nowhere", 1, "can't be read"),
    ("at localhost:9092", 1, "a running cluster is read with --bootstrap-controller"),
    ("at ..", 1, "holds no metadata"),
    ("at kafka soon", 2, "neither an offset nor a time"),
    ("at kafka --topic unknown", 1, "there was no topic unknown"),
    ("blame kafka unknown", 1, "nothing here concerns unknown"),
    ("diff kafka", 2, "needs two states"),
    ("diff kafka 1 2 3", 2, "needs two states"),
    ("dump --bootstrap-controller a:1 kafka", 2, "replaces the path"),
    ("shell --bootstrap-controller a:1 -d kafka ls", 2, "replaces the path"),
    ("at --bootstrap-controller 127.0.0.1:1", 1, "no controller listens at"),
    ("at --bootstrap-controller unknown.invalid:9093", 1, "can't be resolved"),
    ("at --bootstrap-controller unknown", 2, "takes host:port"),
    ("at --bootstrap-controller a:1 --command-config nowhere", 1, "can't be read")])
def test_a_wrong_command_is_explained(command, code, message):
    assert message in metadata(*command.split(), code=code).stderr


def test_the_shell_runs_lines_from_a_pipe_or_a_script(tmp_path):
    script = tmp_path / "script"
    script.write_text("cd image/topics\nls\n# a comment\ncd byName/orders\npwd\ncat id\nexit\nls\n")
    output = metadata("shell", "kafka", input=script.read_text()).stdout
    assert output.startswith("byId\nbyName\n/image/topics/byName/orders\n") and len(output.splitlines()) == 4
    assert metadata("shell", "kafka", "--script", script).stdout == output
    assert metadata("shell", "--snapshot", LOG.parent / LAST_SNAPSHOT, "ls", "/image/topics/byName").stdout == "orders\n"
    assert metadata("shell", "-d", "kafka", input="pwd\n").stdout == "/\n"
    assert "no such file or directory" in metadata("shell", "kafka", "cat", "/image/unknown", code=1).stdout
