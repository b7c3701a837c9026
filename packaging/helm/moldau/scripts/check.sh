# shellcheck shell=bash
# Checks a revision's values with its own image, before any node gets them.

check_identity() {
  [[ ${STORED_VOTERS:-$VOTERS} == "$VOTERS" ]] ||
    refuse "controllers, dedicatedControllers.enabled and clusterDomain can't be changed after the installation."
  [[ -z $CLUSTER_ID || ${STORED_CLUSTER_ID:-$CLUSTER_ID} == "$CLUSTER_ID" ]] ||
    refuse "clusterId was $STORED_CLUSTER_ID at installation, and can't be changed."
}

# refuse_value NAME
refuse_value() { refuse "the value $1 has a mistake, so no pod gets it."; }

# Its warnings go to the log.
check_broker_properties() {
  local listeners=CLIENT://localhost:9092,INTERNAL://localhost:9094,CONTROLLER://localhost:9093 report
  if ! report=$(moldau config show server.properties --override node.id=0 --override "listeners=$listeners" \
    --override process.roles=broker,controller --override controller.quorum.voters=0@localhost:9093 2>&1 >/dev/null); then
    echo "$report" >&2
    refuse_value config
  fi
  [ -z "$report" ] || echo "$report"
}

# check_program VALUE FILE WORD...: runs `moldau WORD... FILE`, whose servers are a closed port of this pod. The program
# refuses its properties before it tries to connect.
check_program() {
  local program status=0
  [ -e "$2" ] || return 0
  : >/tmp/check.log
  env -u MOLDAU_COMMAND_CONFIG -u MOLDAU_BOOTSTRAP_SERVER timeout --signal=KILL 20 moldau "${@:3}" "$2" &>/tmp/check.log &
  program=$!
  until grep -q "localhost:9092" /tmp/check.log || ! kill -0 $program 2>/dev/null; do sleep 0.2; done
  # timeout leads a process group.
  kill -KILL -- -$program 2>/dev/null || true
  wait $program 2>/dev/null || status=$?
  [ $status = 2 ] || return 0
  cat /tmp/check.log >&2
  refuse_value "$1"
}

check_values() {
  cd /etc/moldau/config || return
  check_identity
  check_broker_properties
  check_program connect.config connect.properties connect distributed
  check_program mirror.config mirror.properties mirror --config
}
