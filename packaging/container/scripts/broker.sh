# shellcheck shell=bash disable=SC2154 # variables.sh declares the arrays.
# A broker from KAFKA_* and CLUSTER_ID, by the rules of apache/kafka and confluentinc/cp-kafka.

broker_file=/mnt/shared/config/server.properties
# apache/kafka reads this one if nothing else configures it.
broker_fallback_file=/etc/kafka/docker/server.properties
secrets_folder=/etc/kafka/secrets
# The default data folders of the usual images. The first is ours.
data_folders=(/var/lib/kafka/data /tmp/kafka-logs /tmp/kraft-combined-logs /bitnami/kafka/data)
# If set, it replaces the first of those.
default_data_folder=''
cluster_id_variable=CLUSTER_ID
# If set, the reason why this node may start only with existing data.
empty_node_obstacle=''
# NAME=VALUE from the command line. They win over variables.
overrides=()

# The configuration as moldau reads it, and the names that aren't at their defaults.
declare -A effective=() is_configured=()

has_broker_settings() {
  [[ -n ${variables[KAFKA_PROCESS_ROLES]:-} || -e $broker_file ]] || has_bitnami_settings || has_debezium_broker_settings
}

# may_use_protocol WORD: whether a listener may have SSL or SASL in its protocol, in either image's spelling.
may_use_protocol() {
  local prefix entries entry listeners='' map=''
  if [ -e "$broker_file" ]; then return 0; fi
  for prefix in KAFKA KAFKA_CFG; do
    for entry in LISTENERS ADVERTISED_LISTENERS CONTROLLER_LISTENER_NAMES; do listeners+=,${variables[${prefix}_$entry]:-}; done
    map+=,${variables[${prefix}_LISTENER_SECURITY_PROTOCOL_MAP]:-}
  done
  listeners=${listeners^^}
  if [[ $listeners == *$1* ]]; then return 0; fi
  IFS=', ' read -r -d '' -a entries <<<"${map^^}" || true
  for entry in "${entries[@]}"; do
    if [[ ${entry#*:} == *$1* && $listeners == *"${entry%%:*}"* ]]; then return 0; fi
  done
  return 1
}

# guards_data_or_access NAME COUNTERPART: honouring a retention that had no effect so far would delete records, and
# ignoring a security setting is as bad.
guards_data_or_access() {
  local name=${1^^}
  name=${name#KAFKA_}
  name=${name#CFG_}
  case $name=${variables[$1]} in
    # Kafka's defaults.
    LOG_RETENTION_HOURS=168 | LOG_RETENTION_BYTES=-1 | LOG_CLEANUP_POLICY=delete | MIN_INSYNC_REPLICAS=1 | \
      UNCLEAN_LEADER_ELECTION_ENABLE=false)
      [ -n "${variables[$2]:-}" ]
      return
      ;;
  esac
  case $name in
    LOG_RETENTION_CHECK_INTERVAL_MS | NUM_RECOVERY_THREADS_PER_DATA_DIR) return 1 ;;
    # Roles select KRaft, in which no image uses ZooKeeper.
    ZOOKEEPER_*) [ -z "${variables[KAFKA_PROCESS_ROLES]:-}${variables[KAFKA_CFG_PROCESS_ROLES]:-}" ] ;;
    LISTENER_SECURITY_PROTOCOL_MAP) may_use_protocol SSL || may_use_protocol SASL ;;
    SSL_* | TLS_* | LISTENER_NAME_*_SSL_*) may_use_protocol SSL || { [[ $name == *SASL* ]] && may_use_protocol SASL; } ;;
    SASL_* | LISTENER_NAME_*_SASL_*) may_use_protocol SASL ;;
    SECURITY_*PROTOCOL) [ "${variables[$1]}" != PLAINTEXT ] ;;
    *) [[ $name =~ SSL|TLS|SASL|SECUR|AUTH|ACL|USER|PASSWORD|PRINCIPAL|RETENTION|CLEAN|DIR|INSYNC ]] ;;
  esac
}

