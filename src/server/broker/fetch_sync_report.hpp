#pragma once

#include "core/rt/task.hpp"
#include "moldau/core/bytes.hpp"
#include "moldau/core/ids.hpp"
#include "server/broker/request.hpp"

namespace moldau::broker {

class shard;

/// Whether the connection limits that apply to this follower are ample. Reports need a further connection from each of
/// its cores, which must not take the place of one for fetches.
[[nodiscard]] bool has_room_for_reporters(shard& at, const peer_info& follower);

/// Handles a Fetch request that carries a `sync_report` in `field`. Entries that are outdated are ignored: the
/// follower's next fetch gets the error. A report that is malformed or not authorized closes the connection.
[[nodiscard]] rt::task<answer> handle_sync_report(shard& at, request& what, broker_id follower, bytes_view field);

}  // namespace moldau::broker
