#pragma once

#include <cstdint>
#include <functional>
#include <string>

namespace moldau::base {

struct client_traffic {
  /// As in `client::statistics`.
  std::string kind;
  std::string client_id;
  std::int64_t connections = 0;
  std::int64_t sent_bytes = 0;
  std::int64_t received_bytes = 0;
};

/// A client's `on_statistics` that gets the number of open connections too. The public `statistics` can't have that
/// number, because released programs depend on its layout.
struct traffic_observer {
  std::function<void(const client_traffic&)> observe;

  /// The client calls `observe` instead.
  void operator()(const auto&) const {}
};

}  // namespace moldau::base
