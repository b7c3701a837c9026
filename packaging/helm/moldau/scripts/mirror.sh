# shellcheck shell=bash
# Starts the mirror.
await_secrets /etc/moldau/node
add_checked_properties mirror.properties
exec moldau mirror --config /etc/moldau/config/mirror.properties
