# shellcheck shell=bash disable=SC2154 # api.sh comes first.
# Reads and checks the Secrets that the values name. It uses the API, because a kubelet keeps an immutable Secret for as
# long as any pod there mounts it, even after its replacement.
#
# $CERTIFICATES has words KIND:SECRET:HOST[,HOST...], and $PASSWORDS and $USERS have NAME:SECRET:KEY.
work=/dev/shm/work
# The contents of the Secret that the pods mount.
active=$work/active
secrets_path=/api/v1/namespaces/$NAMESPACE/secrets
mkdir -p "$work"

# fetch_secret NAME FOLDER: writes a file for each key. FOLDER.version gets the resource version.
fetch_secret() {
  local secret path value status=0
  secret=$(kubernetes GET "$secrets_path/$1") || status=$?
  if [ $status = "$not_found" ]; then echo "moldau: the Secret $1 doesn't exist." >&2; fi
  [ $status = 0 ] || return $status
  rm -rf "$2"
  mkdir -p "$2"
  while IFS=$'\t' read -r path value; do
    case $path in
      data.*) base64 --decode <<<"$value" >"$2/${path#data.}" ;;
      metadata.resourceVersion) echo "$value" >"$2.version" ;;
    esac
  done <<<"$secret"
}

# require_keys SECRET KEY...: of the Secret in $work/source.
require_keys() {
  local key
  for key in "${@:2}"; do [ -e "$work/source/$key" ] || refuse "the Secret $1 has no key $key."; done
}

# fetch_password NAME:SECRET:KEY FOLDER: writes the file NAME.
fetch_password() {
  local name secret key
  IFS=: read -r name secret key <<<"$1"
  fetch_secret "$secret" "$work/source"
  require_keys "$secret" "$key"
  install -D "$work/source/$key" "$2/$name"
  read_password "$2/$name" >/dev/null
}

# verify KEY_STORE AUTHORITIES [OPTION...]: prints the reason of a failure.
verify() {
  local report
  report=$(openssl verify -partial_chain -auth_level 2 -no-CApath -no-CAstore -CAfile "$2" -untrusted "$1" "${@:3}" "$1" 2>&1) && return
  sed -n 's/^error [0-9]* at .*lookup: //p; /^Error loading/s/.*/ca.crt has no certificate/p' <<<"$report" | head -n 1
  return 1
}

is_trusted() { verify "$@" >/dev/null; }

# covers_host KEY_STORE HOST
covers_host() {
  local option=-checkhost
  if [[ $2 =~ ^[0-9.]+$ ]]; then option=-checkip; fi
  [[ $(openssl x509 -in "$1" -noout $option "$2") == *"does match"* ]]
}

# check_loading SECRET: starts an empty controller on loopback with the key store.
check_loading() {
  local folder node
  folder=$(mktemp --directory)
  printf '%s\n' process.roles=controller node.id=0 controller.quorum.voters=0@localhost:9093 moldau.cores=1 \
    listeners=CONTROLLER://localhost:9093 controller.listener.names=CONTROLLER moldau.admin.port=-1 \
    listener.security.protocol.map=CONTROLLER:SSL "log.dirs=$folder/data" ssl.{key,trust}store.type=PEM \
    "ssl.keystore.location=$work/new.pem" "ssl.truststore.location=$([ -s "$work/new.crt" ] && echo "$work/new.crt")" \
    >"$folder/server.properties"
  moldau start "$folder/server.properties" &>"$folder/log" &
  node=$!
  until grep -qs '^moldau: ready' "$folder/log" || ! kill -0 $node 2>/dev/null; do sleep 0.2; done
  if ! kill -KILL $node 2>/dev/null; then
    refuse "a node can't start with the Secret $1: $(tail -n 1 "$folder/log" | sed 's/.*listener CONTROLLER: //'; rm -r "$folder")"
  fi
  wait $node 2>/dev/null || true
  rm -r "$folder"
}

# check_certificate KIND SECRET HOSTS
check_certificate() {
  local public_key reason purpose host
  if ! public_key=$(openssl pkey -in "$work/new.pem" -passin pass: -pubout 2>/dev/null) ||
    [ "$public_key" != "$(openssl x509 -in "$work/new.pem" -noout -pubkey 2>/dev/null)" ]; then
    refuse "the Secret $2 needs a certificate and its unencrypted key, both in PEM."
  fi
  openssl x509 -in "$work/new.pem" -noout -checkend 0 >/dev/null || refuse "the certificate of the Secret $2 has expired."
  check_loading "$2"
  if [ "$1" = node ]; then
    for purpose in sslserver sslclient; do
      reason=$(verify "$work/new.pem" "$work/new.crt" -purpose $purpose) ||
        refuse "nodes would refuse the certificate of the Secret $2, given its ca.crt: $reason."
    done
    [ "$(openssl x509 -in "$work/new.pem" -noout -subject -nameopt RFC2253)" = subject=CN=moldau-node ] ||
      refuse "the subject of the certificate of the Secret $2 must be CN=moldau-node, and nothing more."
    covers_host "$work/new.pem" "any.$POD_DOMAIN" || refuse "the certificate of the Secret $2 needs the name *.$POD_DOMAIN."
  elif [ "$1" = client ]; then
    reason=$(verify "$work/new.pem" "$work/new.crt" -purpose sslserver) ||
      refuse "clients would refuse the certificate of the Secret $2, given its ca.crt: $reason."
  fi
  for host in ${3//,/ }; do
    covers_host "$work/new.pem" "$host" || refuse "the certificate of the Secret $2 isn't valid for $host."
  done
}

# check_replaced_keys SECRET: a rollback may name a former Secret. The holder of a node key is a super user.
check_replaced_keys() {
  local replaced
  for replaced in "$active"/replaced.*; do
    if is_trusted "$replaced" "$work/new.crt" && ! is_trusted "$replaced" "$active/node.crt"; then
      refuse "the Secret $1 would let a replaced node key in again. Give it a new authority, or delete it if it is generated."
    fi
  done
}

# fetch_certificate KIND SECRET [HOSTS]: writes the key store $work/new.pem and the authorities $work/new.crt.
fetch_certificate() {
  local source=$work/source checked
  fetch_secret "$2" "$source"
  if [ "$1" = external ]; then : >"$source/ca.crt"; fi
  require_keys "$2" ca.crt
  cp "$source/ca.crt" "$work/new.crt"
  if [ "$1" = oauth ]; then
    openssl x509 -in "$work/new.crt" -noout 2>/dev/null || refuse "ca.crt of the Secret $2 has no certificate."
    return
  elif [[ $1 == node && -e $source/node.pem ]]; then
    cp "$source/node.pem" "$work/new.pem"
  else
    require_keys "$2" tls.key tls.crt
    { cat "$source/tls.key" && echo && cat "$source/tls.crt"; } >"$work/new.pem"
  fi
  if [ "$1" = node ]; then check_replaced_keys "$2"; fi
  checked=$work/checked-$1-$(cat "$work"/new.{pem,crt} | sha256sum | cut -c -64)
  [ ! -e "$checked" ] || return 0
  check_certificate "$1" "$2" "${3:-}"
  touch "$checked"
}

# is_active KIND: whether the pods' Secret has the fetched certificate.
is_active() { cmp -s "$work/new.pem" "$active/$1.pem" && cmp -s "$work/new.crt" "$active/$1.crt"; }
