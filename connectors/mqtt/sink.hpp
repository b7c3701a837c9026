#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <tuple>
#include <vector>

#include "config.hpp"
#include "connection.hpp"
#include "moldau/connect/sink_declaration.hpp"

namespace moldau::connectors::mqtt {

class mqtt_sink : public connect::connector {
 public:
  [[nodiscard]] static connect::config_definition definition() { return sink_definition(); }
  [[nodiscard]] static connect::sink_declaration declare(const connect::settings& given);
  [[nodiscard]] static std::vector<connect::config_mistake> check(const connect::settings& with) {
    return check_client(with);
  }

  /// Numbers the tasks, since each needs its own client id.
  result<std::vector<connect::properties>> task_configs(std::int32_t most) override;
};

/// Publishes each record's value. `put` returns once the server has confirmed all of them.
class mqtt_sink_task : public connect::sink_task {
 public:
  result<void> start(const connect::settings& with, connect::sink_context& context) override;
  result<void> put(std::span<const connect::record> records) override;
  void close(std::span<const connect::topic_offset> partitions) override;
  void stop() override;

 private:
  using position = std::tuple<std::string, std::int32_t, std::int64_t>;

  result<void> ensure_connection();
  void drop_connection();
  result<void> publish_all(std::span<const connect::record> records, bool is_retry);
  result<void> publish(const connect::record& one);
  result<void> publish_alone(const connect::record& one);
  result<void> await_all_confirmations();
  result<void> await_confirmation();
  result<void> refuse(const connect::record& one, const std::string& why);

  connect::sink_context* context_ = nullptr;
  client_options options_;
  bool is_retained_ = true;
  std::unique_ptr<connection> connection_;
  outage outage_;
  /// By packet id. Empty between calls of `put`.
  std::map<std::uint16_t, const connect::record*> unconfirmed_;
  /// Records that a retry of the same `put` skips.
  std::set<position> settled_;
};

}  // namespace moldau::connectors::mqtt
