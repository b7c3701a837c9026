#include "server/coord/share/share_state.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <queue>
#include <tuple>

namespace moldau::coord {

std::vector<state_range> merge_ranges(std::vector<state_range> ranges, offset start) {
  offset next = std::max(start, offset(0));
  std::erase_if(ranges, [&](const state_range& one) {
    return one.last < std::max(one.first, next) || one.last == offset(INT64_MAX) ||
           (one.state == record_state::available && one.delivery_count <= 0);
  });
  std::ranges::sort(ranges, {}, &state_range::first);
  const auto loses = [](const state_range& a, const state_range& b) {
    return std::tie(a.delivery_count, a.state) < std::tie(b.delivery_count, b.state);
  };
  std::priority_queue<state_range, std::vector<state_range>, decltype(loses)> begun;
  std::vector<state_range> out;
  for (auto coming = ranges.begin(); coming != ranges.end() || !begun.empty();) {
    if (begun.empty()) next = std::max(next, coming->first);
    for (; coming != ranges.end() && coming->first <= next; ++coming) begun.push(*coming);
    state_range winner = begun.top();
    if (winner.last < next) {
      begun.pop();
      continue;
    }
    winner.first = next;
    if (coming != ranges.end()) winner.last = std::min(winner.last, coming->first - 1);
    if (!out.empty() && out.back().last + 1 == next && !loses(out.back(), winner) && !loses(winner, out.back())) {
      out.back().last = winner.last;
    } else {
      out.push_back(winner);
    }
    next = winner.last + 1;
  }
  return out;
}

std::string share_key::coordinator_key() const {
  return fmt::format("{}:{}:{}", group, id.topic.to_string(), id.partition.value());
}

}  // namespace moldau::coord
