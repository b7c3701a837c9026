# shellcheck shell=bash
# Starts `moldau serve` with the options in a file, one on each line.
await_secrets /etc/moldau/{passwords,tls/client}
mapfile -t options </etc/moldau/config/options
exec moldau serve --http :8084 --postgres :5433 --login --data /tmp "${options[@]}"
