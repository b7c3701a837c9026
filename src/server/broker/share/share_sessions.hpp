#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "moldau/core/topic_partition.hpp"
#include "server/broker/share/record_window.hpp"

namespace moldau::broker {

struct share_session_key {
  std::string group;
  std::string member;

  friend auto operator<=>(const share_session_key&, const share_session_key&) = default;
};

/// A broker's share sessions: one for each group and member. They live on core 0, since a member's requests may come
/// over connections on several cores.
class share_sessions {
 public:
  static constexpr std::int32_t open_epoch = 0;
  static constexpr std::int32_t close_epoch = -1;

  struct step {
    std::int32_t epoch = open_epoch;
    std::span<const topic_id_partition> added = {};
    std::span<const topic_id_partition> forgotten = {};
    std::size_t sessions_max = 0;
    std::size_t partitions_max = 0;
  };
  /// A session as one request sees it.
  struct view {
    /// Differs for each opening. A session that replaces another one keeps that one's `holder`.
    std::uint64_t id = 0;
    lock_holder holder = 0;
    std::shared_ptr<const std::vector<topic_id_partition>> partitions;
    /// Set once the session is closed or replaced; any core may read it.
    std::shared_ptr<std::atomic<bool>> has_ended;
    /// Modulo their number, the partition that the next fetch reads first. Fetches on any core move it.
    std::shared_ptr<std::atomic<std::size_t>> turn;
  };
  /// The locks that a closed session leaves.
  struct leftovers {
    lock_holder holder = 0;
    std::set<topic_id_partition> partitions;
  };

  /// Opens or advances a session. `close_epoch` only finds it: call `close` after its acknowledgements.
  /// Errors: `share_session_not_found`, `invalid_share_session_epoch`, `share_session_limit_reached`,
  /// `invalid_request`.
  [[nodiscard]] result<view> advance(const share_session_key& key, const step& next);
  /// Does nothing if the session with this id has been closed or replaced. Without an id, it closes whichever is open.
  [[nodiscard]] std::optional<leftovers> close(const share_session_key& key, std::optional<std::uint64_t> id);
  [[nodiscard]] std::size_t size() const { return sessions_.size(); }

 private:
  struct session {
    view current;
    std::int32_t epoch = 1;
    /// Includes forgotten partitions, in which the member may still hold locks.
    std::set<topic_id_partition> used = {};
  };

  std::map<share_session_key, session> sessions_;
  std::uint64_t last_id_ = 0;
};

}  // namespace moldau::broker
