#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "config.hpp"
#include "connection.hpp"

namespace moldau::connectors::mqtt {

/// Subscribes, and acknowledges each message once Kafka has its record. The server's session is the position: the
/// stored offset only lists the filters, so that a later task can unsubscribe from those that were removed.
class mqtt_source_task : public connect::source_task {
 public:
  [[nodiscard]] static connect::config_definition definition() { return source_definition(); }
  [[nodiscard]] static std::vector<connect::config_mistake> check(const connect::settings& with) {
    return check_source(with);
  }

  result<void> start(const connect::settings& with, connect::source_context& context) override;
  result<std::vector<connect::record>> poll() override;
  void delivered(const connect::record& which, std::int32_t partition, std::int64_t offset) override;
  void stop() override;

 private:
  struct unacknowledged {
    std::int64_t sequence;
    std::uint16_t id;
    int qos;
  };

  result<void> subscribe();
  result<void> read_messages(std::vector<connect::record>& into);
  result<void> handle(const packet& got, std::vector<connect::record>& into);
  void warn_of_stale_filter(std::string_view topic);
  result<void> check_subscription(const packet& response);
  [[nodiscard]] connect::record make_record(const packet& message) const;

  connect::source_context* context_ = nullptr;
  client_options options_;
  std::string topic_;
  std::vector<std::string> filters_;
  std::vector<std::string> removed_filters_;
  connect::value partition_;
  /// The offset to store once the server has confirmed the filters.
  connect::value unstored_offset_;
  bool expects_session_ = false;
  bool has_warned_of_stale_filter_ = false;

  std::unique_ptr<connection> connection_;
  outage outage_;
  std::optional<clock::time_point> subscribe_deadline_;
  std::int64_t sequence_ = 0;
  /// Of the current connection, in the order of arrival.
  std::deque<unacknowledged> unacknowledged_;
  std::set<std::uint16_t> unacknowledged_ids_;
};

}  // namespace moldau::connectors::mqtt
