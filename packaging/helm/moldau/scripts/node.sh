# shellcheck shell=bash
# Starts the broker or the dedicated controller whose id follows from the pod's ordinal.
id=$((FIRST_NODE_ID + ${POD_NAME##*-}))
host=$POD_NAME.$POD_DOMAIN
roles=() listeners=() advertised=()

# add_listener NAME PORT [ADVERTISED_ADDRESS]
add_listener() {
  listeners+=("$1://:$2")
  advertised+=("$1://${3:-$host:$2}")
}

add_external_listener() {
  local name=${EXTERNAL_HOST//'{id}'/$id} port=9095
  if [[ $name == *:* ]]; then name=[$name]; fi
  if [ -n "${FIRST_NODE_PORT:-}" ]; then port=$((FIRST_NODE_PORT + id)); fi
  add_listener EXTERNAL 9095 "$name:$port"
}

# Whether the other nodes have a quorum without this one.
is_cluster_serving() {
  local peers
  peers=$(tr , '\n' <<<"$PEERS" | grep -vF "$host:" | paste -sd ,) &&
    moldau --bootstrap-server "$peers" --timeout 5000 cluster quorum &>/dev/null
}

# A new pod has a new address. A node that joined before the DNS caches have it could become a leader that nobody reaches.
await_dns_caches() {
  local publishing_seconds=5
  is_published() { getent ahosts "$host" | awk '{ print $1 }' | grep -qxFf <(tr , '\n' <<<"$POD_IPS"); }
  if [ "$DNS_CACHE_SECONDS" = 0 ] || ! is_cluster_serving; then return; fi
  echo "moldau: waiting $DNS_CACHE_SECONDS s for DNS caches to learn this pod's address (dnsCacheSeconds)" >&2
  pause $((DNS_CACHE_SECONDS + publishing_seconds > SECONDS ? DNS_CACHE_SECONDS + publishing_seconds - SECONDS : 0))
  retry "DNS to resolve $host to $POD_IPS" is_published
}

# ..data is one version of the Secret.
copy_certificate() {
  local version file
  version=$(realpath /etc/moldau/node/..data)
  for file in ca.crt node.pem; do
    install -D -m 600 "$version/$file" "/dev/shm/node/$file.new"
    mv "/dev/shm/node/$file"{.new,}
  done
}

# No rollout can replace an expired certificate, because no new pod could connect to the others.
replace_expired_certificate() {
  while true; do
    openssl x509 -in /dev/shm/node/node.pem -noout -checkend 0 >/dev/null || copy_certificate || true
    sleep 20
  done
}

if [ "$COMPONENT" = broker ]; then
  roles+=(broker)
  add_listener CLIENT 9092
  add_listener INTERNAL 9094
  if [ -n "${EXTERNAL_HOST:-}" ]; then add_external_listener; fi
fi
if [[ ,$KAFKA_CONTROLLER_QUORUM_VOTERS == *,$id@* ]]; then
  roles+=(controller)
  add_listener CONTROLLER 9093
fi
[ ${#roles[@]} != 0 ] || refuse "the cluster was installed without dedicated controllers, and that can't be changed."

if [ -d /etc/moldau/rack ]; then
  KAFKA_BROKER_RACK=$(</etc/moldau/rack/name)
  export KAFKA_BROKER_RACK
fi

# /dev/shm outlives a restart of the container.
rm -f /dev/shm/in-sync /dev/shm/server.*.properties
if [ ! -e /dev/shm/has-started ]; then
  await_secrets /etc/moldau/{node,oauth,tls/client,tls/external}
  await_dns_caches
  # The pod keeps this copy, so that only a rollout replaces the nodes' certificate.
  copy_certificate
  touch /dev/shm/has-started
fi

add_checked_properties server.properties
replace_expired_certificate &
IFS=,
export KAFKA_NODE_ID=$id KAFKA_PROCESS_ROLES="${roles[*]}"
export KAFKA_LISTENERS="${listeners[*]}" KAFKA_ADVERTISED_LISTENERS="${advertised[*]}"
exec moldau-container broker
