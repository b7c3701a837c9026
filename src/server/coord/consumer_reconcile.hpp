#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "server/coord/consumer_edit.hpp"
#include "server/coord/consumer_settings.hpp"
#include "server/coord/consumer_topics.hpp"

namespace moldau::coord {

/// The partitions that a member says it has. Without the list, it may have all that it was given.
using owned_partitions = std::optional<std::vector<topic_id_partition>>;

/// The steps by which a consumer group follows its members and topics (KIP-848), within one edit. The group epoch
/// rises with each change, the target assignment catches up with it, and each member catches up with its target.
class consumer_reconciler {
 public:
  consumer_reconciler(consumer_edit& edit, topic_catalog& topics, const consumer_settings& settings,
                      std::int64_t wall_ms)
      : edit_(edit), group_(edit.group()), topics_(topics), settings_(settings), wall_ms_(wall_ms) {}

  /// Gives a static member's place, with its partitions, to a new member id.
  void replace_member(const consumer_member& old, std::string_view new_id);
  /// Adds or changes a member, and matches its regular expression if that is due.
  /// Errors: `invalid_regular_expression`.
  result<void> subscribe(std::string_view member, const consumer_subscription& next, const topic_rights& rights);
  void remove_member(std::string_view member);
  void request_new_epoch() { needs_epoch_ = true; }

  /// Raises the group epoch if members or subscribed topics have changed.
  void update_epoch();
  /// Computes the target assignment if it is behind the group epoch and the assignment interval has passed.
  void update_target();
  /// Moves the member one step: it gives up partitions first, and gets only those that no other member owns.
  void reconcile(std::string_view member, const owned_partitions& owned);

 private:
  result<void> match_regex(const std::string& expression, const topic_rights& rights);
  [[nodiscard]] bool is_subscribed(const consumer_member& member, const topic_id& topic) const;
  [[nodiscard]] consumer_assignment next_assignment(const consumer_member& member, const owned_partitions& owned) const;
  [[nodiscard]] consumer_assignment without_unsubscribed(const consumer_member& member,
                                                         const owned_partitions& owned) const;

  consumer_edit& edit_;
  consumer_group& group_;
  topic_catalog& topics_;
  const consumer_settings& settings_;
  std::int64_t wall_ms_;
  bool needs_epoch_ = false;
  bool has_subscription_changed_ = false;
};

/// The assignor that most members ask for if the broker offers it, otherwise the broker's first.
[[nodiscard]] std::string_view assignor_of(const consumer_group& group, const consumer_settings& settings);

}  // namespace moldau::coord
