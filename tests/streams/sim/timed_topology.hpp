#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <utility>

#include "moldau/streams/builder.hpp"
#include "tests/streams/sim/timed_program.hpp"

namespace moldau::streams::timed_topologies {

[[nodiscard]] inline std::string input_topic(std::size_t step) {
  return "in" + std::to_string(step);
}

/// The steps and keys that have had a result, whether it is committed or not.
using result_keys = std::set<std::pair<std::size_t, std::string>>;

/// The topic "out" gets each step's index and value, and 0 for a deleted row. The steps that give rows take the records
/// before `rows_end_ms`. It and `seen` must outlive the application.
[[nodiscard]] builder build(const timed_model::program& from, const std::int64_t& rows_end_ms, result_keys& seen);

}  // namespace moldau::streams::timed_topologies
