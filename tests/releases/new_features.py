"""What tests/deploy/test_upgrade.py does after the upgrade from 0.4.0, and expects to find after going back and upgrading again.
0.5.0 stores deleted and undeleted topics, and settings that 0.4.0 doesn't know. Its registry's records lack members that 0.4.0 writes."""
import json

from deploy.machines import SHARED
from harness import clients
from harness.wait import until
from releases.services import ALLOW_TIERING, TIERED
from schemas.connections import Client as Registry

WEIR_VERSION = 2
BUCKET = f"{SHARED}/weir"
SCHEMA = {"schema": '"string"'}
RULES = {"domainRules": [{"name": "short", "kind": "CONDITION", "mode": "WRITE", "type": "CEL", "disabled": False}]}
OWNED = {"defaultMetadata": {"properties": {"owner": "billing"}}}
RECORDS = "a\nb\nc\n"
RACK_RANGES = "client.rack.ranges=192.0.2.0/24=zone-a"


def configure(machines):
    """These settings take effect with the upgrade, and stay in the file when the cluster goes back."""
    for machine in machines:
        machine.add_settings(f"bucket.url=file://{BUCKET}", "backup.interval.ms=2000", "remote.log.manager.task.interval.ms=500",
                             "log.retention.check.interval.ms=500", f"schema.registry.listener={machine.name}:8081")
        machine.sh(f"""install -d -o weir {BUCKET} && mkdir -p /etc/systemd/system/weir.service.d &&
            printf '[Service]\\nReadWritePaths={BUCKET}\\n' >/etc/systemd/system/weir.service.d/bucket.conf && systemctl daemon-reload""")


def registry_of(machines):
    return Registry(f"http://{machines[0].name}:8081", source="")


def verify_a_new_point(machines):
    def points():
        return set(machines[0].sh(f"ls {BUCKET}/*/receipts", code=None).split())
    before = points()
    until("the cluster writes a restore point", lambda: points() - before)
    machines[0].sh("weir backup verify")


def read_topic(machines, topic):
    return machines.weir("consume", "--topic", topic, "--from-beginning", "--max-messages", RECORDS.count("\n"))


def undelete(machines, topic, code=0):
    machines.desk("weir", "topics", "undelete", topic, "-b", machines.bootstrap, code=code)


def delete_and_undelete(machines):
    """The topic `undeleted` comes back with its group's offset, and the brokers keep the files of `regretted`."""
    for topic in "undeleted", "regretted":
        clients.create_topic(machines, topic, replicas=3)
        machines.weir("produce", "--topic", topic, input=RECORDS)
        machines.weir("consumer-groups", "--reset-offsets", "--group", topic, "--topic", topic, "--to-offset", 2, "--execute")
        machines.weir("topics", "delete", topic)
    undelete(machines, "undeleted")


def use(machines):
    """Uses what needs no new feature level."""
    delete_and_undelete(machines)
    machines.weir("configs", "--alter", "--broker-defaults", "--add-config", RACK_RANGES)
    clients.create_topic(machines, "ledger", replicas=3, config={"deletion.protection.enable": "true"})
    assert registry_of(machines).register("names-value", SCHEMA) == 1
    assert registry_of(machines).call("PUT", "/config/ruled-value", {"defaultRuleSet": RULES})[0] == 200
    assert registry_of(machines).register("ruled-value", SCHEMA) == 2
    assert registry_of(machines).call("PUT", "/config/owned-value", OWNED)[0] == 200
    clients.create_topic(machines, "names", config={"confluent.value.schema.validation": "true"}, assignment=[[1, 2, 3]] * 3)
    verify_a_new_point(machines)


def check_kept(machines):
    assert read_topic(machines, "undeleted") == RECORDS
    [group] = json.loads(machines.weir("consumer-groups", "--describe", "--group", "undeleted", "--json"))
    assert [partition["currentOffset"] for partition in group["partitions"]] == [2]
    assert "regretted" not in clients.topics(machines)
    machines.weir("produce", "--topic", "ledger", input=RECORDS)
    assert registry_of(machines).get("/config/owned-value")[1]["defaultMetadata"] == OWNED["defaultMetadata"]
    assert registry_of(machines).get("/schemas/ids/2")[1]["ruleSet"] == RULES
    assert registry_of(machines).get("/subjects/names-value/versions/1")[1]["schema"] == SCHEMA["schema"]
    assert "confluent.value.schema.validation=true" in machines.weir("configs", "--describe", "--topic", "names")
    verify_a_new_point(machines)


def check_after_the_second_upgrade(machines):
    """The settings hold again. The old release has removed the files of `regretted`, which must not come back as an empty topic."""
    assert RACK_RANGES in machines.weir("configs", "--describe", "--broker-defaults")
    machines.weir("topics", "delete", "ledger", code=1)
    assert read_topic(machines, "ledger") == RECORDS
    undelete(machines, "regretted", code=1)
    assert "regretted" not in clients.topics(machines)


def raise_levels_and_use(machines):
    machines.weir(*ALLOW_TIERING.split())
    clients.create_topic(machines, "history", replicas=3, config=TIERED)
    for value in "ab":
        machines.weir("produce", "--topic", "history", input=f"{value}\n")
    until("only the bucket has the first record",
          lambda: machines.weir("get-offsets", "--topic", "history", "--time", "earliest-local").strip() != "history:0:0")
    assert machines.weir("consume", "--topic", "history", "--from-beginning", "--max-messages", 2) == "a\nb\n"
