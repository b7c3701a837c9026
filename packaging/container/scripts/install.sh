#!/bin/bash
# Runs once, in the Containerfile: the user, folders and command names of the usual Kafka images.
set -euo pipefail
scripts=/usr/libexec/moldau/container
chmod -R u=rwX,go=rX "$scripts"
chmod 755 "$scripts"/{moldau-container,kafka-tool}

# Scripts for the usual images rely on a shell that has `echo -e` and `source`, which dash lacks.
ln -sf bash /bin/sh

groupadd --gid 1000 appuser
useradd --uid 1000 --gid 1000 --create-home --shell /bin/bash appuser

# A new named volume takes its owner from the image's folder. OpenShift runs with any user id and the group 0.
install -d -o 1000 -g 0 -m 775 /var/lib/kafka /var/lib/kafka/data /tmp/kafka-logs /tmp/kraft-combined-logs \
  /etc/kafka /etc/kafka/secrets /mnt/shared/config /bitnami /bitnami/kafka /bitnami/kafka/data /kafka/data \
  /etc/confluent/docker
# Starter scripts edit these.
install -o 1000 -g 0 -m 775 -t /etc/confluent/docker "$scripts"/confluent/*
install -d /etc/kafka/docker /opt/kafka/bin /opt/bitnami/kafka/bin /kafka/bin

for path in /usr/bin/moldau-container /etc/kafka/docker/run /docker-entrypoint.sh; do
  ln -s "$scripts/moldau-container" "$path"
done
for tool in kafka-topics kafka-console-producer kafka-console-consumer kafka-consumer-groups kafka-cluster \
  kafka-acls kafka-configs kafka-get-offsets kafka-log-dirs kafka-storage zookeeper-server-start \
  kafka-broker-api-versions kafka-metadata-quorum kafka-server-start connect-distributed connect-standalone; do
  for path in "/usr/bin/$tool" {/usr,/opt/kafka,/opt/bitnami/kafka,/kafka}"/bin/$tool.sh"; do
    ln -s "$scripts/kafka-tool" "$path"
  done
done
ln -s "$scripts/kafka-tool" /usr/bin/cub
ln -s "$scripts/kafka-tool" /usr/bin/ub
rm -r "$scripts"/{install.sh,confluent}
