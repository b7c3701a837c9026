#pragma once

#include "cdc/core/capture_task.hpp"

namespace moldau::connectors::cdc {

/// Debezium's PostgresConnector: a snapshot of the tables, then their changes from a replication slot.
class postgres_source final : public capture_task {
 public:
  [[nodiscard]] static config_definition definition();
  [[nodiscard]] static std::vector<connect::config_mistake> check(const settings& with);

  result<void> start(const settings& with, connect::source_context& context) override;
  void stop() override;

 private:
  result<reader_pointer> open_snapshot(const value& offset, bool is_passive) override;
  result<reader_pointer> open_stream(const value& offset) override;
  result<std::vector<listed_column>> list_columns() override;
  [[nodiscard]] result<void> drop_slot() const;

  sql::access access_;
  bool has_used_slot_ = false;
};

}  // namespace moldau::connectors::cdc
