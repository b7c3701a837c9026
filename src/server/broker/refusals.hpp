#pragma once

#include <cstddef>
#include <cstdint>
#include <mutex>
#include <string>
#include <string_view>
#include <unordered_set>

#include "core/base/log.hpp"
#include "server/broker/request.hpp"

namespace moldau::broker {

/// Says in the log why clients were disconnected. A refused client mostly sees an end of the stream and tries again for
/// ever, so each reason is told once. Any core may call it.
class refusals {
 public:
  /// So many reasons are told: a client that makes up names must not fill the log.
  static constexpr std::size_t reasons_max = 200;

  explicit refusals(const base::logger& log) : log_(log) {}

  void tell(std::string reason);
  /// For a refusal that keeps the connection, but whose response has no message.
  void warn_once(std::string line);

 private:
  base::logger log_;
  std::mutex guard_;
  std::unordered_set<std::string> told_;
};

/// `client "telegraf" at /10.0.0.7`, with the unprintable characters of its name escaped.
[[nodiscard]] std::string name_of_client(const request& what);

/// Why the first bytes of a connection can't be the length of a request: another protocol's greeting, or a length that
/// is out of range. `claimed` is what they say as a length.
[[nodiscard]] std::string explain_frame_length(const peer_info& peer, std::int32_t claimed, std::size_t max_bytes);

}  // namespace moldau::broker
