#pragma once

#include <cstdint>
#include <string_view>

#include "streams/runtime/commit/task_commit.hpp"

/// Reads the commits of release 0.8 and earlier. Each of their entries has one number under the hash of a phrase, such
/// as "totals format". So only the entries of known stores and steps can be found.
namespace moldau::streams {

/// `entries` are the bytes behind the number of Kafka's processor entries.
void read_former_commit(bytes_view entries, bool are_kafkas, const topology_parts& parts, std::string_view topic,
                        task_commit& into);

/// For `program_facts::former_keys`.
[[nodiscard]] std::uint32_t former_format_key(std::string_view store);

}  // namespace moldau::streams
