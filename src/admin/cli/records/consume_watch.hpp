#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "moldau/client/consumer.hpp"

/// Reports the skips and waits of `moldau consume`, about which the client says nothing.
namespace moldau::cli {

/// Reports records that were deleted before they were read, and a position beyond a partition's end.
class skip_watch {
 public:
  /// Reading continues there; nothing if that is unknown.
  void expect(const topic_partition& partition, std::optional<offset> next);
  void check(client::consumer& consumer, const client::polled& polled);

 private:
  std::map<topic_partition, offset> expected_;
};

/// Starts the partitions that a group assigns, and reports a member that gets none.
///
/// `auto.offset.reset` applies both to a partition without a committed offset and to one whose committed offset was
/// deleted. With `latest`, the second would skip records that still exist. So the consumer has `earliest`, and this
/// class moves partitions of the first kind to their end, if `-o end` asks for that.
class member_watch {
 public:
  enum class start : std::uint8_t { by_consumer, end };

  member_watch(std::string group, start from, bool commits, std::int64_t timeout_ms);

  /// The topics' partitions when the command began. Later ones are read from their beginning.
  void set_first_partitions(const std::vector<topic_partition>& all) { first_partitions_ = {all.begin(), all.end()}; }
  /// Keeps each new partition paused until `start_partitions`.
  [[nodiscard]] client::rebalance_listener listener(client::consumer& consumer);
  /// Call it after each poll.
  [[nodiscard]] result<void> start_partitions(client::consumer& consumer, skip_watch& skips);
  /// Call it after each empty poll. Errors: with `may_give_up`, the member has had no partition for the timeout.
  [[nodiscard]] result<void> check_assignment(client::consumer& consumer, bool may_give_up);

 private:
  /// The listener runs on the client's thread.
  struct new_partitions {
    std::mutex mutex;
    std::set<topic_partition> all;
  };

  /// All of `partitions` are of `topic`, and have no committed offset.
  [[nodiscard]] result<void> start_uncommitted(client::consumer& consumer, const std::string& topic,
                                               std::vector<topic_partition> partitions);

  std::string group_;
  start from_;
  bool commits_;
  std::set<topic_partition> first_partitions_;
  std::int64_t timeout_ms_;
  std::shared_ptr<new_partitions> assigned_ = std::make_shared<new_partitions>();
  std::set<topic_partition> paused_;
  bool is_member_ = false;
  std::int64_t waiting_since_ns_;
  bool has_reported_wait_ = false;
};

}  // namespace moldau::cli
