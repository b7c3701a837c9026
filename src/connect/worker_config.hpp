#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/base/log.hpp"
#include "moldau/client/admin.hpp"
#include "moldau/client/consumer.hpp"
#include "moldau/client/io_thread.hpp"
#include "moldau/client/options.hpp"
#include "moldau/client/producer.hpp"
#include "moldau/connect/config.hpp"
#include "moldau/core/result.hpp"

namespace moldau::connect {

struct task_id;

/// A worker's properties, by the names that Kafka Connect's files have.
class worker_config {
 public:
  /// `given` may hold more than is known here: what begins with `producer.`, `consumer.` or `admin.`, and the client's
  /// own properties. Errors: `errc::invalid_argument`, with every mistake on a line.
  [[nodiscard]] static result<worker_config> make(properties given, bool is_distributed);
  [[nodiscard]] static config_definition definition(bool is_distributed);

  [[nodiscard]] bool is_distributed() const { return is_distributed_; }
  /// `exactly.once.source.support` is `preparing` or `enabled`: the leader writes the config topic in transactions.
  [[nodiscard]] bool has_transactional_leader() const;
  /// It is `enabled`: source tasks write in transactions.
  [[nodiscard]] bool has_exactly_once_sources() const;
  [[nodiscard]] std::string_view text(std::string_view name) const { return values_.text(name); }
  [[nodiscard]] std::int64_t integer(std::string_view name) const { return values_.integer(name); }
  [[nodiscard]] bool flag(std::string_view name) const { return values_.flag(name); }
  [[nodiscard]] std::vector<std::string> list(std::string_view name) const { return values_.list(name); }
  [[nodiscard]] const properties& all() const { return values_.all(); }
  /// Whether the user has set it; `all` has the defaults too.
  [[nodiscard]] bool is_given(std::string_view name) const { return given_.contains(name); }

  /// A line for each property that has no effect.
  [[nodiscard]] const std::vector<std::string>& warnings() const { return warnings_; }

  /// Lets all clients share this thread, instead of starting one each, and sends their warnings to `log`.
  void share(std::shared_ptr<client::io_thread> thread, base::logger log) {
    thread_ = std::move(thread);
    log_ = log;
  }

  /// For the worker's own topics and group.
  [[nodiscard]] result<client::client_options> client_options(std::string_view client_id) const;
  /// For a source's records: Kafka Connect's defaults, then the worker's `producer.*`, then the connector's
  /// `producer.override.*`. `kind` begins the client's id. Errors: `errc::invalid_argument`.
  [[nodiscard]] result<client::producer_options> producer_options(const task_id& of, const properties& connector,
                                                                  std::string_view kind) const;
  [[nodiscard]] result<client::consumer_options> consumer_options(const task_id& of, const properties& connector) const;
  [[nodiscard]] result<client::client_options> admin_options(std::string_view connector_name,
                                                             const properties& connector) const;
  /// `role` is "producer", "consumer" or "admin".
  [[nodiscard]] client::properties client_properties(std::string_view role, const properties& connector) const;

 private:
  settings values_;
  properties given_;
  std::shared_ptr<client::io_thread> thread_;
  base::logger log_;
  std::vector<std::string> warnings_;
  bool is_distributed_ = false;
};

}  // namespace moldau::connect
