# shellcheck shell=bash disable=SC2154 # hooks.sh comes first.
# Runs after an installation, upgrade or rollback, possibly while the brokers still restart.

# This Job outlives a helm command that timed out, and must not remove the brokers of a later revision.
check_revision() {
  local current
  current=$(current_brokers) || return
  [ "$current" = "$BROKERS" ] || fail "the StatefulSet has $current replicas now, but this revision has $BROKERS."
}

unregister_surplus_brokers() {
  local ids running id
  check_revision && ids=$(surplus_brokers) && running=$(surplus_brokers alive) && [ -z "$running" ] || return
  for id in $ids; do
    # The broker is empty, unless it was removed without the first hook.
    moldau cluster drain --throttle "$THROTTLE" "$id" && moldau cluster unregister "$id" || return
  done
}

# A cordon stays with the broker's id, also when that id is used again.
lift_cordon() {
  local cordon
  check_revision && cordon=$(cordon_of "$1") || return
  [ "$cordon" != "$chart_cordon" ] || moldau config delete broker "$1" cordoned.log.dirs
}

# The cluster stores this property at its first start, and then ignores the brokers' files.
set_min_insync_replicas() {
  local stored
  stored=$(moldau config describe cluster - | awk '$1 == "min.insync.replicas" { print $2 }') || return
  [ "$stored" = "$MIN_INSYNC_REPLICAS" ] || moldau config set cluster - "min.insync.replicas=$MIN_INSYNC_REPLICAS"
}

# The chart records its users in the cluster, so the records last as long as the logins: through a failed upgrade, an
# uninstallation or a restore of the volumes. Each record is an ACL that affects no client.
record_prefix=moldau-helm-user:

# change_record add|remove USER
change_record() {
  moldau acl "$1" moldau-helm --deny --operation Describe --transactional-id "$record_prefix$2" >/dev/null
}

delete_removed_users() {
  local recorded existing name
  recorded=$(moldau acl list moldau-helm | sed -n "s/.* $record_prefix//p") || return
  for name in $recorded; do
    [ ! -e "/etc/moldau/users/$name" ] || continue
    existing=$(moldau user list | awk -v name="$name" 'NR > 1 && $1 == name ""') || return
    if [ -n "$existing" ]; then moldau user delete "$name" || return; fi
    change_record remove "$name" || return
  done
}

if [ -d /etc/moldau/users ]; then retry "the cluster to delete the removed users" delete_removed_users; fi
for file in /etc/moldau/users/*; do
  retry "the cluster to record the user ${file##*/}" change_record add "${file##*/}"
  set_user "$file"
done
retry "the cluster to accept min.insync.replicas" set_min_insync_replicas
retry "the removed brokers to stop" unregister_surplus_brokers
for ((id = 0; id < BROKERS; id++)); do retry "broker $id" lift_cordon "$id"; done
