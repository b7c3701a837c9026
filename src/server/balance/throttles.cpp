#include "server/balance/throttles.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <set>

namespace moldau::balance {

std::map<std::string, std::map<std::string_view, std::string>> throttle_lists(std::span<const move> moves) {
  std::map<std::string, std::map<std::string_view, std::string>> out;
  for (const move& one : moves) {
    const std::vector<broker_id> added = one.added();
    if (added.empty()) continue;
    const auto append = [&](std::string_view property, const std::vector<broker_id>& brokers) {
      std::string& list = out[one.name.topic][property];
      for (const broker_id id : brokers) {
        list += fmt::format("{}{}:{}", list.empty() ? "" : ",", one.name.partition.value(), id.value());
      }
    };
    // Any old replica may come to lead during the move.
    append(leader_throttled_replicas, one.from);
    append(follower_throttled_replicas, added);
  }
  return out;
}

std::string join_throttle_lists(std::string_view first, std::string_view second) {
  std::set<std::string_view> pairs;
  for (std::string_view rest : {first, second}) {
    while (!rest.empty()) {
      const std::string_view pair = rest.substr(0, rest.find(','));
      pairs.insert(pair);
      rest.remove_prefix(std::min(pair.size() + 1, rest.size()));
    }
  }
  return fmt::format("{}", fmt::join(pairs, ","));
}

}  // namespace moldau::balance
