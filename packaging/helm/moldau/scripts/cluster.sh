# shellcheck shell=bash disable=SC2086,SC2154 # Lists of ids are split into words. secrets.sh comes first.
# Changes of the running cluster: its users, min.insync.replicas, and the removal of brokers. Each can be repeated.
apps_path=/apis/apps/v1/namespaces/$NAMESPACE

# The chart cordons a broker by this path. `moldau cluster drain` writes *, so an operator's cordon can be told apart.
chart_cordon=/var/lib/kafka/data/log

# Prints the number of replicas that the brokers' StatefulSet has now.
current_brokers() {
  local set
  set=$(kubernetes GET "$apps_path/statefulsets/$NAME")
  field spec.replicas "$set"
}

# surplus_brokers [STATE]: prints the ids of the registered brokers that this revision has no pod for.
surplus_brokers() {
  moldau cluster describe |
    awk -v count="$BROKERS" -v state="${1:-.}" '$1 ~ /^[0-9]+$/ && $1 >= count && $5 ~ state { print $1 }'
}

# cordon_of ID: prints the broker's cordoned.log.dirs. Fails while the broker is down.
cordon_of() {
  moldau config describe broker "$1" | awk '$1 == "cordoned.log.dirs" { print $2 }'
}

is_cordoned() { [ -n "$(cordon_of "$1")" ]; }

drain_surplus_brokers() {
  local ids running id
  ids=$(surplus_brokers)
  [ -n "$ids" ] || return 0
  moldau cluster drain --dry-run $ids >/dev/null ||
    fail "the brokers ${ids//$'\n'/, } can't be drained, so none was removed."
  running=$(surplus_brokers alive)
  for id in $running; do
    moldau config set broker "$id" "cordoned.log.dirs=$chart_cordon"
    retry "broker $id to be cordoned" is_cordoned "$id"
  done
  moldau cluster drain --throttle "$THROTTLE" $ids 2>&1 &
  wait $! || fail "the drain of the brokers ${ids//$'\n'/, } has failed, so none was removed."
}

# A hook outlives a helm command that timed out, and must not remove the brokers of a later revision.
check_broker_count() {
  local current
  current=$(current_brokers)
  [ "$current" = "$BROKERS" ] || refuse "the StatefulSet has $current replicas now, but this revision has $BROKERS."
}

unregister_surplus_brokers() {
  local ids running id
  check_broker_count
  ids=$(surplus_brokers)
  running=$(surplus_brokers alive)
  [ -z "$running" ] || fail "the removed brokers ${running//$'\n'/, } still run."
  for id in $ids; do
    # The broker is empty, unless it was removed without a drain.
    moldau cluster drain --throttle "$THROTTLE" "$id"
    moldau cluster unregister "$id"
  done
}

# end_drain ID: cancels the moves of a drain that was called off, and removes its throttles. If the broker is empty, any
# moves are an operator's.
end_drain() {
  local partitions moves
  partitions=$(moldau topic describe --internal | awk -v id=",$1," '/^ +[0-9]+ / && index("," $4 ",", id)')
  moves=$(moldau cluster moves)
  if [[ -n $partitions || $moves == "no move"* ]]; then moldau cluster moves --cancel; fi
}

# A cordon stays with the broker's id, also when that id is used again.
lift_cordon() {
  local cordon
  check_broker_count
  cordon=$(cordon_of "$1")
  [ "$cordon" = "$chart_cordon" ] || return 0
  end_drain "$1"
  moldau config delete broker "$1" cordoned.log.dirs
}

# The cluster stores this property at its first start, and then ignores the brokers' files.
set_min_insync_replicas() {
  local stored
  stored=$(moldau config describe cluster - | awk '$1 == "min.insync.replicas" { print $2 }')
  [ "$stored" = "$MIN_INSYNC_REPLICAS" ] || moldau config set cluster - "min.insync.replicas=$MIN_INSYNC_REPLICAS"
}

# The chart records its users in the cluster, so the records last as long as the logins: through a failed upgrade, an
# uninstallation or a restore of the volumes. Each record is an ACL that affects no client.
record_prefix=moldau-helm-user:

# change_record add|remove USER
change_record() {
  moldau acl "$1" moldau-helm --deny --operation Describe --transactional-id "$record_prefix$2" >/dev/null
}

delete_user() {
  local existing
  existing=$(moldau user list | awk -v name="$1" 'NR > 1 && $1 == name ""')
  if [ -n "$existing" ]; then moldau user delete "$1"; fi
}

delete_removed_users() {
  local recorded name
  [ -n "$USERS" ] || return 0
  recorded=$(moldau acl list moldau-helm | sed -n "s/.* $record_prefix//p")
  for name in $recorded; do
    [[ " $USERS" != *" $name:"* ]] || continue
    delete_user "$name"
    change_record remove "$name"
  done
  # Without its pods, nothing would replace the password of such a super user.
  [[ "$OTHER_WORKLOADS " == *"-connect "* ]] || delete_user moldau-connect
  [[ "$OTHER_WORKLOADS " =~ -(console|serve)\  ]] || delete_user moldau-console
}

# update_user NAME:SECRET:KEY: sets the password, unless this pod has already set the same.
update_user() {
  local name=${1%%:*}
  fetch_password "$1" "$work/users"
  if cmp -s "$work/users/$name" "$work/set-users/$name"; then return; fi
  change_record add "$name"
  set_user "$work/users/$name"
  install -D "$work/users/$name" "$work/set-users/$name"
}
