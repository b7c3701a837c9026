#pragma once

#include <string>

#include "bench/raw/load.hpp"

namespace moldau::bench {

/// The floor: `of.brokers` nodes that do only the work that a durable, replicated write needs. Each has one thread and
/// one file in `directory`. Ordinary Kafka clients can produce to them, and one consumer can read along.
///
/// `of.bytes` of memory are touched beforehand, for batches that the consumer hasn't fetched yet. Prints the first
/// node's port. At the end of standard input, prints the bytes that each node has synced, and exits.
[[noreturn]] void relay(const load& of, const std::string& directory);

}  // namespace moldau::bench
