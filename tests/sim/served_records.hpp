#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <string>

#include "core/rt/task.hpp"
#include "moldau/core/result.hpp"
#include "server/storage/log.hpp"

namespace moldau::scenarios {

/// The last value of each key that isn't deleted.
using key_table = std::map<std::string, std::string, std::less<>>;

/// The table that a `read_committed` consumer would build from this log, if its replica led. Call it on the log's core.
/// Errors: `corrupt_message` if the log's epochs or time indexes contradict its batches; those of a read.
[[nodiscard]] rt::task<result<key_table>> read_served_table(storage::log& log);

/// A sentence about the first key that differs; empty if none does.
[[nodiscard]] std::string describe_difference(const key_table& served, const key_table& expected);

}  // namespace moldau::scenarios
