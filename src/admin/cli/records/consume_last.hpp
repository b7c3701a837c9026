#pragma once

#include <cstdint>
#include <map>

#include "moldau/client/consumer.hpp"

namespace moldau::cli {

/// Finds where each partition's last `count` records before `ends` begin. Transaction markers, aborted records and
/// compacted ones take offsets too, so it reads backwards with a consumer of its own until it has counted enough.
[[nodiscard]] result<std::map<topic_partition, offset>> find_last_records(
    client::consumer_options options, const std::map<topic_partition, offset>& begins,
    const std::map<topic_partition, offset>& ends, std::int64_t count);

}  // namespace moldau::cli
