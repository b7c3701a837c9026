#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "moldau/client/admin.hpp"
#include "moldau/core/result.hpp"
#include "server/balance/plan.hpp"

namespace moldau::operations {

/// Sets and removes the replication throttles of moves. Every call may be repeated after a failure.
///
/// It keeps no state outside the cluster: lists of single replicas count as left by an earlier run. A list that is `*`
/// is the operator's, and so are all rates while there is one.
class move_throttles {
 public:
  explicit move_throttles(client::admin& admin) : admin_(admin) {}

  /// Finds the lists that are set. Call it first.
  [[nodiscard]] result<void> load();
  [[nodiscard]] bool has_lists() const { return !lists_.empty(); }
  /// A topic whose list is `*`; empty if there is none.
  [[nodiscard]] std::string permanent_topic() const { return permanent_.empty() ? "" : permanent_.begin()->first; }

  /// Throttles the replicas of these moves, and no others.
  [[nodiscard]] result<void> set_lists(std::span<const balance::move> moves);
  /// Sets the rates of the running brokers; 0 removes them. Returns the brokers that couldn't be reached.
  [[nodiscard]] result<std::vector<broker_id>> set_rates(std::int64_t bytes_per_second);

 private:
  using topic_property = std::pair<std::string, std::string_view>;

  client::admin& admin_;
  std::set<topic_property> lists_;
  std::set<topic_property> permanent_;
  /// The rates that this object has set.
  std::map<broker_id, std::int64_t> rates_;
};

}  // namespace moldau::operations
