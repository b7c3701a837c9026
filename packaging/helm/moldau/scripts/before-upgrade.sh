# shellcheck shell=bash disable=SC2086,SC2154 # Lists of ids are split into words. hooks.sh comes first.
# Runs before Helm changes anything, and stops the upgrade if it fails. It needs the cluster only to remove brokers, so
# an upgrade can still repair a cluster that is down.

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

# Without the ConfigMap, the previous revision had this subchart disabled.
[ -e "$MOLDAU_COMMAND_CONFIG" ] || exit 0
current=$(current_brokers) || fail "the StatefulSet can't be read. If you have deleted it, upgrade once with --no-hooks."
if [ "$current" -gt "$BROKERS" ]; then drain_surplus_brokers; fi
