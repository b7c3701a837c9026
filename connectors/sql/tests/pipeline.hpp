#pragma once

#include <string>
#include <vector>

#include "moldau/connect/test_worker.hpp"
#include "servers.hpp"
#include "sql/sink/sink.hpp"
#include "sql/source/source.hpp"

namespace moldau::connectors::sql {

/// Writes records with a sink task and reads tables with a source task.
class SqlPipeline : public SqlTest {
 protected:
  [[nodiscard]] bool is(std::string_view kind) const { return GetParam() == kind; }
  /// The text for this test's database.
  [[nodiscard]] std::string pick(const char* sqlite, const char* postgres, const char* mariadb) const {
    if (is("sqlite")) return sqlite;
    return is("postgres") ? postgres : mariadb;
  }
  void add_to_url(const std::string& parameters) {
    std::string& url = properties_["connection.url"];
    url += (url.contains('?') ? "&" : "?") + parameters;
    admin_.reset();
  }
  /// Both tasks have the Java connector's types, unless `more` says otherwise. tests/connect/connectors has the others.
  void start_sink(connect::properties more = {}) {
    more.insert(properties_.begin(), properties_.end());
    more.emplace("moldau.typed.values", "false");
    sink_ = std::make_unique<sql_sink_task>();
    const auto started = sink_->start(connect::settings(sink_definition(), more), sink_context_);
    if (!started) throw std::runtime_error(started.error().message);
  }
  /// The topic's next record. A value that isn't a structure has no schema.
  connect::record next_record(const std::string& topic, const connect::value& content) {
    const std::int64_t offset = next_offsets_[topic]++;
    return {.topic = topic,
            .partition = 0,
            .value_schema = content.type(),
            .value = content,
            .offset = offset,
            .original_topic = topic,
            .original_partition = 0,
            .original_offset = offset};
  }
  void write(const std::vector<connect::record>& records) {
    const auto done = sink_->put(records);
    if (!done) throw std::runtime_error(done.error().message);
  }
  void write(const std::string& topic, const std::vector<connect::value>& contents) {
    std::vector<connect::record> records;
    records.reserve(contents.size());
    for (const connect::value& one : contents) records.push_back(next_record(topic, one));
    write(records);
  }
  /// One round of a new source task; `bulk` unless `more` has another mode.
  result<std::vector<connect::record>> read_table(const std::string& table, connect::properties more = {}) {
    more.insert(properties_.begin(), properties_.end());
    more.insert({{"mode", "bulk"},
                 {"poll.interval.ms", "0"},
                 {"moldau.typed.values", "false"},
                 {"timestamp.granularity", "connect_logical"}});
    put_tables({{.schema = "", .name = table}}, more);
    sql_source_task task;
    MOLDAU_TRY(task.start(connect::settings(source_definition(), more), source_context_));
    std::vector<connect::record> out;
    while (true) {
      MOLDAU_TRY_ASSIGN(const auto got, task.poll());
      if (got.empty()) return out;
      out.insert(out.end(), got.begin(), got.end());
    }
  }
  [[nodiscard]] std::string refusals() const {
    std::string out;
    for (const auto& [which, why] : worker_.reported) out += why.message + "\n";
    return out;
  }

  connect::test_worker worker_;
  connect::sink_context sink_context_{worker_.host()};
  connect::source_context source_context_{worker_.host()};
  std::unique_ptr<sql_sink_task> sink_;
  std::map<std::string, std::int64_t> next_offsets_;
};

}  // namespace moldau::connectors::sql
