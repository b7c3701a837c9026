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

# Exit code 2 is a mistake in the configuration, which no retry repairs.
refuse() {
  echo "moldau: $*" >&2
  exit 2
}

# Unlike a plain sleep, it doesn't delay the handler of SIGTERM.
pause() {
  sleep "$1" &
  wait $!
}

# retry SUBJECT COMMAND...: repeats the command until it succeeds. As a job, it keeps `set -e`, which a condition drops.
retry() {
  local status
  while true; do
    "${@:2}" &
    wait $! && return || status=$?
    [ "$status" != 2 ] || exit 2
    echo "moldau: waiting for $1" >&2
    pause 2
  done
}

# await_secrets FOLDER...: the kubelet may still have an older copy of the Secrets than this pod was created for.
await_secrets() {
  local folder
  is_current() { [[ ! -d $1 ]] || (($(<"$1/serial") >= ${SECRETS_SERIAL:-0})); }
  for folder in "$@"; do retry "the kubelet to update $folder" is_current "$folder"; done
}

# add_checked_properties FILE: a pod of a rendered manifest takes the user's properties from the rollout pod, and keeps them.
add_checked_properties() {
  local copy=/dev/shm/checked.properties
  [ -d /etc/moldau/checked ] || return 0
  if [ ! -e $copy ]; then
    await_secrets /etc/moldau/checked
    install -m 600 /etc/moldau/checked/properties $copy.new
    mv $copy.new $copy
  fi
  cat $copy >>"/etc/moldau/config/$1"
}
