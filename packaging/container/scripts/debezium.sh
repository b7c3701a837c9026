# shellcheck shell=bash disable=SC2154,SC2034 # variables.sh and broker.sh declare the shared variables.
# The variables that Debezium's broker image reads besides KAFKA_*.

debezium_home=/kafka

has_debezium_broker_settings() {
  [ -z "${variables[KAFKA_PROCESS_ROLES]:-}${variables[KAFKA_CFG_PROCESS_ROLES]:-}" ] && [ ! -e "$broker_file" ] || return 1
  [ -z "${variables[NODE_ROLE]:-}" ] || return 0
  [[ -n ${variables[NODE_ID]:-}${variables[BROKER_ID]:-} &&
    -n ${variables[KAFKA_CONTROLLER_QUORUM_VOTERS]:-}${variables[KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS]:-} ]]
}

# debezium_setting NAME DEFAULT: prints KAFKA_NAME, or else NAME.
debezium_setting() { echo "${variables[KAFKA_$1]:-${variables[$1]:-$2}}"; }

# map_debezium_listeners ROLES
map_debezium_listeners() {
  local host port advertised_host controller_port=${variables[CONTROLLER_PORT]:-9093} listeners=() name
  host=$(debezium_setting HOST_NAME '')
  port=$(debezium_setting PORT 9092)
  if [[ $1 == *broker* ]]; then listeners+=("PLAINTEXT://$host:$port"); fi
  if [[ $1 == *controller* ]]; then listeners+=("CONTROLLER://$host:$controller_port"); fi
  default_property listeners "$(IFS=, && echo "${listeners[*]}")" "$broker_file"
  if [[ $1 == *broker* ]] && ! has_property advertised.listeners "$broker_file"; then
    advertised_host=$(debezium_setting ADVERTISED_HOST_NAME "${host:-$(hostname -i | cut -d ' ' -f 1)}")
    properties[advertised.listeners]=PLAINTEXT://$advertised_host:$(debezium_setting ADVERTISED_PORT 9092)
  fi
  if ! has_property controller.quorum.voters "$broker_file"; then
    default_property controller.quorum.bootstrap.servers "${host:-localhost}:$controller_port" "$broker_file"
  fi
  for name in host.name port advertised.host.name advertised.port; do remove_property "$name"; done
}

map_debezium_broker_variables() {
  local roles name id=${variables[NODE_ID]:-${variables[BROKER_ID]:-${properties[node.id]:-${properties[broker.id]:-1}}}}
  case ${variables[NODE_ROLE]:-combined} in
    combined) roles=broker,controller ;;
    broker | controller) roles=${variables[NODE_ROLE]} ;;
    *) refuse "NODE_ROLE must be combined, broker or controller." ;;
  esac
  for name in server broker controller; do
    [ ! -e "$debezium_home/config/$name.properties" ] ||
      refuse "$debezium_home/config/$name.properties isn't read. Mount it at $broker_file, with process.roles and node.id."
  done
  set_property process.roles "$roles" NODE_ROLE
  set_property node.id "$id" NODE_ID
  map_debezium_listeners "$roles"
  # Debezium starts from Kafka's sample configuration.
  for name in controller.listener.names=CONTROLLER {offsets.topic,transaction.state.log}.replication.factor=1 \
    transaction.state.log.min.isr=1 share.coordinator.state.topic.{replication.factor,min.isr}=1 \
    listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL; do
    default_property "${name%%=*}" "${name#*=}" "$broker_file"
  done
  set_log_level LOG_LEVEL "$broker_file"
  # That image overrides KAFKA_LOG_DIRS, so data that it has left must win.
  if [[ -e $debezium_home/data/$id/meta.properties && -n ${properties[log.dirs]:-} ]]; then
    warn "KAFKA_LOG_DIRS has no effect: as with Debezium's image, the data is in $debezium_home/data/$id."
    remove_property log.dirs
  fi
  data_folders+=("$debezium_home/data/$id")
  if mountpoint -q "$debezium_home/data"; then default_data_folder=$debezium_home/data/$id; fi
}

# create_topics FILE: CREATE_TOPICS lists NAME:PARTITIONS:REPLICAS[:CLEANUP-POLICY]. Runs beside the starting broker.
create_topics() {
  local entries entry name partitions replicas policy server
  load_effective "$1"
  server=$(tr , '\n' <<<"${effective[listeners]}" | grep -v -m 1 '^ *CONTROLLER:') || {
    warn "CREATE_TOPICS has no effect on a controller."
    return
  }
  IFS=', ' read -r -a entries <<<"${variables[CREATE_TOPICS]}"
  for entry in "${entries[@]}"; do
    IFS=: read -r name partitions replicas policy <<<"$entry"
    moldau kafka-topics "--bootstrap-server=${variables[KAFKA_BROKER]:-$(local_address "$server")}" --create \
      --if-not-exists "--topic=$name" ${partitions:+"--partitions=$partitions"} \
      ${replicas:+"--replication-factor=$replicas"} ${policy:+"--config=cleanup.policy=$policy"} ||
      warn "the topic $name of CREATE_TOPICS wasn't created."
  done
}
