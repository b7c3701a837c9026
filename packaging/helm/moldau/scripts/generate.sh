# shellcheck shell=bash disable=SC2154 # secrets.sh comes first.
# Creates the Secrets that the values leave to the chart. They are no part of a Helm revision, so a rollback doesn't bring
# back a replaced key, and they outlive `helm uninstall`, as the volumes do.
generated=$work/generated

# issue_certificate SUBJECT NAME...: each has an authority of its own, whose key is discarded.
issue_certificate() {
  local names new_key=(req -x509 -newkey rsa:2048 -nodes -days 3650)
  names=$(printf 'DNS:%s,' "${@:2}")
  openssl "${new_key[@]}" -subj "/CN=$1 $(openssl rand -hex 4)" -addext keyUsage=critical,keyCertSign \
    -keyout ca.key -out ca.crt
  openssl "${new_key[@]}" -subj "/CN=$1" -CA ca.crt -CAkey ca.key -addext basicConstraints=critical,CA:FALSE \
    -addext keyUsage=critical,digitalSignature,keyEncipherment -addext extendedKeyUsage=serverAuth,clientAuth \
    -addext "subjectAltName=${names%,}" -keyout tls.key -out tls.crt
  rm ca.key
} 2> >(grep -v '^[-.+*]*$' >&2)

generate_passwords() {
  local name
  for name in admin moldau-connect moldau-console; do openssl rand -hex 16 | tr -d '\n' >"$name"; done
}

generate_node_tls() {
  issue_certificate moldau-node "*.$POD_DOMAIN"
  cat tls.key tls.crt >node.pem
  rm tls.key tls.crt
}

generate_tls() {
  local service names=("*.$POD_DOMAIN" localhost)
  for service in "$NAME"{,-connect,-console,-serve}; do
    names+=("$service"{,".$NAMESPACE",".$NAMESPACE.svc",".${POD_DOMAIN#*.}"})
  done
  issue_certificate "$NAME" "${names[@]}"
}

# generate_secret NAME: unless it exists.
generate_secret() {
  local file data=''
  kubernetes GET "$secrets_path/$1" >/dev/null && return || [ $? = "$not_found" ]
  rm -rf "$generated"
  mkdir "$generated"
  cd "$generated" || return
  "generate_$(tr - _ <<<"${1#"$NAME"-}")"
  for file in "$generated"/*; do data+="${data:+, }\"${file##*/}\": \"$(base64 --wrap=0 "$file")\""; done
  # Unlike POST, this request can be allowed for single names. Argo CD would prune an object with the release's labels.
  kubernetes APPLY "$secrets_path/$1?fieldManager=moldau" "{\"apiVersion\": \"v1\", \"kind\": \"Secret\", \"immutable\": true,
    \"metadata\": {\"name\": \"$1\", \"labels\": {\"moldau/cluster\": \"$NAME\"}}, \"data\": {$data}}" >/dev/null
  echo "moldau: generated the Secret $1."
}
