# shellcheck shell=bash
# Starts a Connect worker.
export CONNECT_REST_ADVERTISED_HOST_NAME=$POD_NAME.$POD_DOMAIN
rm -f /dev/shm/worker.*.properties
await_secrets /etc/moldau/{passwords,tls/client}
add_checked_properties connect-distributed.properties
write_http_users admin moldau-console
exec moldau-container worker
