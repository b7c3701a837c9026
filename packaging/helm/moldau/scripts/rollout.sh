# shellcheck shell=bash disable=SC2086,SC2154 # Entries are split into words. The scripts that it needs come first.
# Brings the cluster to this revision, and keeps it up to date with the Secrets. It keeps no state of its own, so it can
# be restarted at any moment. The pod is ready while nothing is left to do, which is what `helm --wait` and Argo CD await.
status=/dev/shm/status
pending=$work/pending

# step COMMAND...: a failure's messages become a part of the status. Sets $succeeded.
step() {
  succeeded=true
  "$@" 2>"$work/errors" &
  if wait $!; then return; fi
  succeeded=false
  [ -s "$work/errors" ] || echo "moldau: $1 has failed." >"$work/errors"
  cat "$work/errors" >>"$pending"
}

# once COMMAND...: a step that isn't repeated after it has succeeded.
once() {
  succeeded=true
  [ ! -e "$work/done-$*" ] || return 0
  step "$@"
  if $succeeded; then touch "$work/done-$*"; fi
}

# periodically COMMAND: runs its steps every 15 seconds, and in each pass while one of them fails.
periodically() {
  local before
  if [ -e "$work/due-$1" ] && (($(<"$work/due-$1") > EPOCHSECONDS)); then return; fi
  before=$(<"$pending")
  "$1"
  if [ "$(<"$pending")" = "$before" ]; then echo $((EPOCHSECONDS + 15)) >"$work/due-$1"; fi
}

# Helm and kubectl may apply this pod before the StatefulSets, or the next revision's StatefulSets before it is gone.
check_revision() {
  local entry set
  for entry in $NODE_SETS; do
    set=$(kubernetes GET "$apps_path/statefulsets/${entry%%:*}") || fail "waiting for the StatefulSet ${entry%%:*}."
    [ "$(field metadata.annotations.moldau/revision "$set")" = "$REVISION" ] ||
      fail "the StatefulSet ${entry%%:*} has other values than this pod. Kubernetes refuses a change of its storage."
  done
}

# annotate KIND/NAME SERIAL: a changed annotation outdates the pods, as `kubectl rollout restart` does.
annotate() {
  local workload annotated
  workload=$(kubernetes GET "$apps_path/$1") || fail "waiting for $1."
  annotated=$(field spec.template.metadata.annotations.moldau/secrets "$workload")
  [ "${annotated:-0}" != "$2" ] || return 0
  kubernetes PATCH "$apps_path/$1" \
    "{\"spec\": {\"template\": {\"metadata\": {\"annotations\": {\"moldau/secrets\": \"$2\"}}}}}" >/dev/null
}

are_others_current() {
  local name workload path
  for name in $OTHER_WORKLOADS; do
    workload=$(kubernetes GET "$apps_path/$name") || return
    [[ $(field spec.template.metadata.annotations.moldau/secrets "$workload") == "$(serial_of others)" &&
      $(field metadata.generation "$workload") == "$(field status.observedGeneration "$workload")" ]] || return
    for path in replicas updatedReplicas readyReplicas; do
      [ "$(field status.$path "$workload")" = "$(field spec.replicas "$workload")" ] || return
    done
  done
}

# kubectl apply deletes nothing.
check_disabled_workloads() {
  local name workload
  for name in "statefulsets/$NAME-connect" "deployments/$NAME"-{console,serve,mirror}; do
    [[ " $OTHER_WORKLOADS " != *" $name "* ]] || continue
    workload=$(kubernetes GET "$apps_path/$name") || [ $? = "$not_found" ]
    [ "$(field metadata.labels.moldau/cluster "$workload")" != "$NAME" ] ||
      fail "the values disable $name, but it still exists. Delete it."
  done
}

scale_brokers() {
  local current
  current=$(current_brokers)
  [ "$current" != "$BROKERS" ] || return 0
  if ((current > BROKERS)); then
    echo "moldau: draining the surplus brokers." >"$status"
    drain_surplus_brokers
  fi
  kubernetes PATCH "$apps_path/statefulsets/$NAME/scale" "{\"spec\": {\"replicas\": $BROKERS}}" >/dev/null
  rm -f "$work"/done-{unregister_surplus_brokers,lift_cordon}*
  fail "scaling from $current to $BROKERS brokers."
}

update_secrets() {
  local entry
  require step fetch_secret "$NAME-active" "$active"
  # Only at the start, so that a deleted Secret isn't replaced before the next upgrade.
  for entry in $GENERATED_SECRETS; do once generate_secret "$entry"; done
  begin_update
  for entry in $CERTIFICATES; do step update_certificate ${entry//:/ }; done
  for entry in $PASSWORDS; do step update_password "$entry"; done
  step save_secret
}

update_cluster() {
  local entry
  once delete_removed_users
  for entry in $USERS; do step update_user "$entry"; done
  once set_min_insync_replicas
}

ready_brokers() { find_nodes '.*' ready | sed -n "s/^$NAME-\([0-9]*\)$/\1/p"; }

# With Helm, hooks do this.
finish_scaling() {
  local id
  [ "$(grep -c "^$NAME-[0-9]* " "$nodes")" = "$BROKERS" ] || return 0
  once unregister_surplus_brokers
  for id in $(ready_brokers); do once lift_cordon $id; done
}

# Runs a step, and ends the pass if it fails.
require() {
  "$@"
  $succeeded || exit 0
}

run_pass() {
  local entry
  periodically update_secrets
  require step check_revision
  require once check_values
  require step check_secret_is_complete
  if $IS_RENDERED; then require step publish_properties; fi
  for entry in $NODE_SETS; do require step annotate "statefulsets/${entry%%:*}" "$(serial_of nodes)"; done
  for entry in $OTHER_WORKLOADS; do step annotate "$entry" "$(serial_of others)"; done
  if $IS_RENDERED; then
    once check_disabled_workloads
    step scale_brokers
  fi
  require step read_nodes
  if [ -n "$(ready_brokers)" ]; then
    periodically update_cluster
    if $IS_RENDERED; then finish_scaling; fi
  fi
  require step restart_next_node
  for entry in client:9092 external:9095; do
    if [[ " $CERTIFICATES" == *" ${entry%:*}:"* && $(serial_of "${entry%:*}-renewal") != 0 ]]; then
      once check_served ${entry/:/ } "$(serial_of "${entry%:*}-renewal")"
    fi
  done
}

# Waits up to 15 seconds, which is how late a changed Secret is noticed. A changed StatefulSet ends the wait earlier.
await_change() {
  local before
  read_version() { field metadata.resourceVersion "$(kubernetes GET "$apps_path/statefulsets/$NAME" 2>/dev/null)"; }
  before=$(read_version)
  for _ in 1 2 3; do
    pause 5
    [ "$(read_version)" = "$before" ] || return 0
  done
}

echo "moldau: starting." >"$status"
reported=-
while true; do
  : >"$pending"
  run_pass &
  wait $! || echo "moldau: the pass has failed; see this pod's log." >>"$pending"
  cp "$pending" "$status.new"
  mv "$status.new" "$status"
  if [ "$(<"$status")" != "$reported" ]; then
    reported=$(<"$status")
    echo "${reported:-moldau: every node is up to date and ready.}"
  fi
  if [ -n "$reported" ]; then pause 3; else await_change; fi
done
