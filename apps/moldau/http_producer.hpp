#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>

#include "core/config/broker_config.hpp"
#include "core/rt/spawn.hpp"
#include "core/rt/world.hpp"
#include "moldau/client/producer.hpp"
#include "server/http_produce/writer.hpp"

namespace moldau::broker {
class control_plane;
}

namespace moldau::app {

/// Writes the HTTP listener's records through one idempotent producer, which logs in to the inter-broker listener as
/// this node.
class http_producer final : public http_produce::writer {
 public:
  http_producer(broker::control_plane& of, std::size_t request_bytes_max, std::int64_t timeout_ms);

  [[nodiscard]] rt::task<void> write(const std::string& topic, std::span<http_produce::record> records) override;
  rt::task<void> stop() override;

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
  /// Of the requests that are being written.
  std::size_t reserved_bytes_ = 0;
  rt::gate retiring_;
  bool is_stopped_ = false;
};

}  // namespace moldau::app
