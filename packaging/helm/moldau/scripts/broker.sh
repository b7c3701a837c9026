# shellcheck shell=bash
# Starts the broker whose id is the pod's ordinal.
id=${POD_NAME##*-}
host=$POD_NAME.$POD_DOMAIN
export KAFKA_NODE_ID=$id KAFKA_PROCESS_ROLES=broker
export KAFKA_LISTENERS=CLIENT://:9092,INTERNAL://:9094
export KAFKA_ADVERTISED_LISTENERS=CLIENT://$host:9092,INTERNAL://$host:9094

if [[ ,$KAFKA_CONTROLLER_QUORUM_VOTERS == *,$id@* ]]; then
  KAFKA_PROCESS_ROLES+=,controller
  KAFKA_LISTENERS+=,CONTROLLER://:9093
  KAFKA_ADVERTISED_LISTENERS+=,CONTROLLER://$host:9093
fi

if [ -n "${EXTERNAL_HOST:-}" ]; then
  host=${EXTERNAL_HOST//'{id}'/$id}
  if [[ $host == *:* ]]; then host=[$host]; fi
  port=9095
  if [ -n "${FIRST_NODE_PORT:-}" ]; then port=$((FIRST_NODE_PORT + id)); fi
  KAFKA_LISTENERS+=,EXTERNAL://:9095
  KAFKA_ADVERTISED_LISTENERS+=,EXTERNAL://$host:$port
fi

if [ -d /etc/moldau/rack ]; then
  KAFKA_BROKER_RACK=$(</etc/moldau/rack/name)
  export KAFKA_BROKER_RACK
fi

# /dev/shm outlives a restart of the container.
rm -f /dev/shm/in-sync /dev/shm/server.*.properties
watch_certificates
exec moldau-container broker
