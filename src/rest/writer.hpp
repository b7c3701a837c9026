#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>

#include "config/broker_config.hpp"
#include "rest/records.hpp"
#include "rt/spawn.hpp"
#include "rt/world.hpp"

namespace moldau::broker {
class control_plane;
}

namespace moldau::rest {

/// The client id of HTTP producers, for quotas and in logs.
inline constexpr std::string_view client_id = "moldau-rest";

/// Writes records with acks=all, through one idempotent producer that logs in to the inter-broker listener as this
/// node. It checks no rights. Lives on core 0, and must be stopped before it is destroyed.
class writer {
 public:
  writer(broker::control_plane& of, std::size_t request_bytes_max, std::int64_t timeout_ms);

  /// Returns when each record has its `delivered` or its `failure`.
  [[nodiscard]] rt::task<void> write(const std::string& topic, std::span<record> records);
  /// Records that aren't acknowledged within a few seconds fail.
  rt::task<void> stop();

 private:
  /// Makes the producer, and a new one when the node's credentials have changed.
  rt::task<result<void>> update_producer();
  [[nodiscard]] result<client::producer> make_producer(const config::settings& credentials) const;
  rt::task<void> retire(client::producer old);

  broker::control_plane& node_;
  const std::size_t request_bytes_max_;
  const std::int64_t timeout_ms_;
  std::optional<client::producer> producer_;
  config::settings credentials_;
  rt::time_point next_check_ = {};
  rt::gate retiring_;
  bool is_stopped_ = false;
};

}  // namespace moldau::rest
