# shellcheck shell=bash disable=SC2086,SC2154 # Lists of ids are split into words. hooks.sh comes first.
# Runs before Helm changes anything, and stops the upgrade if it fails. It needs the cluster only to remove brokers or
# users, so an upgrade can still repair a cluster that is down.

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
  moldau cluster drain --throttle "$THROTTLE" $ids &
  wait $!
}

delete_removed_users() {
  local name existing
  for name in $PREVIOUS_USERS; do
    [[ " $USERS " != *" $name "* ]] || continue
    existing=$(moldau user list | awk -v name="$name" 'NR > 1 && $1 == name')
    if [ -n "$existing" ]; then moldau user delete "$name"; fi
  done
}

current=$(current_brokers) || fail "the StatefulSet can't be read. If you have deleted it, upgrade once with --no-hooks."
if [ "$current" -gt "$BROKERS" ]; then drain_surplus_brokers; fi
delete_removed_users
