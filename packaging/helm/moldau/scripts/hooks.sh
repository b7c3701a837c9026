# shellcheck shell=bash
# Functions of both hooks. They decide at run time, because `helm rollback` replays the hooks of an old revision.

# The hooks cordon a broker by this path. `moldau cluster drain` writes *, so an operator's cordon can be told apart.
chart_cordon=/var/lib/kafka/data/log

# Prints the number of replicas that the StatefulSet has now.
current_brokers() {
  local count
  count=$(kubernetes_get "$SCALE_PATH" | awk '/^  "spec"/ { inside = 1 } /^  "status"/ { inside = 0 }
    inside && $1 == "\"replicas\":" { count = $2 + 0 } END { print count + 0 }') || return
  echo "$count"
}

# surplus_brokers [STATE]: prints the ids of the registered brokers that this revision has no pod for.
surplus_brokers() {
  moldau cluster describe |
    awk -v count="$BROKERS" -v state="${1:-.}" '$1 ~ /^[0-9]+$/ && $1 >= count && $5 ~ state { print $1 }'
}

# cordon_of ID: prints the broker's cordoned.log.dirs. Fails while the broker is down.
cordon_of() {
  moldau config describe broker "$1" | awk '$1 == "cordoned.log.dirs" { print $2 }'
}
