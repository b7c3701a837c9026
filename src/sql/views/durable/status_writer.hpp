#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "moldau/client/producer.hpp"
#include "sql/query/view_status.hpp"

namespace moldau::views {

/// Writes the record from which a view's readers learn whether it is up to date: see `sql::view_status`. It stays
/// outside of the view's transactions, because one of them may be the cause of a failure.
class status_writer {
 public:
  /// `producer` has no transactional id.
  status_writer(client::producer producer, std::string state_topic, const sql::view_status& last);
  status_writer(const status_writer&) = delete;
  status_writer& operator=(const status_writer&) = delete;
  /// Drops unsent heartbeats, so that unreachable brokers don't delay the view's restart.
  ~status_writer();

  /// Waits until the record is written. An empty `problem` clears an earlier one.
  [[nodiscard]] result<void> publish(std::string_view problem, std::int64_t current_ms = 0);
  /// Sends a heartbeat if the time has advanced by a few seconds, or at all since the start. It doesn't wait.
  void refresh(std::int64_t current_ms, std::string_view problem);
  /// Sends the cut of the last commit, which all later records repeat. It doesn't wait.
  void announce(std::string cut, std::string_view problem);

 private:
  [[nodiscard]] async<client::delivery> send(std::string_view problem, std::int64_t current_ms);

  client::producer producer_;
  std::string state_topic_;
  std::int64_t current_ms_;
  std::string cut_;
  bool has_refreshed_ = false;
};

}  // namespace moldau::views
