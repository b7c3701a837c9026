# shellcheck shell=bash
# Environment variables as properties. Messages name variables and never their values, which may be secrets.

# The environment by name. Bash's own variables leave out names with dots or hyphens.
declare -A variables=()
# Properties by name, each value as it would stand in a properties file.
declare -A properties=()
# The variable that each property came from.
declare -A origins=()
# In memory, so that passwords reach no disk and the root may be read-only.
properties_folder=/dev/shm
# The stand-in for zookeeper-server-start creates it.
# shellcheck disable=SC2034
zookeeper_marker=/dev/shm/moldau-replaces-zookeeper
# The OAuth URLs that Kafka's option allows. It is unset without that option.
declare allowed_urls

warn() { echo "moldau: warning: $*" >&2; }

# Exit code 2 is a mistake in the configuration, as with moldau itself.
refuse() {
  echo "moldau: $*" >&2
  exit 2
}

# is_service_link NAME VALUE: Kubernetes and Docker's links add such variables for services named kafka, connect-api...
is_service_link() {
  [[ $1 =~ _SERVICE_(HOST|PORT(_.*)?)$|_PORT_[0-9]+_(TCP|UDP|SCTP)(_.*)?$|^(KAFKA|CONNECT)_(.*_)?ENV_(KAFKA|CONNECT)_ ]] ||
    [[ $1 == *_PORT && $2 =~ ^(tcp|udp|sctp):// ]]
}

read_variables() {
  local entry entries
  mapfile -d '' entries <"/proc/$$/environ"
  for entry in "${entries[@]}"; do
    [[ $entry == ?*=* ]] || continue
    is_service_link "${entry%%=*}" "${entry#*=}" || variables[${entry%%=*}]=${entry#*=}
  done
}

# set_property NAME VALUE VARIABLE
set_property() {
  local value=${2//$'\r\n'/$'\n'} line joined='' is_continued=false
  value=${value//$'\r'/$'\n'}
  while [[ $value == *$'\n' ]]; do value=${value%$'\n'}; done
  # Backslashes are escapes, because the usual images paste values into a properties file. A line break without one
  # stays in the value: it must not begin another property.
  value+=$'\n'
  while [ -n "$value" ]; do
    line=${value%%$'\n'*}
    value=${value#*$'\n'}
    if $is_continued; then line=${line#"${line%%[![:blank:]]*}"}; fi
    if [[ $line =~ (^|[^\\])(\\\\)*\\$ ]]; then
      is_continued=true
      joined+=${line%\\}
    else
      is_continued=false
      joined+=$line${value:+\\n}
    fi
  done
  if $is_continued; then refuse "the value of $3 ends with a backslash. Write two for one."; fi
  if [[ -n ${origins[$1]:-} && ${properties[$1]} != "$joined" ]]; then
    refuse "${origins[$1]} and $3 give $1 different values."
  fi
  properties[$1]=$joined
  origins[$1]=$3
}

remove_property() { unset -v 'properties[$1]' 'origins[$1]'; }

# property_name PREFIX VARIABLE: sets `name`. _ stands for a dot, __ for an underscore and ___ for a hyphen.
property_name() {
  name=${2#"$1"}
  [[ $name =~ ^[A-Za-z0-9_.-]+$ ]] || refuse "the variable $2 doesn't name a property."
  name=${name,,}
  name=${name//_/.}
  name=${name//.../-}
  name=${name//../_}
}

# map_variable PREFIX VARIABLE
map_variable() {
  local name
  property_name "$1" "$2"
  set_property "$name" "${variables[$2]}" "$2"
}

# plain_servers LIST: prints bootstrap servers without what Java's clients allow besides HOST:PORT.
plain_servers() { sed -E 's#[A-Za-z0-9_-]+://##g; s#(^|,) *:([0-9])#\1localhost:\2#g' <<<"$1"; }

# default_property NAME VALUE FILE: applies unless a variable or the properties file sets the property.
default_property() {
  has_property "$1" "$3" || properties[$1]=$2
}

# has_property NAME FILE
has_property() {
  [ -n "${properties[$1]+set}" ] || grep -qsE "^[[:space:]]*${1//./\\.}([[:space:]=:]|\$)" "$2"
}

# check_mounted_file FILE: a file that is there must be used, since it may switch security on.
check_mounted_file() {
  if [[ -d ${1%/*} && ! -x ${1%/*} ]] || [[ (-e $1 || -L $1) && ! (-f $1 && -r $1) ]]; then
    refuse "user $UID can't read the file $1."
  fi
}

# write_properties MOUNTED TARGET: the mounted file comes first, so variables win and its lines keep their numbers.
write_properties() {
  local name
  {
    if [ -f "$1" ]; then cat "$1" && printf '\n\n'; fi
    for name in "${!properties[@]}"; do printf '%s=%s\n' "$name" "${properties[$name]}"; done
  } >"$2"
}

# new_properties_file NAME: prints the path of a file that only this user can read.
new_properties_file() {
  [ -w "$properties_folder" ] || properties_folder=${TMPDIR:-/tmp}
  mktemp "$properties_folder/$1.XXXXXX.properties"
}

# set_log_level VARIABLE FILE: takes the root level of Log4j.
set_log_level() {
  local level=${variables[$1]:-}
  case ${level^^} in
    '') ;;
    ALL | TRACE | DEBUG) default_property moldau.log.level debug "$2" ;;
    INFO | WARN | ERROR) default_property moldau.log.level "${level,,}" "$2" ;;
    FATAL | OFF) default_property moldau.log.level error "$2" ;;
    *) warn "$1 has no effect: its value isn't a log level." ;;
  esac
}

# is_jvm_variable NAME: whether it configures the JVM, JMX, Log4j or Kafka's scripts.
is_jvm_variable() {
  [[ $1 =~ ^KAFKA_((.*_)?OPTS|JMX_.*|(TOOLS_)?LOG4J2?_.*|DEBUG|VERSION|HOME|DATA|DATA_DIRS|NAME|CUB_.*)$ ]]
}

# Refuses Java's options that concern security. The exceptions are the JAAS file, which moldau reads from KAFKA_OPTS,
# and the allowed OAuth URLs.
check_jvm_options() {
  local variable option options ignored=()
  for variable in "${!variables[@]}"; do
    [ -n "${variables[$variable]}" ] || continue
    case $variable in
      KAFKA_JMX_* | JMX_PORT | JMXPORT)
        ignored+=("$variable")
        continue
        ;;
      KAFKA_OPTS | KAFKA_*_OPTS | HEAP_OPTS | EXTRA_ARGS | JAVA_TOOL_OPTIONS | JDK_JAVA_OPTIONS | _JAVA_OPTIONS) ;;
      *) continue ;;
    esac
    read -r -d '' -a options <<<"${variables[$variable]}" || true
    for option in "${options[@]}"; do
      option=${option#[\"\']}
      case ${option%%=*} in
        -Djava.security.auth.login.config)
          [ "$variable" = KAFKA_OPTS ] || refuse "moldau takes the JAAS file from KAFKA_OPTS, not from $variable."
          ;;
        -Dorg.apache.kafka.sasl.oauthbearer.allowed.urls)
          option=${option#"${option%%=*}"}
          option=${option//[\"\']/}
          [ "${allowed_urls-${option#=}}" = "${option#=}" ] || refuse "allowed.urls is given twice, with different values."
          allowed_urls=${option#=}
          ;;
        -Djava.security.egd | -Djava.security.debug) ;;
        -Djava.security.* | -Djavax.net.ssl.* | -Djdk.tls.* | -Djdk.certpath.* | -Dhttps.protocols | -Dhttps.cipherSuites | \
          -Dcom.sun.net.ssl.* | -Dorg.apache.kafka.*allowed.* | -Dorg.apache.kafka.automatic.config.providers)
          refuse "${option%%=*} in $variable is a security option of Java, which moldau can't honour." \
            "Remove it to start without it."
          ;;
        -javaagent:*) ignored+=("the Java agent in $variable") ;;
      esac
    done
  done
  if [ ${#ignored[@]} != 0 ]; then
    warn "there is no JVM or JMX, and metrics are served at /metrics. Ignored: ${ignored[*]}."
  fi
}

# check_allowed_urls FILE: as in Kafka, each OAuth URL must equal an entry. A connector may use only the URLs of its
# worker's file, and a broker checks later changes by moldau.oauth.allowed.urls.
check_allowed_urls() {
  local line name
  local pattern='^([^=:[:space:]]*sasl\.oauthbearer\.(jwks|token)\.endpoint\.url)[[:space:]]*[=:]?[[:space:]]*(.*)$'
  local -A urls=()
  [[ -v allowed_urls && $allowed_urls != '*' ]] || return 0
  # shellcheck disable=SC2162 # Without -r, read joins continued lines and removes escapes.
  while read line; do
    if [[ $line =~ $pattern ]]; then urls[${BASH_REMATCH[1]}]=${BASH_REMATCH[3]}; fi
  done < <(sed -E 's/\r$//; s/^[[:space:]]+//; /^[#!]/d' "$1")
  for name in "${!urls[@]}"; do
    [[ -z ${urls[$name]} || (${urls[$name]} != *,* && ,$allowed_urls, == *,"${urls[$name]}",*) ]] ||
      refuse "the URL of ${origins[$name]:-$name} isn't in -Dorg.apache.kafka.sasl.oauthbearer.allowed.urls."
  done
}

# refuse_properties PATTERN...: for security settings of other distributions, which moldau would only call unknown.
refuse_properties() {
  local name pattern
  for name in "${!origins[@]}"; do
    # Confluent's audit log grants and denies nothing. moldau warns that it doesn't know these.
    [[ $name != confluent.security.event.* ]] || continue
    for pattern in "$@"; do
      # shellcheck disable=SC2053 # It is a pattern.
      if [[ $name == $pattern && ! ${properties[$name],,} =~ ^(false|none|)$ ]]; then
        refuse "${origins[$name]} is a security setting that moldau can't honour. Remove it to start without it."
      fi
    done
  done
}
