# shellcheck shell=bash disable=SC2086,SC2154 # Entries are split into words. The scripts that it needs come first.
# Runs before Helm changes anything, and stops the upgrade if it fails. It needs the cluster only to remove brokers, so
# an upgrade can still repair a cluster that is down. It decides at run time, because `helm rollback` replays it.

# check_source SECRET COMMAND...: the upgrade itself may create the Secret. A parent chart may create any.
check_source() {
  local status=0
  "${@:2}" 2>"$work/errors" &
  wait $! || status=$?
  if [[ $status == "$not_found" && ($IS_SUBCHART == true || " $GENERATED_SECRETS " == *" $1 "*) ]]; then return; fi
  cat "$work/errors" >&2
  return $status
}

check_values
mkdir -p "$active"
fetch_secret "$NAME-active" "$active" 2>/dev/null || [ $? = "$not_found" ]
for entry in $CERTIFICATES $PASSWORDS $USERS; do
  IFS=: read -r name secret _ <<<"$entry"
  if [[ " $CERTIFICATES " == *" $entry "* ]]; then
    check_source "$secret" fetch_certificate ${entry//:/ }
  else
    check_source "$secret" fetch_password "$entry" "$work/passwords"
  fi
done

# Without a StatefulSet, the previous revision had this subchart disabled.
set=$(kubernetes GET "$apps_path/statefulsets/$NAME") || exit $(($? != not_found))
if (($(field spec.replicas "$set") > BROKERS)); then drain_surplus_brokers; fi

# `kubectl scale` makes itself the owner of the replicas, and Helm 4 would refuse to change them.
set=$(kubernetes GET "$apps_path/statefulsets/$NAME")
for index in $(sed -n 's/^metadata\.managedFields\.\([0-9]*\)\.subresource\tscale$/\1/p' <<<"$set" | tac); do
  kubernetes PATCH "$apps_path/statefulsets/$NAME" "[
    {\"op\": \"test\", \"path\": \"/metadata/managedFields/$index/subresource\", \"value\": \"scale\"},
    {\"op\": \"remove\", \"path\": \"/metadata/managedFields/$index\"}]" >/dev/null
done
