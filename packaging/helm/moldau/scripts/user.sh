# shellcheck shell=bash
# Creates the user of Connect or the console. It can't be left to a hook: `helm --wait` awaits these pods before hooks.
set_user "/etc/moldau/passwords/$1"
