#!/bin/bash
# The package in a machine of its own with systemd: install, serve, fail, upgrade, remove and purge.
#
#     package.sh            with Debian 12. Needs root. The machine's files, build/debian12.tar, are made once
#     package.sh 13         with the Debian 13 and the package that debian13.sh has left behind
#     package.sh inside     in namespaces of its own, so that no mount and no process is left behind
cd "$(dirname "$0")/.." || exit 1
deb=$(echo build/package/weir_*.deb)

if [ "$1" != inside ]; then
    [ "$1" = 13 ] || tests/machine_files.sh "$deb" || exit 1
    exec unshare --mount --net --pid --fork --kill-child --mount-proc tests/package.sh inside "$1"
fi

. tests/checks.sh
machine() { nsenter -t "$init" -a "$@"; }

mount -t tmpfs tmpfs /run # for systemd-nspawn's state, and for the machine
mount -t cgroup2 cgroup2 /sys/fs/cgroup # Debian 13 needs this version, and systemd-nspawn fails with some hosts' version 1
mkdir /run/{machine,changes,work}
if [ "$2" = 13 ]; then
    deb=$(echo build/debian13/srv/weir/build/package/weir_*.deb)
    mount -t overlay -o lowerdir="$PWD/build/debian13",upperdir=/run/changes,workdir=/run/work overlay /run/machine
else
    tar -C /run/machine -xf build/debian12.tar
fi
echo "127.0.0.1 localhost" >/run/machine/etc/hosts
cp "$deb" /run/machine/weir.deb
systemd-nspawn -q -D /run/machine --boot --machine=weir --private-network --register=no --keep-unit \
    </dev/null >/run/boot.log 2>&1 &
nspawn=$!
booted() { init=$(pgrep -P $nspawn) && machine systemctl is-system-running 2>/dev/null | grep -qE 'running|degraded'; }
if ! within 60 booted; then # some containers can't hold another one
    cat /run/boot.log
    echo "systemd doesn't boot here, so the package isn't tested"
    echo "0 passed, 0 failed, 1 skipped"
    exit 0
fi

install() { machine dpkg -i /weir.deb; }
main_pid() { machine systemctl show -P MainPID weir; }
consumes() { # GROUP
    [ "$(machine timeout 20 weir consume --topic hello --group "$1" --from-beginning --max-messages 1)" = "a first record" ]
}
serves() { machine weir topics --list 2>/dev/null | grep -qx hello; }

not_started() { ! machine systemctl is-active -q weir && ! machine systemctl is-enabled -q weir; }
check "install the package" install
check "installing neither enables nor starts the service" not_started
checked() { machine sh -c "$(sed -n 's/^# After a change: \(.*\) &&.*/\1/p' /run/machine/etc/weir/server.properties)"; }
check "the settings can be checked before the first start" checked
check "start" machine systemctl enable --now weir
check "create a topic" machine weir topics --create --topic hello --partitions 3
check "produce" machine sh -c "echo 'a first record' | weir produce --topic hello"
check "consume in a group" consumes first
scripts() {
    [ "$(machine ls /usr/lib/weir/bin | wc -l)" = "$(grep -c '"kafka-.*\.sh"' tools/commands.def)" ] &&
        machine sh -c "/usr/lib/weir/bin/kafka-topics.sh --bootstrap-server localhost:9092 --list | grep -qx hello"
}
check "Kafka's script names" scripts

killed() { machine systemctl kill --signal=KILL weir && within 5 serves; }
check "serves again within 5 s of kill -9" killed
killed_again() { local began=$SECONDS; machine systemctl kill --signal=KILL weir && within 30 serves && [ $((SECONDS - began)) -ge 8 ]; }
check "isn't restarted more than once in 10 s" killed_again

# The unit's watchdog waits for 60 s. The node tells it every 10 s that it works.
hangs() {
    mkdir -p /run/machine/etc/systemd/system/weir.service.d
    printf '[Service]\nWatchdogSec=15\n' >/run/machine/etc/systemd/system/weir.service.d/test.conf
    machine systemctl daemon-reload && machine systemctl restart weir && machine systemctl kill --kill-who=main --signal=STOP weir &&
        within 45 serves
    local code=$?
    rm -r /run/machine/etc/systemd/system/weir.service.d
    machine systemctl daemon-reload
    return $code
}
check "the watchdog restarts a node that hangs" hangs

upgrade() { local before; before=$(main_pid) && install && [ "$(main_pid)" != "$before" ] && serves; }
check "an upgrade restarts a single node" upgrade

# weir@b joins as a broker. The service notices it within 10 s.
second_node() {
    printf '%s\n' cluster.join=127.0.0.1 node.id=2 listeners=PLAINTEXT://127.0.0.1:9192 log.dirs=/var/lib/weir@b \
        >/run/machine/etc/weir/b.properties
    machine systemctl start weir@b
}
in_cluster() { machine systemctl show -P StatusText weir | grep -q "in a cluster with 1 other node"; }
waits_for_a_person() {
    local before said
    before=$(main_pid)
    said=$(install) && [[ $said == *"systemctl restart weir.service"* ]] && [ "$(main_pid)" = "$before" ]
}
check "a second node joins" second_node
check "the status tells it" within 20 in_cluster
check "an upgrade leaves a node of a cluster running, and says how to restart it" waits_for_a_person
machine systemctl stop weir@b

wrong_setting() {
    machine sh -c 'echo num.io.threads=many >>/etc/weir/server.properties'
    ! machine systemctl restart weir &&
        [ "$(machine systemctl show -P ExecMainStatus weir) $(machine systemctl is-active weir)" = "78 failed" ]
}
check "a wrong setting ends the service for good" wrong_setting
machine sed -i 's/^num.io.threads=many/node.id=7/' /etc/weir/server.properties
logs_errors() { ! machine systemctl restart weir && machine journalctl -p err -u weir | grep -q 'meta.properties says node.id=1'; }
check "errors in the journal have their priority" logs_errors
machine sed -i '/^node.id=7/d' /etc/weir/server.properties

names_the_drop_in() {
    echo log.dirs=/srv/weir >>/run/machine/etc/weir/server.properties
    ! machine systemctl restart weir && machine journalctl -u weir | grep -q '/srv/weir.*systemctl edit weir.*ReadWritePaths='
}
check "the error for another log directory says how to allow it" names_the_drop_in
machine sed -i '/^log.dirs=.srv/d' /etc/weir/server.properties

hardened() { machine systemd-analyze security --no-pager --threshold=20 weir.service >/run/security || ! tail -n 40 /run/security; }
check "systemd-analyze security says 2.0 or less" hardened

check "remove the package" machine dpkg -r weir
check "install it again" install
machine systemctl start weir
check "the records are still there" consumes second

purged() {
    machine dpkg -P weir && ! machine test -e /etc/weir && machine test -e /var/lib/weir/meta.properties
}
check "purging deletes the settings and no record" purged
[ $failed = 0 ] || machine journalctl --no-pager -u weir | tail -n 80
checks_end
