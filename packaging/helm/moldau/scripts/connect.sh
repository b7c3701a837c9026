# shellcheck shell=bash
# Starts a Connect worker.
export CONNECT_REST_ADVERTISED_HOST_NAME=$POD_NAME.$POD_DOMAIN
rm -f /dev/shm/worker.*.properties
write_http_users admin moldau-console
watch_certificates
exec moldau-container worker
