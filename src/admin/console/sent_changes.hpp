#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>

#include "core/http/message.hpp"

namespace moldau::console {

/// Remembers the responses to changes, so that a page whose response was lost can send its request again without
/// making the change twice. A request has an `Idempotency-Key`. A repeated one has the same key, and the milliseconds
/// since the first attempt in `Idempotency-Age`. Belongs to one core.
class sent_changes {
 public:
  /// All times are those of a monotonic clock.
  explicit sent_changes(std::int64_t now_ms) : complete_since_ms_(now_ms) {}

  /// The response to a repeated request. Without one, the caller makes the change and calls `finish`.
  [[nodiscard]] std::optional<http::response> begin(const http::request& request, std::int64_t now_ms);
  /// A change that has failed may be tried again.
  void finish(const http::request& request, const http::response& response, std::int64_t now_ms);

 private:
  /// A change that is under way has no response yet.
  std::map<std::string, std::optional<http::response>> responses_;
  /// The keys of the finished changes with their times, the oldest first.
  std::deque<std::pair<std::string, std::int64_t>> finished_;
  /// Earlier changes were those of another process, or have been forgotten.
  std::int64_t complete_since_ms_;
};

}  // namespace moldau::console
