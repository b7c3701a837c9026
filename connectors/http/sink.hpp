#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "moldau/connect/sink_declaration.hpp"
#include "sink_config.hpp"

namespace moldau::connectors::http {

class http_sink final : public connect::identical_tasks {
 public:
  [[nodiscard]] static connect::config_definition definition() { return sink_definition(); }
  [[nodiscard]] static connect::sink_declaration declare(const connect::settings& given);
  [[nodiscard]] static std::vector<connect::config_mistake> check(const connect::settings& with) {
    return check_sink(with);
  }
};

/// Sends records in their order, one request at a time. Neighbours with the same URL and headers share a request.
///
/// The worker does the waiting between retries, so that the task stays in its group and its status shows the error.
class http_sink_task final : public connect::sink_task {
 public:
  result<void> start(const connect::settings& with, connect::sink_context& context) override;
  result<void> put(std::span<const connect::record> records) override;
  void close(std::span<const connect::topic_offset> partitions) override;

 private:
  struct message {
    const connect::record* from = nullptr;
    std::string url = {};
    http_headers headers = {};
    std::string body = {};

    [[nodiscard]] bool is_delete() const { return from->value.is_null(); }
  };

  result<void> send_all(std::span<const connect::record> records);
  [[nodiscard]] result<message> message_for(const connect::record& one) const;
  /// Halves a batch that the server refuses until it has found the records at fault.
  result<void> send(std::span<const message> batch);
  result<void> report(const connect::record& one, const std::string& reason);
  [[nodiscard]] bool is_done(const connect::record& one) const;
  void mark_done(const connect::record& one);

  sink_options options_;
  connect::sink_context* context_ = nullptr;
  std::optional<endpoint> api_;
  /// The last offset of each partition that is done, among records that the worker will hand over again.
  std::map<std::pair<std::string, std::int32_t>, std::int64_t> done_;
};

}  // namespace moldau::connectors::http
