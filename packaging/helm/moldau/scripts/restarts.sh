# shellcheck shell=bash disable=SC2154 # cluster.sh comes first.
# Replaces the nodes' outdated pods, each only when the cluster can spare it. Kubernetes' own rolling update would stop
# the last pod whatever the state of the others.
#
# $NODE_SETS has words STATEFULSET:COMPONENT:FIRST_ID:COUNT, in the order of their restarts.
pods_path=/api/v1/namespaces/$NAMESPACE/pods
# A line for each node: pod, node id, version (current or outdated), state, serial of its Secrets, uid, and the time since
# which it is ready or not. The states:
#   ready      it serves, and has caught up
#   unready    it has started, and may be serving
#   starting   its first container runs, and waits or recovers
#   down       it can't run, or has crashed
#   replacing  its pod is stopping or missing
nodes=$work/nodes

# list_nodes STATEFULSET COMPONENT FIRST_ID COUNT: the last pod comes first. A pod beyond COUNT is being removed.
list_nodes() {
  local set pods
  set=$(kubernetes GET "$apps_path/statefulsets/$1")
  [ "$(field metadata.generation "$set")" = "$(field status.observedGeneration "$set")" ] ||
    fail "waiting for Kubernetes to read the StatefulSet $1."
  pods=$(kubernetes GET "$pods_path?labelSelector=moldau/cluster=$NAME,app.kubernetes.io/component=$2")
  awk -F '\t' -v set="$1" -v first="$3" -v count="$4" -v replicas="$(field spec.replicas "$set")" \
    -v revision="$(field status.updateRevision "$set")" '
    /^items\.[0-9]+\./ {
      split($1, part, "."); item = part[2]; key = substr($1, length(item) + 8); value[item, key] = $2
      if (key == "metadata.name") item_of[$2] = item
      if (key ~ /^status\.conditions\.[0-9]+\.type$/ && $2 == "Ready") readiness[item] = "status.conditions." part[5]
    }
    function get(key) { return value[item, key] }
    END {
      for (ordinal = replicas - 1; ordinal >= 0; ordinal--) {
        pod = set "-" ordinal; item = pod in item_of ? item_of[pod] : "none"; container = "status.containerStatuses.0."
        if (item == "none" || get("metadata.deletionTimestamp") != "") state = "replacing"
        else if (get(readiness[item] ".status") == "True") state = "ready"
        else if (get(container "started") == "true") state = "unready"
        else if (get(container "state.running.startedAt") != "" && get(container "restartCount") == 0) state = "starting"
        else state = "down"
        is_outdated = state != "replacing" && ordinal < count && get("metadata.labels.controller-revision-hash") != revision
        since = get(readiness[item] ".lastTransitionTime")
        print pod, first + ordinal, (is_outdated ? "outdated" : "current"), state, get("metadata.annotations.moldau/secrets") + 0,
          get("metadata.uid"), (since == "" ? get("metadata.creationTimestamp") : since)
      }
    }' CONVFMT=%d OFMT=%d <<<"$pods"
}

read_nodes() {
  local entry
  rm -f "$nodes"
  for entry in $NODE_SETS; do
    # shellcheck disable=SC2086
    list_nodes ${entry//:/ }
  done >"$nodes.new"
  mv "$nodes.new" "$nodes"
}

# find_nodes VERSION_PATTERN STATE_PATTERN: prints their pods' names.
find_nodes() { awk -v version="^($1)$" -v state="^($2)$" '$3 ~ version && $4 ~ state { print $1 }' "$nodes"; }

# node_column POD NUMBER
node_column() { awk -v pod="$1" -v number="$2" '$1 == pod { print $number }' "$nodes"; }

oldest_node_serial() { if [ -s "$nodes" ]; then cut -d ' ' -f 5 "$nodes" | sort -n | head -n 1; else echo -1; fi; }

# An eviction obeys the disruption budget, so it can't coincide with the drain of a Kubernetes node.
replace_pod() {
  local options
  options="{\"preconditions\": {\"uid\": \"$(node_column "$1" 6)\"}}"
  if [ "$(node_column "$1" 4)" = ready ]; then
    kubernetes POST "$pods_path/$1/eviction" \
      "{\"apiVersion\": \"policy/v1\", \"kind\": \"Eviction\", \"metadata\": {\"name\": \"$1\"}, \"deleteOptions\": $options}"
  else
    kubernetes DELETE "$pods_path/$1" "$options"
  fi >/dev/null
  fail "restarting $1."
}

# A node that doesn't serve costs nothing to replace. But if a replaced pod fails, the revision may be the cause, and the
# others keep theirs. Only without any ready node do replaced pods wait for each other.
replace_stopped_node() {
  local pod since
  for pod in $(find_nodes outdated down | tac) $(find_nodes outdated starting | tac); do
    if [ -z "$(find_nodes current 'unready|starting|down|replacing')" ]; then replace_pod "$pod"; fi
    [ -z "$(find_nodes '.*' ready)$(find_nodes current 'down|replacing')" ] || return 0
    since=$(date --date "$(node_column "$pod" 7)" +%s)
    if ((EPOCHSECONDS - since >= 30)); then replace_pod "$pod"; fi
  done
}

# may_stop ID: prints the obstacles and fails, or prints the warnings.
may_stop() {
  # Nobody expects a topic with one replica, or a quorum without three voters, to outlast a restart.
  local verdict allowed=(--allow single-replica --allow quorum)
  if [ "$ALLOW_BLOCKED_WRITES" = true ]; then allowed+=(--allow blocked-writes); fi
  if verdict=$(moldau cluster may-stop "$1" --strict "${allowed[@]}"); then
    sed -n 's/^warning: //p' <<<"$verdict"
  else
    sed -n 's/--allow blocked-writes/the value allowBlockedWrites/; s/^- //p' <<<"${verdict:-- the check has failed}"
    return 1
  fi
}

replace_serving_node() {
  local unready candidates pod findings
  unready=$(find_nodes '.*' 'unready|starting|down|replacing')
  candidates=$(find_nodes outdated "$([ -z "$unready" ] && echo ready || echo unready)")
  if [[ -n $unready && $unready != "$candidates" || $unready == *$'\n'* ]]; then
    fail "waiting for ${unready//$'\n'/, } to be ready."
  fi
  [ -n "$candidates" ] || return 0
  if [ "$(wc -l <"$nodes")" = 1 ]; then replace_pod "$candidates"; fi
  for pod in $candidates; do
    if findings=$(may_stop "$(node_column "$pod" 2)"); then
      [ -z "$findings" ] || echo "moldau: warning: until $pod is back, ${findings//$'\n'/, and }."
      replace_pod "$pod"
    fi
    echo "moldau: the cluster can't spare $pod: ${findings//$'\n'/, and }." >&2
  done
  return 1
}

# Succeeds once every node is current and ready.
restart_next_node() {
  replace_stopped_node
  replace_serving_node
}
