# shellcheck shell=bash disable=SC2154 # secrets.sh and generate.sh come first.
# Brings the pods' Secret up to date with the Secrets that the values name. The functions change a copy in $next.
#
# nodes.serial and others.serial restart the nodes and the other pods: rollout.sh copies them into the pod templates.
next=$work/next

# stamp NAME...: records that these changed in this pass.
stamp() {
  local name
  for name in "$@"; do printf %s "$serial" >"$next/$name.serial"; done
}

# serial_of NAME: prints when it last changed.
serial_of() { cat "$active/$1.serial" 2>/dev/null || echo 0; }

# Whether every node was started after that change.
nodes_have() { (($(oldest_node_serial) >= $(serial_of "$1"))); }

# A broken Connect worker must not keep an old certificate in use.
others_have() { ((EPOCHSECONDS - $(serial_of "$1") > 120)) || are_others_current; }

# begin_update: copies the fetched Secret, and sets $serial.
begin_update() {
  local name
  serial=$EPOCHSECONDS
  for name in nodes others; do serial=$((serial > $(serial_of $name) ? serial : $(serial_of $name) + 1)); done
  rm -rf "$next"
  cp -r "$active" "$next"
}

use_new_certificate() {
  cp "$work/new.pem" "$next/$1.pem"
  cp "$work/new.crt" "$next/$1.crt"
}

renew_certificate() {
  use_new_certificate "$1"
  stamp "$1-renewal"
}

# rotate_in_steps KIND nodes|others: those pods verify the certificate, and accept the nodes at every step. The last
# restart also closes the connections of the old key's holders.
rotate_in_steps() {
  if ! is_trusted "$work/new.pem" "$active/$1.crt"; then
    { echo && cat "$work/new.crt"; } >>"$next/$1.crt"
    stamp "$2" others "$1-trust"
  elif ! cmp -s "$work/new.pem" "$active/$1.pem"; then
    "$2_have" "$1-trust" || fail "replacing the $1s' certificate, step 1 of 3: the pods begin to trust its authority."
    if [ "$1" = node ]; then record_replaced_certificate; fi
    cp "$work/new.pem" "$next/$1.pem"
    stamp nodes others "$1-key"
  else
    nodes_have "$1-key" || fail "replacing the $1s' certificate, step 2 of 3: the nodes begin to use it."
    cp "$work/new.crt" "$next/$1.crt"
    stamp "$2" others "$1-trust"
  fi
}

# check_replaced_keys needs it until it expires.
record_replaced_certificate() {
  local file
  for file in "$next"/replaced.*; do openssl x509 -in "$file" -noout -checkend 0 >/dev/null || rm "$file"; done
  sed -n '/BEGIN CERTIFICATE/,/END CERTIFICATE/p' "$active/node.pem" >"$next/replaced.$serial"
}

rotate_node_certificate() {
  if openssl x509 -in "$active/node.pem" -noout -checkend 0 >/dev/null; then
    rotate_in_steps node nodes
  else
    # The running nodes load it by themselves.
    use_new_certificate node
    stamp nodes others node-trust node-key
  fi
}

# The pods load a renewed certificate by themselves.
rotate_client_certificate() {
  if cmp -s "$work/new.crt" "$active/client.crt"; then renew_certificate client; else rotate_in_steps client others; fi
}

rotate_external_certificate() { renew_certificate external; }

# update_certificate KIND SECRET [HOSTS]
update_certificate() {
  fetch_certificate "$@"
  if [ "$1" = oauth ]; then
    if [ -e "$active/oauth.crt" ] && ! cmp -s "$work/new.crt" "$active/oauth.crt"; then stamp nodes others; fi
    cp "$work/new.crt" "$next/oauth.crt"
  elif [ ! -e "$active/$1.pem" ]; then
    use_new_certificate "$1"
  elif ! is_active "$1"; then
    "rotate_$1_certificate"
  fi
}

# update_password NAME:SECRET:KEY
update_password() {
  local name=${1%%:*}
  fetch_password "$1" "$work/passwords"
  if [ -e "$active/password.$name" ] && ! cmp -s "$work/passwords/$name" "$active/password.$name"; then stamp others; fi
  cp "$work/passwords/$name" "$next/password.$name"
}

# Without Helm's hooks, the workloads are applied before any check. So their pods take the user's properties from the
# Secret, which gets them here, after the check.
publish_properties() {
  local file name
  fetch_secret "$NAME-active" "$active"
  begin_update
  # A part that is enabled again must not start with its former properties.
  rm -f "$next"/checked.*
  for file in /etc/moldau/config/checked.*; do
    name=${file##*/}
    cp "$file" "$next"
    [ ! -e "$active/$name" ] || cmp -s "$file" "$active/$name" ||
      stamp "$([ "$name" = checked.broker ] && echo nodes || echo others)"
  done
  save_secret
}

save_secret() {
  local file data=''
  for file in "$next"/{nodes,others}.serial; do [ -e "$file" ] || printf 0 >"$file"; done
  for file in "$next"/*; do
    cmp -s "$file" "$active/${file##*/}" || data+="${data:+, }\"${file##*/}\": \"$(base64 --wrap=0 "$file")\""
  done
  for file in "$active"/*; do
    [ -e "$next/${file##*/}" ] || data+="${data:+, }\"${file##*/}\": null"
  done
  [ -n "$data" ] || return 0
  kubernetes PATCH "$secrets_path/$NAME-active" \
    "{\"metadata\": {\"resourceVersion\": \"$(<"$active.version")\"}, \"data\": {$data}}" >/dev/null
  cp "$next"/* "$active"
  fail "the Secret $NAME-active was updated."
}

# check_served KIND PORT SERIAL: the kubelet and the broker need a minute or two to load a renewed certificate.
check_served() {
  local id served wanted
  wanted=$(openssl x509 -in "$active/$1.pem" -noout -fingerprint)
  for ((id = 0; id < BROKERS; id++)); do
    served=$(timeout 10 openssl s_client -connect "$NAME-$id.$POD_DOMAIN:$2" </dev/null 2>/dev/null |
      openssl x509 -noout -fingerprint 2>/dev/null) || true
    [ "$served" = "$wanted" ] || fail "waiting for $NAME-$id to serve the renewed certificate on port $2."
  done
}

# A node that lacked one of its files would not start again.
check_secret_is_complete() {
  local entry
  for entry in $CERTIFICATES; do
    [ -e "$active/${entry%%:*}.crt" ] || fail "no node restarts without the certificate of the Secret $(cut -d : -f 2 <<<"$entry")."
  done
}
