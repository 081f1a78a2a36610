#!/usr/bin/env python3
"""Tries tiered storage, a backup, a restore and the removal of objects in a real bucket, with two temporary clusters on this machine.
It writes about 100 MB below a new prefix, and touches nothing else in the bucket. The keys come from AWS_ACCESS_KEY_ID and
AWS_SECRET_ACCESS_KEY, or from wherever else a node finds them. It exits with 0 if all steps have passed."""
import argparse
import contextlib
import json
import os
import secrets
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

RECORDS, RECORD_BYTES = 2000, 10000  # of each topic
STEP_LIMIT_S = 300
TOPICS = {"tiered": ["remote.storage.enable=true", "local.retention.bytes=1", f"segment.bytes={4 << 20}"], "local": []}


class Failure(Exception):
    pass


def run(*words, input=None):
    """Returns the command's output. A failure names only the subcommand, because a later word may have a secret."""
    try:
        done = subprocess.run(words, input=input, capture_output=True, text=True, timeout=STEP_LIMIT_S)
    except subprocess.TimeoutExpired:
        raise Failure(f"`weir {words[1]}` hasn't ended within {STEP_LIMIT_S} s") from None
    if done.returncode:
        raise Failure(f"`weir {words[1]}` has failed:\n{done.stdout[-2000:]}{done.stderr[-2000:]}")
    return done.stdout


def wait_until(what, is_so):
    deadline = time.monotonic() + STEP_LIMIT_S
    while not is_so():
        if time.monotonic() > deadline:
            raise Failure(f"waited for {STEP_LIMIT_S} s until {what}")
        time.sleep(0.5)


@contextlib.contextmanager
def step(title):
    print(f"{title}: ", end="", flush=True)
    began = time.monotonic()
    yield
    print(f"ok, {time.monotonic() - began:.0f} s", flush=True)


