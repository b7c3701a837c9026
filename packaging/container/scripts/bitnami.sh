# shellcheck shell=bash disable=SC2154,SC2034 # variables.sh and broker.sh declare the shared variables.
# A broker from KAFKA_CFG_* and the other variables and files of Bitnami's image.

bitnami_volume=/bitnami/kafka
# Files of the first folder win.
bitnami_config_folders=("$bitnami_volume/config" /opt/bitnami/kafka/config)
bitnami_init_folder=/docker-entrypoint-initdb.d

has_bitnami_settings() {
  local variable
  [ -z "$(find_bitnami_file server.properties)" ] || return 0
  # Every KRaft node needs this property, and Bitnami's image reads it only with CFG. Other CFG variables are leftovers.
  [[ -z ${variables[KAFKA_CONTROLLER_LISTENER_NAMES]:-} || -n ${variables[KAFKA_CFG_CONTROLLER_LISTENER_NAMES]:-} ]] ||
    return 1
  for variable in "${!variables[@]}"; do
    if [[ $variable == KAFKA_CFG_* ]]; then return 0; fi
  done
  return 1
}

# find_bitnami_file NAME: prints its path, or nothing.
find_bitnami_file() {
  local folder
  for folder in "${bitnami_config_folders[@]}"; do
    if [[ -e $folder/$1 || -L $folder/$1 ]]; then
      echo "$folder/$1"
      return
    fi
  done
}

# NAME_FILE names a file with the value of NAME.
read_bitnami_value_files() {
  local name path
  for name in KAFKA_{{,KRAFT_}CLUSTER_ID,INITIAL_CONTROLLERS,CERTIFICATE_PASSWORD,TLS_{TYPE,CLIENT_AUTH,TRUSTSTORE_FILE}} \
    KAFKA_{{INTER_BROKER,CONTROLLER}_{USER,PASSWORD},CLIENT_{USERS,PASSWORDS}} \
    KAFKA_CFG_{SASL_ENABLED_MECHANISMS,CONTROLLER_QUORUM_BOOTSTRAP_SERVERS}; do
    path=${variables[${name}_FILE]:-}
    unset -v 'variables[${name}_FILE]'
    [ -n "$path" ] || continue
    [[ -f $path && -r $path ]] || refuse "${name}_FILE must name a file that user $UID can read."
    variables[$name]=$(<"$path")
  done
}

# map_bitnami_property PREFIX VARIABLE: the listeners SASL_SSL and SASL_PLAINTEXT keep their underscore.
map_bitnami_property() {
  local name
  property_name "$1" "$2"
  if [[ -z ${variables[$2]} && $name =~ ^((advertised\.)?listeners|log\.dirs?)$ ]]; then return; fi
  name=${name//sasl.ssl/sasl_ssl}
  set_property "${name//sasl.plaintext/sasl_plaintext}" "${variables[$2]}" "$2"
}

# is_bitnami_alias NAME: whether Bitnami's image reads KAFKA_NAME as KAFKA_CFG_NAME.
is_bitnami_alias() {
  local name
  for name in {,ADVERTISED_}LISTENERS {BROKER,NODE}_ID PROCESS_ROLES CONTROLLER_QUORUM_BOOTSTRAP_SERVERS \
    INTER_BROKER_LISTENER_NAME LISTENER_SECURITY_PROTOCOL_MAP {AUTO_CREATE_TOPICS,DELETE_TOPIC}_ENABLE MESSAGE_MAX_BYTES \
    {DEFAULT,OFFSETS_TOPIC,TRANSACTION_STATE_LOG}_REPLICATION_FACTOR TRANSACTION_STATE_LOG_MIN_ISR \
    LOG_{DIRS,FLUSH_INTERVAL_{MESSAGES,MS},RETENTION_{BYTES,HOURS},SEGMENT_BYTES} ZOOKEEPER_CONNECT \
    NUM_{{IO,NETWORK}_THREADS,PARTITIONS,RECOVERY_THREADS_PER_DATA_DIR} SSL_ENDPOINT_IDENTIFICATION_ALGORITHM \
    SOCKET_{{RECEIVE,SEND}_BUFFER,REQUEST_MAX}_BYTES; do
    if [ "$1" = "$name" ]; then return 0; fi
  done
  return 1
}

map_bitnami_variable() {
  local value=${variables[$1]} name=${1#KAFKA_}
  case $name in
    CFG_*) map_bitnami_property KAFKA_CFG_ "$1" ;;
    MOLDAU_*) map_variable KAFKA_ "$1" ;;
    LOGS_DIRS) set_property log.dirs "$value" "$1" ;;
    SEGMENT_BYTES) set_property log.segment.bytes "$value" "$1" ;;
    MAX_MESSAGE_BYTES) set_property message.max.bytes "$value" "$1" ;;
    ENABLE_KRAFT) [[ ${value,,} =~ ^(yes|true|1)$ ]] || refuse "$1 must be yes: there is no ZooKeeper mode." ;;
    SKIP_KRAFT_STORAGE_INIT)
      if [[ ${value,,} =~ ^(yes|true|1)$ ]]; then empty_node_obstacle="$1 forbids formatting it."; fi
      ;;
    CLIENT_LISTENER_NAME | CLIENT_LISTENER | CLIENT_SASL_MECHANISM)
      warn "$1 has no effect: the image writes no producer.properties or consumer.properties."
      ;;
    # The functions below read these.
    CLUSTER_ID | KRAFT_CLUSTER_ID | KRAFT_VERSION | INITIAL_CONTROLLERS | CERTIFICATE_PASSWORD | TLS_TYPE | \
      TLS_TRUSTSTORE_FILE | TLS_CLIENT_AUTH | TLS_*_CLIENT_AUTH | CLIENT_USERS | CLIENT_PASSWORDS | INTER_BROKER_USER | \
      INTER_BROKER_PASSWORD | CONTROLLER_USER | CONTROLLER_PASSWORD) ;;
    *)
      if is_bitnami_alias "$name"; then
        map_bitnami_property KAFKA_ "$1"
      elif ! is_jvm_variable "$1"; then
        ignore_stray_variable "$1" "KAFKA_CFG_$name" "Bitnami's"
      fi
      ;;
  esac
}

