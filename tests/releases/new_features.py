"""What tests/deploy/test_upgrade.py does after the upgrade from 0.4.0, and expects to find after going back and upgrading again.
0.5.0 stores nothing new. But its registry's records lack members that 0.4.0 writes, so the old release has to serve those records."""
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


def use(machines):
    """Uses what needs no new feature level."""
    assert registry_of(machines).register("names-value", SCHEMA) == 1
    assert registry_of(machines).call("PUT", "/config/ruled-value", {"defaultRuleSet": RULES})[0] == 200
    assert registry_of(machines).register("ruled-value", SCHEMA) == 2
    assert registry_of(machines).call("PUT", "/config/owned-value", OWNED)[0] == 200
    clients.create_topic(machines, "names", config={"confluent.value.schema.validation": "true"}, assignment=[[1, 2, 3]] * 3)
    verify_a_new_point(machines)


def check_kept(machines):
    assert registry_of(machines).get("/config/owned-value")[1]["defaultMetadata"] == OWNED["defaultMetadata"]
    assert registry_of(machines).get("/schemas/ids/2")[1]["ruleSet"] == RULES
    assert registry_of(machines).get("/subjects/names-value/versions/1")[1]["schema"] == SCHEMA["schema"]
    assert "confluent.value.schema.validation=true" in machines.weir("configs", "--describe", "--topic", "names")
    verify_a_new_point(machines)


def raise_levels_and_use(machines):
    machines.weir(*ALLOW_TIERING.split())
    clients.create_topic(machines, "history", replicas=3, config=TIERED)
    for value in "ab":
        machines.weir("produce", "--topic", "history", input=f"{value}\n")
    until("only the bucket has the first record",
          lambda: machines.weir("get-offsets", "--topic", "history", "--time", "earliest-local").strip() != "history:0:0")
    assert machines.weir("consume", "--topic", "history", "--from-beginning", "--max-messages", 2) == "a\nb\n"
