# shellcheck shell=bash disable=SC2154 # broker.sh declares the array.
# The image's health check: asks the broker or worker that runs in this container.

# local_address URL: prints HOST:PORT by which this container reaches a listener.
local_address() {
  local address=${1#*://}
  address=${address%%[,/ ]*}
  case ${address%:*} in
    '' | 0.0.0.0 | '[::]' | ::) echo "localhost:${address##*:}" ;;
    *) echo "$address" ;;
  esac
}

# check_port URL: for listeners with TLS, which may ask for a certificate that the check doesn't have.
check_port() {
  local address
  address=$(local_address "$1" | tr -d '[]')
  nc -z -w 5 "${address%:*}" "${address##*:}"
}

# check_broker FILE
check_broker() {
  load_effective "$1"
  if [[ ${effective[moldau.admin.port]} -le 0 || -n ${effective[moldau.admin.ssl.keystore.location]:-} ]]; then
    check_port "${effective[listeners]}"
  else
    curl --silent --show-error --fail-with-body --noproxy '*' --max-time 5 \
      "http://$(local_address "${effective[moldau.admin.host]:-}:${effective[moldau.admin.port]}")/readyz"
  fi
}

# check_worker FILE: REST opens when the worker has read its topics, so a request for a login counts as healthy.
check_worker() {
  local url status
  url=$(sed -nE 's/^\s*listeners\s*[=:]\s*//p' "$1" | tr -d '\r' | tail -n 1)
  if [[ ${url,,} == https://* ]]; then
    check_port "$url"
  else
    status=$(curl --silent --show-error --noproxy '*' --max-time 5 --output /dev/null --write-out '%{http_code}' \
      "http://$(local_address "${url:-:8083}")/health") && [[ $status == 200 || $status == 401 ]]
  fi
}

# Exits with 0 or 1: Docker reserves the other codes.
check_health() {
  local process words is_starting=false
  for process in /proc/[0-9]*; do
    mapfile -d '' words 2>/dev/null <"$process/cmdline" || continue
    if [[ ${words[1]:-} -ef $scripts/moldau-container && ${words[2]:-} != health ]]; then is_starting=true; fi
    [[ ${#words[@]} -ge 3 && ${words[0]##*/} == moldau ]] || continue
    if [[ ${words[1]} == start && -f ${words[2]} ]]; then
      (check_broker "${words[2]}") && exit 0
    elif [[ ${words[1]} == connect && ${words[2]} =~ ^(distributed|standalone)$ && -f ${words[3]:-} ]]; then
      (check_worker "${words[3]}") && exit 0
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