class Lab:
    """A cluster of one node, which ends with this script, even if the script is killed."""

    def __init__(self, weir, bucket_flags, grace_ms):
        self.weir, self.bucket_flags, self.dir = weir, bucket_flags, None
        quick = [f"bucket.grace.ms={grace_ms}", f"backup.interval.ms={grace_ms // 4}", "remote.log.manager.task.interval.ms=500",
                 "log.retention.check.interval.ms=500"]
        self.process = subprocess.Popen([weir, "lab", "run", "--json", *bucket_flags, *[f"--set={setting}" for setting in quick]],
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def __enter__(self):
        line = self.process.stdout.readline()
        if not line:
            raise Failure("a temporary cluster hasn't started")
        started = json.loads(line)
        self.address, self.dir = started["bootstrapServers"], Path(started["dir"])
        return self

    def __exit__(self, kind, *_):
        if kind is Failure:
            for log in self.dir.glob("*/log"):
                print(f"\nThe end of the log of {self.address}:", *log.read_text(errors="replace").splitlines()[-15:], sep="\n")
        self.process.communicate()

    def run(self, *words, input=None):
        return run(self.weir, *words, "--bootstrap-server", self.address, input=input)

    def ask_bucket(self, *words):
        return json.loads(self.run(*words, "--json", "--config", os.devnull, *self.bucket_flags))

    def check_records(self, topic, records):
        read = self.run("consume", "--topic", topic, "--partition", "0", "--offset", "0", "--max-messages", str(RECORDS))
        if read != records:
            raise Failure(f"the topic {topic} has other records than were written")

    def has_tiered(self):
        return not self.run("get-offsets", "--topic", "tiered", "--time", "earliest-local").strip().endswith(":0")

    def await_point(self):
        """Waits for a restore point with all records. The next point may have been begun before this call, but not the one after it."""
        def complete_points():
            return [row["point"] for row in self.ask_bucket("backup", "list") if row["state"] == "complete"]

        wait_until("the bucket has a restore point", lambda: self.ask_bucket("bucket", "status")["points"])
        newest = self.ask_bucket("backup", "list")[-1]["point"]
        wait_until("a restore point is complete", lambda: max(complete_points(), default=0) >= newest + 2)

    def give_up_objects(self):
        for topic in TOPICS:
            self.run("topics", "--delete", "--topic", topic, "--yes")
            self.run("topics", "purge", topic, "--yes")
        self.run("configs", "--alter", "--broker-defaults", "--add-config", "backup.interval.ms=0,backup.retention.ms=1", "--yes")


def try_bucket(weir, bucket_flags, grace_ms):
    records = {topic: "".join(secrets.token_hex(RECORD_BYTES // 2) + "\n" for _ in range(RECORDS)) for topic in TOPICS}
    with step("Write, read, list and remove an object"), tempfile.TemporaryDirectory() as data:
        try:
            run(weir, "server", "--check", "--data", data, "--port", "0", *bucket_flags)
        except Failure as failure:
            # The error of a request names the check's object. An error in the settings comes before any request, and leaves nothing.
            if "/check-" not in str(failure):
                sys.exit(f"\nFAILED: {failure}")
            raise
    with Lab(weir, bucket_flags, grace_ms) as old, Lab(weir, bucket_flags, grace_ms) as new:
        with step("Move records to tiered storage, and read them back"):
            old.run("features", "upgrade", "--feature", "weir.version=2", "--yes")
            for topic, settings in TOPICS.items():
                old.run("topics", "--create", "--topic", topic, "--partitions", "1", *[f"--config={setting}" for setting in settings])
                old.run("produce", "--topic", topic, input=records[topic])
            wait_until("the oldest records are only in the bucket", old.has_tiered)
            old.check_records("tiered", records["tiered"])
        with step("Write a restore point, and verify it"):
            old.await_point()
            old.ask_bucket("backup", "verify")
        with step("Restore it into another cluster, and compare the records"):
            new.run("features", "upgrade", "--feature", "weir.version=2", "--yes")
            new.run("restore", "--yes", "--config", os.devnull, *bucket_flags)
            for topic in TOPICS:
                new.check_records(topic, records[topic])
        with step("Delete the topics, and wait until their objects are removed"):
            for lab in old, new:
                lab.give_up_objects()
            wait_until("the objects are removed", lambda: all(lab.ask_bucket("bucket", "status")["all"]["objects"] == 0 for lab in (old, new)))


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("url", help="s3://BUCKET, s3://BUCKET/PREFIX or file:///PATH")
    parser.add_argument("--set", action="append", default=[], metavar="NAME=VALUE", help="a setting, such as bucket.region or bucket.endpoint")
    parser.add_argument("--weir", default="weir", metavar="PROGRAM", help="the program to try, with weir-console beside it (default: weir)")
    parser.add_argument("--grace-ms", type=int, default=30000, help="bucket.grace.ms of both clusters, which sets the pace (default: 30000)")
    options = parser.parse_args()
    if not shutil.which(options.weir):
        parser.error(f"there is no program {options.weir}; name it with --weir")
    if any(setting.startswith("bucket.url=") for setting in options.set):
        parser.error("give the bucket's address as the first argument, and not with --set")
    # The operator's own cluster must stay out of reach of these commands, which delete topics.
    for name in "WEIR_PROFILE", "WEIR_BOOTSTRAP_SERVERS", "WEIR_COMMAND_CONFIG":
        os.environ.pop(name, None)
    signal.signal(signal.SIGTERM, signal.default_int_handler)

    url = f"{options.url.rstrip('/')}/weir-trial-{time.strftime('%Y%m%d')}-{secrets.token_hex(4)}"
    print(f"Trying {url}", flush=True)
    try:
        if url.startswith("file://"):
            Path(url.removeprefix("file://")).mkdir()
        try_bucket(options.weir, [f"--set={setting}" for setting in [*options.set, f"bucket.url={url}"]], options.grace_ms)
    except (Failure, OSError, KeyboardInterrupt) as failure:
        sys.exit(f"\nFAILED: {str(failure) or 'interrupted'}\nObjects may be left below {url}. You can remove them.")
    print(f"The bucket works. Only two tiny objects are left below {url}. You can remove them.")


if __name__ == "__main__":
    main()
