# shellcheck shell=bash disable=SC2154 # broker.sh declares the array.
# The image's health check: asks the broker, worker or service that runs in this container. An open port proves nothing, because
# the kernel accepts connections also for a process that is frozen or still starting.

# curl's exit codes for a server that asks for a client certificate, which the check doesn't have.
tls_refusals='^(35|52|55|56)$'

# local_address URL: prints HOST:PORT by which this container reaches a listener.
local_address() {
  local address=${1#*://}
  address=${address%%[,/ ]*}
  case ${address%:*} in
    '' | 0.0.0.0 | '[::]' | ::) echo "localhost:${address##*:}" ;;
    *) echo "$address" ;;
  esac
}

ask() { curl --silent --show-error --insecure --noproxy '*' --max-time 5 "$@"; }

# listens_on PROCESS PORT: containers may share a network, and the port may be another node's.
listens_on() {
  local inode
  while read -r inode; do
    if [ -n "$(find "$1/fd" -lname "socket:\[$inode\]" -print -quit 2>/dev/null)" ]; then return 0; fi
  done < <(cat "$1"/net/tcp{,6} 2>/dev/null |
    awk -v port="$(printf ':%04X$' "$2")" '$2 ~ port && $4 == "0A" { print $10 }')
  return 1
}

# check_listener LISTENERS: a node serves its clients' listeners only once it has started.
check_listener() {
  local listener listeners name address map=${effective[listener.security.protocol.map]^^}
  IFS=', ' read -r -a listeners <<<"$1"
  for listener in "${listeners[@]}"; do
    name=${listener%%:*}
    [[ ,${effective[controller.listener.names]^^}, == *,"${name^^}",* ]] || break
  done
  address=$(local_address "$listener")
  if [[ ,${map// /}, =~ ,"${name^^}":(SASL_)?SSL, ]]; then
    [[ $(timeout 5 openssl s_client -connect "$address" </dev/null 2>/dev/null) == *'BEGIN CERTIFICATE'* ]] && return
  else
    address=${address//[][]/}
    # ApiVersions of version 0, which needs no login. The response begins with its length and this correlation id.
    # shellcheck disable=SC2016 # The inner shell expands them.
    [ "$(timeout 5 bash -c 'exec 3<>"/dev/tcp/$0/$1" && printf "\0\0\0\12\0\22\0\0ping\377\377" >&3 &&
      head -c 8 <&3 | tail -c 4' "${address%:*}" "${address##*:}")" = ping ] && return
  fi
  echo "the listener $name doesn't respond"
  return 1
}

# check_broker PROCESS ARGUMENT...: takes the arguments of `moldau start`.
check_broker() {
  local process=$1 arguments=() scheme=http status=0 port
  shift
  while [ $# != 0 ]; do
    case $1 in
      --port) arguments+=(--override "listeners=PLAINTEXT://:$2") && shift ;;
      --port=*) arguments+=(--override "listeners=PLAINTEXT://:${1#*=}") ;;
      *) arguments+=("$1") ;;
    esac
    shift
  done
  cd "$process/cwd" 2>/dev/null || true
  load_effective "${arguments[@]}"
  port=${effective[moldau.admin.port]}
  if [ "$port" -gt 0 ] && listens_on "$process" "$port"; then
    if [ -n "${effective[moldau.admin.ssl.keystore.location]:-}" ]; then scheme=https; fi
    ask --fail-with-body "$scheme://$(local_address "${effective[moldau.admin.host]:-}:$port")/readyz" || status=$?
    [[ $scheme == https && $status =~ $tls_refusals ]] || return $status
  fi
  check_listener "${effective[listeners]}"
}

# check_worker FILE: REST opens when the worker has read its topics, so a request for a login counts as healthy.
check_worker() {
  local url scheme=http status
  url=$(sed -nE 's/^\s*listeners\s*[=:]\s*//p' "$1" | tr -d '\r' | tail -n 1)
  if [[ ${url,,} == https://* ]]; then scheme=https; fi
  if status=$(ask --output /dev/null --write-out '%{http_code}' "$scheme://$(local_address "${url:-:8083}")/health"); then
    [[ $status == 200 || $status == 401 ]]
  else
    [[ $? =~ $tls_refusals && $scheme == https ]]
  fi
}

# check_service ARGUMENT...: takes the arguments of `moldau serve`.
check_service() {
  local address=127.0.0.1:8084 scheme=http
  if [[ " $*" =~ \ --http[\ =]([^ ]+) ]]; then address=${BASH_REMATCH[1]}; fi
  if [[ " $*" =~ \ --tls[\ =] ]]; then scheme=https; fi
  [ "$address" = off ] || ask --fail "$scheme://$(local_address "$address")/health" || [[ $? =~ $tls_refusals && $scheme == https ]]
}

# Exits with 0 or 1: Docker reserves the other codes.
check_health() {
  local process words is_starting=false
  for process in /proc/[0-9]*; do
    mapfile -d '' words 2>/dev/null <"$process/cmdline" || continue
    if [[ ${words[1]:-} -ef $scripts/moldau-container && ${words[2]:-} != health ]]; then is_starting=true; fi
    [[ ${#words[@]} -ge 2 && ${words[0]##*/} == moldau ]] || continue
    if [[ ${words[1]} == start && " ${words[*]}" == *' --nodes'* ]]; then
      # Its first node is checked instead.
      is_starting=true
      continue
    elif [ "${words[1]}" = start ]; then
      (check_broker "$process" "${words[@]:2}") && exit 0
    elif [[ ${words[1]} == connect && ${words[2]:-} =~ ^(distributed|standalone)$ && -n ${words[3]:-} ]]; then
      (cd "$process/cwd" 2>/dev/null || true; check_worker "${words[3]}") && exit 0
    elif [ "${words[1]}" = serve ]; then
      check_service "${words[@]:2}" && exit 0
    else
      continue
    fi
    exit 1
  done
  # A container that only runs tools has nothing to check.
  if $is_starting || has_broker_settings || has_worker_settings; then
    echo "moldau isn't running yet"
    exit 1
  fi
}
