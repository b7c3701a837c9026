#pragma once

#include <cstddef>

#include "core/rt/task.hpp"
#include "server/broker/share/record_window.hpp"

namespace moldau::broker {

class shard;

struct written_dead_letters {
  /// The last offset of the range that is done with.
  offset last;
  std::size_t count = 0;
};

/// Writes one batch of dead letters (KIP-1191) for the first records of `range`, with acks=all. Call it on the
/// partition's core. Errors: a sentence that says why the group's dead-letter topic can't take them.
[[nodiscard]] rt::task<result<written_dead_letters>> write_dead_letters(shard& at, const coord::share_key& key,
                                                                        coord::delivery_settings settings,
                                                                        record_window::dead_range range);

}  // namespace moldau::broker