choose_bitnami_cluster_id() {
  local name
  for name in KAFKA_KRAFT_CLUSTER_ID KAFKA_CLUSTER_ID; do
    [ -n "${variables[$name]:-}" ] || continue
    [ "${variables[$cluster_id_variable]:-${variables[$name]}}" = "${variables[$name]}" ] ||
      refuse "$cluster_id_variable and $name differ."
    cluster_id_variable=$name
  done
}

map_bitnami_quorum() {
  local initial servers
  choose_bitnami_cluster_id
  has_property process.roles "$broker_file" || return 0
  if ! has_property controller.quorum.voters "$broker_file"; then
    [ "${variables[KAFKA_KRAFT_VERSION]:-1}" = 1 ] || refuse "KAFKA_KRAFT_VERSION needs KAFKA_CFG_CONTROLLER_QUORUM_VOTERS."
    default_property controller.quorum.bootstrap.servers localhost:9093 "$broker_file"
  fi
  [ -n "${variables[KAFKA_INITIAL_CONTROLLERS]:-}" ] || return 0
  # The bootstrap servers of a new cluster become its voters.
  initial=$(tr -s ', ' '\n' <<<"${variables[KAFKA_INITIAL_CONTROLLERS]}" | sed -E 's/^[0-9]+@//; s/:[^:]*$//' | sort)
  servers=$(tr -s ', ' '\n' <<<"${properties[controller.quorum.bootstrap.servers]:-}" | sort)
  [ "$initial" = "$servers" ] ||
    refuse "KAFKA_INITIAL_CONTROLLERS must list the addresses of KAFKA_CFG_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS."
}

# bitnami_default PROPERTY VALUE VARIABLE: a KAFKA_CFG_* variable for the same property wins.
bitnami_default() { has_property "$1" "$broker_file" || set_property "$@"; }

