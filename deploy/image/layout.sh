#!/bin/bash
# layout.sh ROOT: adds the start script, the user and the directories of the image to the file system ROOT. The paths are those of the
# images apache/kafka, confluentinc/cp-kafka and bitnami/kafka. The Dockerfile calls this, and so do the tests that need no image.
set -eu
here=$(dirname "$(realpath "$0")")
cd "$1"

writable=(opt/kafka/config var/lib/kafka/data mnt/shared/config etc/kafka/secrets etc/confluent/docker
    bitnami/kafka/{config,data} opt/bitnami/kafka/config/certs)
mkdir -p "${writable[@]}" usr/bin etc/kafka/docker opt/bitnami/scripts/kafka
install -m 755 "$here/run" etc/kafka/docker/run
install -m 644 "$here/bitnami.sh" etc/kafka/docker/bitnami.sh
ln -s /etc/kafka/docker/run opt/bitnami/scripts/kafka/run.sh
ln -s /usr/lib/weir/bin opt/kafka/bin
ln -s /usr/lib/weir/bin opt/bitnami/kafka/bin

# Testcontainers for Python, Go and Node.js edit and call the steps of Confluent's start. Here the last step does all the work.
touch etc/confluent/docker/bash-config
printf '#!/bin/sh\nexit 0 # launch configures and formats\n' | tee etc/confluent/docker/{configure,ensure} >/dev/null
writable+=(etc/confluent/docker/{configure,ensure})
ln -s /etc/kafka/docker/run etc/confluent/docker/launch
ln -s /etc/kafka/docker/run etc/confluent/docker/run
install -m 755 "$here/zookeeper-server-start" usr/bin
ln -s /dev/null zookeeper.properties # they write it into the working directory

echo 'appuser:x:1000:1000::/var/lib/kafka:/bin/bash' >>etc/passwd
echo 'appuser:x:1000:' >>etc/group
# A container that is started with another user id, such as Bitnami's 1001, has the group 0.
writable+=(var/lib/kafka bitnami bitnami/kafka opt/bitnami/kafka/config)
chown 1000:0 "${writable[@]}"
chmod 775 "${writable[@]}"
