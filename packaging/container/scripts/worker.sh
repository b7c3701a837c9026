# shellcheck shell=bash disable=SC2154 # variables.sh declares the arrays.
# A distributed Connect worker from CONNECT_*, by the rules of confluentinc/cp-kafka-connect and Debezium's connect.

# Debezium's image takes this file as the base.
worker_file=/kafka/config/connect-distributed.properties

has_worker_settings() {
  local variable
  for variable in CONNECT_{BOOTSTRAP_SERVERS,GROUP_ID,CONFIG_STORAGE_TOPIC} {CONFIG,OFFSET}_STORAGE_TOPIC; do
    if [ -n "${variables[$variable]:-}" ]; then return 0; fi
  done
  [ -e "$worker_file" ]
}

map_worker_variables() {
  local variable
  for variable in "${!variables[@]}"; do
    case $variable in
      CONNECT_LOG4J_LOGGERS) warn "$variable has no effect: moldau has one log level, CONNECT_LOG4J_ROOT_LOGLEVEL." ;;
      CONNECT_LOG4J* | CONNECT_CUB_*) ;;
      CONNECT_*) map_variable CONNECT_ "$variable" ;;
      KAFKA_*) is_jvm_variable "$variable" || warn "$variable has no effect on a Connect worker." ;;
      ENABLE_APICURIO_CONVERTERS | ENABLE_DEBEZIUM_* | ENABLE_JFR | ENABLE_JMX_EXPORTER | ENABLE_JOLOKIA | ENABLE_OTEL)
        if [ "${variables[$variable]}" = true ]; then warn "$variable has no effect: moldau can't load Java classes."; fi
        ;;
    esac
  done
  refuse_properties enable.fips authentication.method rest.servlet.initializor.classes 'confluent.security.*'
}

# map_debezium_variable VARIABLE PROPERTY [DEFAULT]
map_debezium_variable() {
  if [ -n "${variables[$1]:-}" ]; then
    set_property "$2" "${variables[$1]}" "$1"
  elif [ $# = 3 ]; then
    default_property "$2" "$3" "$worker_file"
  fi
}

# Debezium's image has names without the prefix, and defaults of its own.
map_debezium_variables() {
  local entry variable name default json=org.apache.kafka.connect.json.JsonConverter address
  # It overwrites these three. Honouring CONNECT_KEY_CONVERTER instead would change the format of existing topics.
  for entry in "GROUP_ID group.id 1" "KEY_CONVERTER key.converter $json" "VALUE_CONVERTER value.converter $json"; do
    read -r variable name default <<<"$entry"
    if [[ -z ${variables[$variable]:-} && ${properties[$name]:-$default} != "$default" ]]; then
      refuse "Debezium's image ignores ${origins[$name]} and uses $default. Remove it, or rename it to $variable."
    fi
    set_property "$name" "${variables[$variable]:-$default}" "$variable"
  done
  map_debezium_variable BOOTSTRAP_SERVERS bootstrap.servers
  map_debezium_variable CONFIG_STORAGE_TOPIC config.storage.topic
  map_debezium_variable OFFSET_STORAGE_TOPIC offset.storage.topic
  map_debezium_variable STATUS_STORAGE_TOPIC status.storage.topic
  map_debezium_variable OFFSET_FLUSH_INTERVAL_MS offset.flush.interval.ms
  map_debezium_variable OFFSET_FLUSH_TIMEOUT_MS offset.flush.timeout.ms
  map_debezium_variable SHUTDOWN_TIMEOUT task.shutdown.graceful.timeout.ms 10000
  map_debezium_variable REST_HOST_NAME rest.host.name
  map_debezium_variable REST_PORT rest.port
  map_debezium_variable ADVERTISED_PORT rest.advertised.port
  map_debezium_variable ADVERTISED_HOST_NAME rest.advertised.host.name
  read -r address _ <<<"${variables[HOST_NAME]:-$(hostname -I)}"
  if [ -n "$address" ]; then default_property rest.advertised.host.name "$address" "$worker_file"; fi
  set_log_level LOG_LEVEL "$worker_file"
}

# Kafka Connect has replaced rest.host.name and rest.port by listeners, but compose files still use them.
derive_rest_listener() {
  local host=${properties[rest.host.name]:-}
  if [[ $host == *:* && $host != \[* ]]; then host=[$host]; fi
  if [ -n "$host${properties[rest.port]:-}" ] && ! has_property listeners "$worker_file"; then
    properties[listeners]=http://$host:${properties[rest.port]:-8083}
    remove_property rest.host.name
    remove_property rest.port
  fi
}

# Java ignores the protocol in PLAINTEXT://broker:9092. One that suggests security needs security.protocol too.
strip_server_protocols() {
  local prefix servers protocol
  for prefix in '' producer. consumer. admin.; do
    servers=${properties[${prefix}bootstrap.servers]:-}
    [ -n "$servers" ] || continue
    protocol=${prefix}security.protocol
    if [ "$prefix" = admin. ] && ! has_property $protocol "$worker_file"; then protocol=security.protocol; fi
    if [[ ${servers^^} =~ (SSL|SASL_PLAINTEXT):// ]]; then
      if ! has_property "$protocol" "$worker_file" || [[ ${properties[$protocol]:-} == PLAINTEXT ]]; then
        refuse "${origins[${prefix}bootstrap.servers]} names a secure protocol, but $protocol doesn't. Set it too."
      fi
    fi
    properties[${prefix}bootstrap.servers]=$(plain_servers "$servers")
  done
}

run_worker() {
  local file
  check_jvm_options
  check_mounted_file "$worker_file"
  map_worker_variables
  if [ -n "${variables[CONFIG_STORAGE_TOPIC]:-}" ]; then map_debezium_variables; fi
  has_property bootstrap.servers "$worker_file" ||
    refuse "a Connect worker needs CONNECT_BOOTSTRAP_SERVERS, or BOOTSTRAP_SERVERS with CONFIG_STORAGE_TOPIC."
  strip_server_protocols
  derive_rest_listener
  set_log_level CONNECT_LOG4J_ROOT_LOGLEVEL "$worker_file"
  file=$(new_properties_file worker)
  write_properties "$worker_file" "$file"
  check_allowed_urls "$file"
  exec moldau connect distributed "$file"
}