# bitnami_store PROPERTY FILE: names the file, or holds its text if the property isn't a location.
bitnami_store() {
  local path=$2
  if has_property "$1" "$broker_file" || has_property "${1%store.*}store.location" "$broker_file"; then return; fi
  [[ $path == /* ]] || path=$(find_bitnami_file "certs/$2")
  [[ -f $path && -r $path ]] ||
    refuse "a listener uses TLS, but user $UID can't read $2. Mount it in ${bitnami_config_folders[0]}/certs."
  if [[ $1 == *.location ]]; then set_property "$1" "$path" "$2"; else set_property "$1" "$(<"$path")" "$2"; fi
}

map_bitnami_tls() {
  local type=${variables[KAFKA_TLS_TYPE]:-JKS} password=${variables[KAFKA_CERTIFICATE_PASSWORD]:-} name secured=(key)
  case $type in
    JKS)
      bitnami_store ssl.keystore.location kafka.keystore.jks
      bitnami_store ssl.truststore.location "${variables[KAFKA_TLS_TRUSTSTORE_FILE]:-kafka.truststore.jks}"
      secured+=(keystore truststore)
      ;;
    PEM)
      bitnami_store ssl.keystore.key kafka.keystore.key
      bitnami_store ssl.keystore.certificate.chain kafka.keystore.pem
      bitnami_store ssl.truststore.certificates "${variables[KAFKA_TLS_TRUSTSTORE_FILE]:-kafka.truststore.pem}"
      ;;
    *) refuse "KAFKA_TLS_TYPE must be JKS or PEM." ;;
  esac
  for name in keystore truststore; do bitnami_default "ssl.$name.type" "$type" KAFKA_TLS_TYPE; done
  for name in "${secured[@]}"; do
    if [ -n "$password" ]; then bitnami_default "ssl.$name.password" "$password" KAFKA_CERTIFICATE_PASSWORD; fi
  done
  bitnami_default ssl.client.auth "${variables[KAFKA_TLS_CLIENT_AUTH]:-required}" KAFKA_TLS_CLIENT_AUTH
}

# Passwords by user: those of KAFKA_CLIENT_USERS, and those that a new cluster must store for SCRAM.
declare -A client_passwords=() scram_passwords=()

read_bitnami_users() {
  local name users passwords index
  for name in KAFKA_{CLIENT_{USERS,PASSWORDS},{INTER_BROKER,CONTROLLER}_{USER,PASSWORD}}; do
    [[ ${variables[$name]:-} != *[\"\\$'\r\n']* ]] || refuse "$name can't have a quote, a backslash or a line break."
  done
  IFS=',; ' read -r -a users <<<"${variables[KAFKA_CLIENT_USERS]:-}"
  IFS=',; ' read -r -a passwords <<<"${variables[KAFKA_CLIENT_PASSWORDS]:-}"
  [ ${#users[@]} = ${#passwords[@]} ] ||
    refuse "KAFKA_CLIENT_PASSWORDS must have a password for each of KAFKA_CLIENT_USERS."
  for index in "${!users[@]}"; do
    [[ -n ${users[index]} && -n ${passwords[index]} ]] || refuse "KAFKA_CLIENT_USERS or its passwords have an empty entry."
    client_passwords[${users[index]}]=${passwords[index]}
  done
}

# map_bitnami_login LISTENER MECHANISM ROLE: ROLE is CLIENT, INTER_BROKER or CONTROLLER.
map_bitnami_login() {
  local property=listener.name.${1,,}.${2,,}.sasl.jaas.config options='' name module=scram.ScramLoginModule
  local user=${variables[KAFKA_$3_USER]:-user} password=${variables[KAFKA_$3_PASSWORD]:-}
  if [ "$3" = CONTROLLER ]; then user=${variables[KAFKA_CONTROLLER_USER]:-controller_user}; fi
  [[ $2 == PLAIN || $2 == SCRAM-* ]] || return 0
  if [[ $2 == SCRAM-* && $3 != CONTROLLER ]]; then
    for name in "${!client_passwords[@]}"; do scram_passwords[$name]=${client_passwords[$name]}; done
    if [[ -n $password && $2 == "${properties[sasl.mechanism.inter.broker.protocol]:-}" ]]; then
      scram_passwords[$user]=$password
    fi
  fi
  if has_property "$property" "$broker_file" || [ -n "${properties[moldau.jaas.file]:-}" ]; then return; fi
  if [ "$3" != CLIENT ]; then
    [ -n "$password" ] || refuse "the listener $1 uses SASL, so KAFKA_$3_PASSWORD must be set."
    options=" username=\"$user\" password=\"$password\""
  fi
  if [ "$2" = PLAIN ]; then
    module=plain.PlainLoginModule
    for name in "${!client_passwords[@]}"; do
      if [[ $3 == CLIENT || ($3 == INTER_BROKER && $name != "$user") ]]; then
        options+=" user_$name=\"${client_passwords[$name]}\""
      fi
    done
    if [ "$3" != CLIENT ]; then options+=" user_$user=\"$password\""; fi
    [ -n "$options" ] || refuse "the listener $1 uses SASL, so KAFKA_CLIENT_USERS must be set."
  fi
  set_property "$property" "org.apache.kafka.common.security.$module required$options;" "KAFKA_$3_*"
}

# map_bitnami_sasl LISTENER
map_bitnami_sasl() {
  local role=CLIENT own=listener.name.${1,,}.sasl.enabled.mechanisms mechanisms mechanism
  default_property sasl.enabled.mechanisms PLAIN,SCRAM-SHA-256,SCRAM-SHA-512 "$broker_file"
  if [[ ,${properties[controller.listener.names]:-CONTROLLER}, == *,"$1",* ]]; then
    role=CONTROLLER
    mechanism=${properties[sasl.mechanism.controller.protocol]:-}
    [ -n "$mechanism" ] || refuse "the listener $1 uses SASL, so KAFKA_CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL must be set."
    default_property "$own" "$mechanism" "$broker_file"
  elif [ "$1" = "${properties[inter.broker.listener.name]:-${properties[security.inter.broker.protocol]:-}}" ]; then
    role=INTER_BROKER
  fi
  IFS=', ' read -r -a mechanisms <<<"${properties[$own]:-${properties[sasl.enabled.mechanisms]:-}}"
  for mechanism in "${mechanisms[@]}"; do map_bitnami_login "$1" "$mechanism" $role; done
}

# moldau creates one SCRAM user with a new cluster. An existing cluster has its users in its metadata.
map_bitnami_scram_users() {
  [[ ${#scram_passwords[@]} != 0 && ${properties[process.roles]:-controller} == *controller* ]] || return 0
  if [ ${#scram_passwords[@]} = 1 ]; then
    set_property moldau.initial.user "${!scram_passwords[*]}" KAFKA_CLIENT_USERS
    set_property moldau.initial.password "${scram_passwords[*]}" KAFKA_CLIENT_PASSWORDS
  else
    empty_node_obstacle="a new cluster can get only one SCRAM user, and KAFKA_CLIENT_USERS with KAFKA_INTER_BROKER_USER"
    empty_node_obstacle+=" name more. Add the others with 'moldau user set', or set KAFKA_CFG_SASL_ENABLED_MECHANISMS=PLAIN."
  fi
}

map_bitnami_listeners() {
  local entries entry listener protocol variable has_tls=false has_sasl=false
  local -A protocols=()
  IFS=', ' read -r -a entries <<<"${properties[listener.security.protocol.map]:-}"
  for entry in "${entries[@]}"; do protocols[${entry%%:*}]=${entry#*:}; done
  # A node that is only a broker connects to the controllers' listener without having one.
  IFS=', ' read -r -a entries <<<"${properties[listeners]:-PLAINTEXT},${properties[controller.listener.names]:-}"
  for entry in "${entries[@]}"; do
    [ -n "$entry" ] || continue
    listener=${entry%%:*}
    protocol=${protocols[$listener]:-$listener}
    if [[ $protocol == PLAINTEXT && ${variables[ALLOW_PLAINTEXT_LISTENER]:-yes} =~ ^(no|false|0)$ ]]; then
      refuse "ALLOW_PLAINTEXT_LISTENER forbids the listener $listener."
    fi
    if [[ $protocol == SASL_* ]]; then has_sasl=true && map_bitnami_sasl "$listener"; fi
    if [[ $protocol == *SSL ]]; then has_tls=true; fi
  done
  for variable in "${!variables[@]}"; do
    [[ $variable =~ ^KAFKA_TLS_(.+)_CLIENT_AUTH$ ]] || continue
    listener=${BASH_REMATCH[1]}
    [[ ${protocols[$listener]:-$listener} == *SSL ]] || refuse "$variable names no listener with TLS."
    bitnami_default "listener.name.${listener,,}.ssl.client.auth" "${variables[$variable]}" "$variable"
  done
  if $has_tls; then map_bitnami_tls; fi
  if ! $has_sasl && [ ${#client_passwords[@]} != 0 ]; then
    warn "KAFKA_CLIENT_USERS has no effect: no listener uses SASL."
  fi
}

map_bitnami_variables() {
  local variable folder file
  for folder in "${bitnami_config_folders[@]}"; do check_mounted_file "$folder/kafka_jaas.conf"; done
  file=$(find_bitnami_file server.properties)
  [ -z "$file" ] || refuse "$file isn't read. Mount it at $broker_file: unlike with Bitnami, variables then override it."
  if compgen -G "$bitnami_init_folder/*" >/dev/null; then refuse "the scripts in $bitnami_init_folder can't be run."; fi
  read_bitnami_value_files
  for variable in "${!variables[@]}"; do
    case $variable in
      STORAGE_FORMAT_ARGS | KAFKA_LOG4J_LOGGERS) map_broker_variable "$variable" ;;
      KAFKA_*) map_bitnami_variable "$variable" ;;
    esac
  done
  file=$(find_bitnami_file kafka_jaas.conf)
  if [ -n "$file" ]; then default_property moldau.jaas.file "$file" "$broker_file"; fi
  map_bitnami_quorum
  read_bitnami_users
  if is_single_node; then add_single_node_defaults; else derive_listeners; fi
  map_bitnami_listeners
  map_bitnami_scram_users
  # Bitnami starts from Kafka's sample configuration.
  for variable in offsets.topic.replication.factor transaction.state.log.{replication.factor,min.isr}; do
    default_property "$variable" 1 "$broker_file"
  done
  # Volumes are usually mounted above the data folder.
  if mountpoint -q "$bitnami_volume" || mountpoint -q "${bitnami_volume%/*}"; then
    default_data_folder=$bitnami_volume/data
  fi
}