# ignore_stray_variable NAME COUNTERPART IMAGES: NAME has the other image's form, and the chosen image ignores it.
ignore_stray_variable() {
  [[ -n ${variables[$1]} && ${variables[$1]} != "${variables[$2]:-}" ]] || return 0
  local advice="Remove it, or rename it to $2 if it is a property."
  if guards_data_or_access "$1" "$2"; then refuse "$1 can't be combined with $3 variables. $advice"; fi
  warn "$1 has no effect beside $3 variables. $advice"
}

map_broker_variable() {
  case $1 in
    KAFKA_SSL_KEYSTORE_FILENAME | KAFKA_SSL_TRUSTSTORE_FILENAME | KAFKA_SSL_KEY_CREDENTIALS | \
      KAFKA_SSL_KEYSTORE_CREDENTIALS | KAFKA_SSL_TRUSTSTORE_CREDENTIALS) ;;
    STORAGE_FORMAT_ARGS)
      [ -z "${variables[$1]}" ] ||
        refuse "$1 can't be honoured. Remove it: controllers find each other by" \
          "KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS, and KAFKA_MOLDAU_INITIAL_USER creates a first SCRAM user."
      ;;
    KAFKA_LOG4J_LOGGERS) warn "$1 has no effect: moldau has one log level, KAFKA_LOG4J_ROOT_LOGLEVEL." ;;
    KAFKA_LISTENERS | KAFKA_ADVERTISED_LISTENERS | KAFKA_LOG_DIRS | KAFKA_LOG_DIR)
      # Empty means unset to the usual images.
      if [ -n "${variables[$1]}" ]; then map_variable KAFKA_ "$1"; fi
      ;;
    KAFKA_CFG_*) ignore_stray_variable "$1" "KAFKA_${1#KAFKA_CFG_}" "Apache's and Confluent's" ;;
    KAFKA_*) is_jvm_variable "$1" || map_variable KAFKA_ "$1" ;;
  esac
}

