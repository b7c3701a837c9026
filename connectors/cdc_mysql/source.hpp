#pragma once

#include <vector>

#include "binlog_options.hpp"
#include "cdc/core/capture_task.hpp"

namespace moldau::connectors::cdc::mysql {

/// Change data capture for MySQL and MariaDB: a snapshot, then the binary log.
class binlog_task : public capture_task {
 public:
  explicit binlog_task(flavor declared) : declared_(declared) {}

  [[nodiscard]] static config_definition definition() { return binlog_keys(); }
  [[nodiscard]] static std::vector<connect::config_mistake> check(const settings& with);

  result<void> start(const settings& with, connect::source_context& context) override;

 private:
  result<reader_pointer> open_snapshot(const value& offset, bool is_passive) override;
  result<reader_pointer> open_stream(const value& offset) override;
  result<std::vector<listed_column>> list_columns() override;

  flavor declared_;
  binlog_options binlog_;
};

/// Debezium has a class for each server.
template <flavor Declared>
class binlog_source final : public binlog_task {
 public:
  binlog_source() : binlog_task(Declared) {}
};

}  // namespace moldau::connectors::cdc::mysql
