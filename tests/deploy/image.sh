#!/bin/bash
# Tests the container image. First it unpacks the image and starts it as the Kafka module of Testcontainers does. Then it loads, runs and
# stops it with a Docker engine of its own.
#
#     image.sh            needs root and build/weir-image.tar, which `make image` makes
#     image.sh inside     in namespaces of its own, so that no mount and no process is left behind
cd "$(dirname "$0")/.." || exit 1
if [ "$1" != inside ]; then
    root=$(mktemp -d build/image-test.XXXXXX)
    trap 'rm -rf "$root"' EXIT
    chmod 755 "$root"
    python3 - build/weir-image.tar "$root" <<'PY' || exit 1
import json, subprocess, sys, tarfile
archive, root = sys.argv[1:]
tar = tarfile.open(archive)
image = json.load(tar.extractfile("manifest.json"))[0]  # `docker load` needs this file
for layer in image["Layers"]:
    subprocess.run(["tar", "-xzpf", "-", "-C", root], input=tar.extractfile(layer).read(), check=True)
config = json.load(tar.extractfile(image["Config"]))["config"]
assert config["User"] == "appuser" and config["Cmd"] == ["/etc/kafka/docker/run"], config
PY
    root=$root unshare --mount --net --pid --uts --fork --kill-child --mount-proc tests/image.sh inside
    exit
fi

. tests/checks.sh
hostname testbox
ip link set lo up
printf '127.0.0.1 localhost testbox\n' >"$root/etc/hosts"
mount -t proc proc "$root/proc"
mount --bind /dev "$root/dev"
container() { chroot --userspec=1000:1000 "$root" env -i PATH=/usr/bin:/bin:/opt/kafka/bin "$@"; }
log=$root/tmp/log
ready() { grep -q 'Transitioning from RECOVERY to RUNNING' "$log"; }
talk() { # TOPIC
    container /opt/kafka/bin/kafka-topics.sh --bootstrap-server localhost:9092 --create --topic "$1" &&
        echo "a record" | container kafka-console-producer.sh --bootstrap-server localhost:9092 --topic "$1" &&
        [ "$(container timeout 20 kafka-console-consumer.sh --bootstrap-server localhost:9092 --topic "$1" --group g --from-beginning \
            --max-messages 1)" = "a record" ]
}

small() { [ "$(stat -c %s build/weir-image.tar)" -lt 60000000 ]; }
check "the image has less than 60 MB" small

# As Testcontainers does: the container waits for a script, which is copied into it once its port is known.
script=/tmp/testcontainers_start.sh
container CLUSTER_ID=4L6g3nShT-eMCtK--X86sw KAFKA_LISTENERS=CONTROLLER://:9094,PLAINTEXT://:9092,BROKER://:9093 \
    KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT \
    KAFKA_INTER_BROKER_LISTENER_NAME=BROKER KAFKA_PROCESS_ROLES=broker,controller KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER \
    KAFKA_NODE_ID=1 KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=1 KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS=1 \
    KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR=1 KAFKA_TRANSACTION_STATE_LOG_MIN_ISR=1 \
    KAFKA_LOG_FLUSH_INTERVAL_MESSAGES=9223372036854775807 KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS=0 \
    KAFKA_CONTROLLER_QUORUM_VOTERS=1@localhost:9094 KAFKA_HEAP_OPTS=-Xmx1g \
    sh -c "while [ ! -f $script ]; do sleep 0.1; done; $script" >"$log" 2>&1 &
cat >"$root$script.new" <<'SH'
#!/bin/bash
export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9092,BROKER://testbox:9093
/etc/kafka/docker/run 
SH
chmod 777 "$root$script.new" && mv "$root$script.new" "$root$script"
check "Testcontainers sees that it runs" within 30 ready
check "create a topic, produce and consume" talk one
not_root() { [ "$(ps -o uid= -C weir | sort -u | tr -d ' ')" = 1000 ]; }
check "it doesn't run as root" not_root
one_line() { [ "$(grep -c 'KAFKA_HEAP_OPTS' "$log")" = 1 ]; }
check "one line says that Java's variables have no effect" one_line
[ $failed = 0 ] || cat "$log"
kill "$(pgrep -x weir)"
wait

# As a user does.
mount -t tmpfs tmpfs /run
mount -t cgroup2 cgroup2 /sys/fs/cgroup
dockerd --storage-driver=vfs --bridge=none --iptables=false --data-root="$PWD/$root/docker" >/run/dockerd.log 2>&1 &
check "a Docker engine starts" within 30 eval 'docker version >/dev/null 2>&1'
check "docker load" docker load -i build/weir-image.tar
check "docker run" docker run -d --name kafka --network=host "$(docker images --format '{{.Repository}}:{{.Tag}}')"
check "it starts without any setting" within 30 eval 'docker logs kafka 2>&1 | tee "$log" | grep -q RUNNING'
check "the container's host can use it" talk two
stopped() { docker stop kafka && [ "$(docker inspect -f '{{.State.ExitCode}}' kafka)" = 0 ] && docker logs kafka 2>&1 | grep -q 'INFO.*stopped'; }
check "docker stop ends it in order" stopped
[ $failed = 0 ] || cat "$log"
checks_end