apply_overrides() {
  local pair value
  for pair in "${overrides[@]}"; do
    [[ $pair =~ ^[A-Za-z0-9_.-]+= ]] || refuse "an override must have the form NAME=VALUE."
    value=${pair#*=}
    remove_property "${pair%%=*}"
    # On the command line, a backslash is no escape.
    set_property "${pair%%=*}" "${value//\\/\\\\}" "the override of ${pair%%=*}"
  done
}

map_broker_variables() {
  local variable
  if has_bitnami_settings; then
    map_bitnami_variables
  else
    for variable in "${!variables[@]}"; do map_broker_variable "$variable"; done
    if has_debezium_broker_settings; then map_debezium_broker_variables; fi
  fi
  apply_overrides
  refuse_properties enable.fips 'confluent.authorizer.*' 'confluent.security.*' 'tls.*' client.users client.passwords \
    {inter.broker,controller}.{user,password} certificate.password
}

# map_secret VARIABLE PROPERTY IS-PREFERRED: a *_FILENAME names a store in the secrets folder, a *_CREDENTIALS a file
# there with a password. If the property is set too, the variable wins only where the usual images read it.
map_secret() {
  local path=$secrets_folder/${variables[$1]:-} value
  [ -n "${variables[$1]:-}" ] || return 0
  if ! $3 && has_property "$2" "$broker_file"; then return; fi
  [[ -f $path && -r $path ]] || refuse "$1 must name a file in $secrets_folder that user $UID can read."
  value=$path
  if [[ $1 == *_CREDENTIALS ]]; then value=$(<"$path"); fi
  remove_property "$2"
  set_property "$2" "$value" "$1"
}

map_secrets() {
  local reads_keystore=false reads_truststore=false
  if [[ ${properties[advertised.listeners]:-} == *SSL://* ]]; then reads_keystore=true; fi
  if [[ ${properties[ssl.client.auth]:-} =~ required|requested ]]; then reads_truststore=$reads_keystore; fi
  map_secret KAFKA_SSL_KEYSTORE_FILENAME ssl.keystore.location $reads_keystore
  map_secret KAFKA_SSL_KEYSTORE_CREDENTIALS ssl.keystore.password $reads_keystore
  map_secret KAFKA_SSL_KEY_CREDENTIALS ssl.key.password $reads_keystore
  map_secret KAFKA_SSL_TRUSTSTORE_FILENAME ssl.truststore.location $reads_truststore
  map_secret KAFKA_SSL_TRUSTSTORE_CREDENTIALS ssl.truststore.password $reads_truststore
}

# Whether nothing says how this node belongs to a cluster.
is_single_node() {
  local name
  for name in process.roles controller.quorum.{voters,bootstrap.servers} zookeeper.connect; do
    if [ -n "${properties[$name]+set}" ]; then return 1; fi
  done
  [ ! -e "$broker_file" ]
}

# add_controller_listener PORT: completes listeners that are only for clients, and advertises them.
add_controller_listener() {
  local listeners=${properties[listeners]:-}
  [[ -n $listeners && ${listeners^^} != *CONTROLLER://* && -z ${properties[controller.listener.names]:-} ]] || return 0
  default_property advertised.listeners "$(sed -E 's#://(0\.0\.0\.0|\[::\])?:#://localhost:#g' <<<"$listeners")" "$broker_file"
  properties[listeners]+=,CONTROLLER://localhost:$1
}

# Chooses the protocol of the controller's listener that the image has added. Other containers may share the loopback
# address, so beside secure listeners it needs a password that only this node knows.
add_controller_protocol() {
  local map=${properties[listener.security.protocol.map]:-} protocol=PLAINTEXT password
  local listeners=${properties[listeners]^^}
  [[ ! ,${map^^} =~ ,\ *CONTROLLER: ]] || return 0
  if [[ ${map^^},$listeners =~ SSL|SASL ]]; then
    protocol=SASL_PLAINTEXT
    password=$(od -An -N16 -tx1 /dev/urandom | tr -d ' \n')
    default_property sasl.mechanism.controller.protocol PLAIN "$broker_file"
    default_property listener.name.controller.sasl.enabled.mechanisms PLAIN "$broker_file"
    default_property listener.name.controller.plain.sasl.jaas.config \
      "org.apache.kafka.common.security.plain.PlainLoginModule required $(
        printf '%s="%s" ' username moldau-node password "$password" user_moldau-node "$password");" "$broker_file"
  elif [ -z "$map" ]; then
    return 0
  fi
  map=${map:-PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL}
  properties[listener.security.protocol.map]=$map,CONTROLLER:$protocol
}

add_single_node_defaults() {
  local pair id=${properties[node.id]:-${properties[broker.id]:-1}} port=9093 adds_controller=false
  local listeners=${properties[listeners]:-${properties[advertised.listeners]:-}}
  if [[ ${listeners^^} != *CONTROLLER://* && -z ${properties[controller.listener.names]:-} ]]; then
    adds_controller=true
    while [[ $listeners, == *":$port,"* ]]; do port=$((port + 1)); done
  fi
  if [ -z "${properties[listeners]:-}" ] && [ -n "${properties[controller.listener.names]:-}" ]; then
    derive_listeners ,CONTROLLER://localhost:9093
  else
    derive_listeners
  fi
  add_controller_listener $port
  for pair in process.roles=broker,controller "node.id=$id" "controller.quorum.voters=$id@localhost:$port" \
    listeners=PLAINTEXT://:9092,CONTROLLER://localhost:9093 advertised.listeners=PLAINTEXT://localhost:9092 \
    controller.listener.names=CONTROLLER offsets.topic.replication.factor=1 \
    transaction.state.log.replication.factor=1 transaction.state.log.min.isr=1; do
    default_property "${pair%%=*}" "${pair#*=}" "$broker_file"
  done
  if $adds_controller; then add_controller_protocol; fi
}

# derive_listeners [SUFFIX]: without listeners, each advertised port is opened on every address.
derive_listeners() {
  [ -n "${properties[advertised.listeners]:-}" ] || return 0
  default_property listeners "$(sed -E 's#://[^,]*:#://0.0.0.0:#g' <<<"${properties[advertised.listeners]}")${1:-}" \
    "$broker_file"
}

# load_effective FILE [--override NAME=VALUE]...: fails with moldau's own messages if the configuration is wrong.
load_effective() {
  local table line pattern='^([^ ]+) +(.*[^ ])? +(default|line [0-9]+|command line)$'
  # Warnings are left to the start, so that they appear once.
  table=$(moldau config show --all "$@" 2>/dev/null) || {
    moldau config show "$@" >/dev/null
    refuse "the configuration can't be read."
  }
  while IFS= read -r line; do
    [[ $line =~ $pattern ]] || continue
    [ "${BASH_REMATCH[2]}" = '(null)' ] || effective[${BASH_REMATCH[1]}]=${BASH_REMATCH[2]}
    [ "${BASH_REMATCH[3]}" = default ] || is_configured[${BASH_REMATCH[1]}]=true
  done <<<"$(grep -E '^(node|process|log\.dir|metadata\.log\.dir|listener|advertised|controller|moldau\.admin)' <<<"$table")"
  [ -n "${effective[node.id]:-}" ] || refuse "internal error: 'moldau config show' printed no node.id."
}

# check_listener_names PROTOCOL_MAP: a single _ in SASL_HOST is a dot, which misspells the listener in its own settings.
check_listener_names() {
  local entry entries listener name
  IFS=', ' read -r -a entries <<<"${1,,}"
  for name in "${!origins[@]}"; do
    for entry in "${entries[@]}"; do
      listener=${entry%%:*}
      if [[ $listener == *[_-]* && $name =~ ^"listener.name.${listener//[_-]/.}."(.+\.)?(ssl|sasl)\. ]]; then
        refuse "${origins[$name]} would not apply to the listener ${listener^^}." \
          "In a variable's name, write __ for an underscore and ___ for a hyphen."
      fi
    done
  done
}

has_logs() { compgen -G "$1/*-[0-9]*/" >/dev/null; }

# Prints the default folder that holds data, or else the one that a volume is mounted on.
choose_data_folder() {
  local folder found=()
  for folder in "${data_folders[@]}"; do
    [[ ! -d $folder || -x $folder ]] || refuse "user $UID can't look into $folder, which may hold data."
    if [ -e "$folder/meta.properties" ] || has_logs "$folder"; then found+=("$folder"); fi
  done
  [ ${#found[@]} -le 1 ] || refuse "several folders hold data: ${found[*]}. Choose with KAFKA_LOG_DIRS."
  for folder in "${data_folders[@]:1}"; do
    if mountpoint -q "$folder" && [ "$(stat -f -c %T "$folder")" != tmpfs ]; then found+=("$folder"); fi
  done
  echo "${found[0]:-${default_data_folder:-${data_folders[0]}}}"
}

warn_unless_on_volume() {
  local target type root
  read -r target type root <<<"$(findmnt --raw --noheadings --output TARGET,FSTYPE,FSROOT --target "$1" | tail -n 1)"
  if [[ $target == / || $type == tmpfs ]]; then
    warn "$1 isn't on a volume: its data is lost with the container. Mount one there."
  elif [[ $root =~ /volumes/[0-9a-f]{64}(/_data)?$ ]]; then
    warn "$1 is on an anonymous volume: after 'down' or 'rm', a new container starts empty." \
      "Mount a named one exactly there."
  fi
}

# Sets `folders` to the node's data folders. The metadata's comes first.
list_data_folders() {
  local folder listed
  folders=()
  IFS=, read -r -a listed <<<"${effective[metadata.log.dir]:-},${effective[log.dirs]:-${effective[log.dir]}}"
  for folder in "${listed[@]}"; do
    read -r folder <<<"$folder"
    if [ -n "$folder" ]; then folders+=("$folder"); fi
  done
}

# Whether the quorum's only bootstrap server is this node's controller listener.
is_only_controller() {
  local server=${effective[controller.quorum.bootstrap.servers]:-} listener=${effective[controller.listener.names]%%,*} host
  local own=",${effective[listeners]// /},${effective[advertised.listeners]:-},"
  [[ $server != *,* ]] || return 1
  if [[ $own == *",$listener://$server,"* ]]; then return 0; fi
  [[ $own =~ ,"$listener"://(0\.0\.0\.0|\[::\])?:"${server##*:}", ]] || return 1
  for host in localhost 127.0.0.1 "$HOSTNAME"; do
    if [ "${server%:*}" = "$host" ]; then return 0; fi
  done
  # A compose service's name resolves to its container.
  host=$(getent hosts "${server%:*}" | cut -d ' ' -f 1) && [[ " $(hostname -i) " == *" $host "* ]]
}

# apply_cluster_id FILE: checks formatted folders against CLUSTER_ID, and formats an empty node as kafka-storage does.
# The node formats its other folders by itself.
apply_cluster_id() {
  local id=${variables[$cluster_id_variable]:-} file=$1 folder folders stored is_formatted=false obstacle=''
  [ -n "$id" ] || return 0
  list_data_folders
  set -- "${folders[@]}"
  [[ $id =~ ^[A-Za-z0-9_.+/=-]+$ ]] || refuse "$cluster_id_variable may have only letters, digits and _ . + / = -"
  for folder in "$@"; do
    if [[ ! -r $folder || ! -x $folder ]]; then obstacle="$folder can't be read"; fi
    if has_logs "$folder"; then obstacle="$folder holds logs, but no meta.properties"; fi
    [ -e "$folder/meta.properties" ] || continue
    is_formatted=true
    stored=$(sed -n 's/\\//g; s/\r$//; s/^cluster\.id=//p' "$folder/meta.properties") || continue
    if [[ -n $stored && $stored != "$id" ]]; then
      refuse "$folder belongs to the cluster $stored, but $cluster_id_variable is $id. Correct the variable or the volume."
    fi
  done
  if $is_formatted; then return; fi
  [ -z "$obstacle" ] || refuse "this node can't be formatted with $cluster_id_variable: $obstacle."
  if [[ ${effective[process.roles]} == *controller* && -z ${effective[controller.quorum.voters]:-} ]]; then
    is_only_controller ||
      refuse "an empty controller can take $cluster_id_variable only with controller.quorum.voters, or as the only one." \
        "Remove $cluster_id_variable: the nodes agree on an id by themselves."
    moldau kafka-storage format --standalone "--cluster-id=$id" "--config=$file" >/dev/null
  else
    printf 'version=1\ncluster.id=%s\nnode.id=%s\n' "$id" "${effective[node.id]}" >"$1/meta.properties.new"
    sync "$1/meta.properties.new"
    mv "$1/meta.properties.new" "$1/meta.properties"
  fi
  sync "$1" "$1/.."
  echo "moldau: $1 was empty, and is now formatted for the cluster $id"
}

# prepare_data_folders FILE
prepare_data_folders() {
  local folder folders
  if [ -z "${is_configured[log.dirs]:-}${is_configured[log.dir]:-}" ]; then
    effective[log.dirs]=$(choose_data_folder)
    echo "log.dirs=${effective[log.dirs]}" >>"$1"
  fi
  list_data_folders
  for folder in "${folders[@]}"; do
    if mkdir -p "$folder" 2>/dev/null; then warn_unless_on_volume "$folder"; fi
  done
  [[ -d ${folders[0]} && -w ${folders[0]} ]] ||
    refuse "user $UID can't write to ${folders[0]}. Change the volume's owner, or run the container as its owner."
  [[ -z $empty_node_obstacle || -e ${folders[0]}/meta.properties ]] ||
    refuse "${folders[0]} is empty, but $empty_node_obstacle"
}

# Writes the properties, and sets `file` to their path.
configure_broker() {
  check_jvm_options
  map_broker_variables
  check_mounted_file "$broker_file"
  if is_single_node && [ -e "$broker_fallback_file" ]; then
    broker_file=$broker_fallback_file
    check_mounted_file "$broker_file"
  fi
  map_secrets
  if is_single_node; then add_single_node_defaults; else derive_listeners; fi
  set_log_level KAFKA_LOG4J_ROOT_LOGLEVEL "$broker_file"
  if [[ -v allowed_urls ]]; then set_property moldau.oauth.allowed.urls "$allowed_urls" allowed.urls; fi
  file=$(new_properties_file server)
  write_properties "$broker_file" "$file"
  check_allowed_urls "$file"
  # moldau refuses such a name too, but can't name the variable.
  check_listener_names "${properties[listener.security.protocol.map]:-}"
  load_effective "$file"
  check_listener_names "${effective[listener.security.protocol.map]}"
  prepare_data_folders "$file"
}

# start_broker FILE
start_broker() {
  if [ -n "${variables[CREATE_TOPICS]:-}" ] && has_debezium_broker_settings; then create_topics "$1" & fi
  MOLDAU_KAFKA_READY_LINES=1 exec moldau start "$1"
}

run_broker() {
  local file
  configure_broker
  apply_cluster_id "$file"
  start_broker "$file"
}
