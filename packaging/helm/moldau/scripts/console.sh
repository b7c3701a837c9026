# shellcheck shell=bash
# Starts the console with the options given.
MOLDAU_CONNECT_USER=moldau-console:$(read_password /etc/moldau/passwords/moldau-console)
export MOLDAU_CONNECT_USER
write_http_users admin
watch_certificates
exec moldau console --listen :8080 --users /dev/shm/users.properties "$@"
