#pragma once

#include <chrono>
#include <condition_variable>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "common/task_note.hpp"
#include "sql/access.hpp"
#include "sql/source/row_key.hpp"
#include "sql/source/source_config.hpp"
#include "sql/source/table_reader.hpp"

namespace moldau::connectors::sql {

/// Gives each task a share of the tables, and looks for new ones in a thread of its own.
class sql_source final : public connect::connector {
 public:
  [[nodiscard]] static connect::config_definition definition() { return source_definition(); }
  [[nodiscard]] static std::vector<connect::config_mistake> check(const connect::settings& with) {
    return check_source(with);
  }
  /// Only a unique number gives each row an offset of its own: rows of one time may straddle a commit.
  [[nodiscard]] static bool supports_exactly_once(const connect::settings& with) {
    return with.text("mode").ends_with("incrementing");
  }

  result<void> start(const connect::settings& with, connect::connector_context& context) override;
  result<std::vector<connect::properties>> task_configs(std::int32_t most) override;
  void stop() override;

 private:
  [[nodiscard]] bool has_query() const;
  result<std::vector<table_name>> look();
  void watch(const std::stop_token& until);

  connect::settings settings_;
  connect::connector_context* context_ = nullptr;
  std::mutex mutex_;
  std::condition_variable_any changed_;
  /// What the tasks have.
  std::vector<table_name> tables_;
  std::jthread watcher_;
};

/// Reads its tables one after the other, over one connection.
class sql_source_task final : public connect::source_task {
 public:
  result<void> start(const connect::settings& with, connect::source_context& context) override;
  result<std::vector<connect::record>> poll() override;
  void stop() override;

 private:
  using clock = std::chrono::steady_clock;
  struct source_table {
    table_reader reader;
    std::string topic;
    connect::value partition;
    row_key key;
    clock::time_point due = {};
    bool has_worked = false;
    std::int64_t failures = 0;
  };

  result<void> connect_and_prepare();
  result<void> add_waiting_tables();
  result<void> add(const table_name& table, const std::string& query);
  [[nodiscard]] read_position first_position(const std::vector<connect::value>& partitions) const;
  result<std::vector<connect::record>> after_failure(const error& why);
  void report_unreadable_table(const std::string& line);
  void disconnect();

  connect::settings settings_;
  connect::source_context* context_ = nullptr;
  std::optional<task_note> note_;
  std::optional<access> access_;
  std::unique_ptr<database> database_;
  bool was_connected_ = false;
  /// Failed attempts in a row to reach the database.
  std::int64_t outages_ = 0;
  /// Tables without a reader yet. An empty name stands for the query.
  std::vector<table_name> waiting_;
  clock::time_point waiting_due_ = {};
  std::vector<source_table> tables_;
  /// The one whose rows are being read: its cursor keeps the connection busy.
  std::optional<std::size_t> current_;
};

}  // namespace moldau::connectors::sql
