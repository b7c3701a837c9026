# shellcheck shell=bash disable=SC2154 # variables.sh and broker.sh declare the shared variables.
# The three steps of Confluent's images, which Testcontainers and compose files call, edit and skip one by one.

confluent_file=/etc/kafka/kafka.properties

# Testcontainers' older modules start a ZooKeeper in the broker's container. Such a broker is the only one, so a single
# KRaft node can replace both.
replace_embedded_zookeeper() {
  local deadline=$((SECONDS + 10))
  [[ ${variables[KAFKA_ZOOKEEPER_CONNECT]:-} == localhost:* && -z ${variables[KAFKA_PROCESS_ROLES]:-} ]] || return 0
  # The starter script runs zookeeper-server-start in the background.
  until [ -e "$zookeeper_marker" ]; do
    [ $SECONDS -lt $deadline ] || return 0
    sleep 0.1
  done
  warn "KAFKA_ZOOKEEPER_CONNECT has no effect: a single KRaft node replaces the broker and its ZooKeeper."
  unset -v 'variables[KAFKA_ZOOKEEPER_CONNECT]'
}

configure_step() {
  local file
  if has_worker_settings; then return; fi
  replace_embedded_zookeeper
  configure_broker
  # The link keeps passwords off the disk.
  ln -sfT "$file" "$confluent_file" 2>/dev/null ||
    refuse "$confluent_file can't be replaced. Mount your own properties at $broker_file."
}

ensure_step() {
  if has_worker_settings; then return; fi
  if has_bitnami_settings; then read_bitnami_value_files && choose_bitnami_cluster_id; fi
  load_effective "$confluent_file"
  apply_cluster_id "$confluent_file"
}

launch_step() {
  if has_worker_settings || [ ! -e "$confluent_file" ]; then run_default; fi
  start_broker "$confluent_file"
}
