# shellcheck shell=bash
# Reads the broker's rack from a label of its Kubernetes node. Only this init container has a token for the API.
node=$(kubernetes_get "/api/v1/nodes/$NODE_NAME")
rack=$(awk -F '"' -v label="$RACK_LABEL" '
  /^    "labels": [{]$/ { inside = 1; next }
  /^    [}]/ { inside = 0 }
  inside && $2 == label { print $4 }' <<<"$node")
[ -n "$rack" ] || fail "the node $NODE_NAME has no label $RACK_LABEL, which racks.nodeLabel names."
echo "$rack" >/etc/moldau/rack/name
