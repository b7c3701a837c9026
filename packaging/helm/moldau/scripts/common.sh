# shellcheck shell=bash
# The chart puts this file in front of each other script.
set -euo pipefail
shopt -s inherit_errexit nullglob
# Process 1 ignores signals that have no handler.
trap 'exit 143' TERM

fail() {
  echo "moldau: $*" >&2
  exit 1
}

# retry SUBJECT COMMAND...: repeats the command until it succeeds, and logs each failure.
retry() {
  until "${@:2}"; do
    echo "moldau: waiting for $1" >&2
    sleep 2
  done
}

# kubernetes_get PATH: prints an object of Kubernetes' API as indented JSON.
kubernetes_get() {
  local host=$KUBERNETES_SERVICE_HOST
  if [[ $host == *:* ]]; then host=[$host]; fi
  curl --silent --show-error --fail --noproxy '*' --max-time 20 --retry 5 --cacert /etc/moldau/api/ca.crt \
    --header @- "https://$host:$KUBERNETES_SERVICE_PORT$1?pretty=true" <<<"Authorization: Bearer $(</etc/moldau/api/token)"
}

# read_password FILE: prints it. A line break is refused, because clients would send it as part of the password.
read_password() {
  local password
  IFS= read -r -d '' password <"$1" || true
  [[ -n $password && $password != *[$'\r\n']* && $(wc -c <"$1") -le 256 ]] ||
    fail "the password of ${1##*/} must have 1 to 256 bytes and no line break. Correct its Secret."
  printf '%s\n' "$password"
}

# set_user FILE: creates or updates the SCRAM user that the file is named after.
set_user() {
  local password
  password=$(read_password "$1")
  send_password() { moldau user set "$1" <<<"$password"; }
  retry "the cluster to accept the user ${1##*/}" send_password "${1##*/}"
}

# A Secret has key and certificate in two files, but moldau reloads only a key store with both.
write_key_stores() {
  local folder store
  for folder in /etc/moldau/tls/*/; do
    store=/dev/shm/$(basename "$folder").pem
    (umask 077 && { cat "$folder/tls.key" && echo && cat "$folder/tls.crt"; } >"$store.new") || return
    cmp -s "$store.new" "$store" || mv "$store.new" "$store"
  done
}

# Keeps the key stores up to date for as long as the container runs.
watch_certificates() {
  write_key_stores
  while sleep 10; do write_key_stores || echo "moldau: warning: the key stores can't be updated" >&2; done &
}

# write_http_users NAME...: the logins for Connect's REST or the console.
write_http_users() {
  local name hash
  for name in "$@"; do
    hash=$(read_password "/etc/moldau/passwords/$name" | openssl passwd -6 -stdin)
    echo "$name=$hash"
  done >/dev/shm/users.properties
}
