#include "source.hpp"

#include "log_reader.hpp"
#include "migration_watcher.hpp"
#include "session.hpp"
#include "snapshot.hpp"
#include "source_info.hpp"

namespace moldau::connectors::cdc::mysql {

namespace {

constexpr std::int32_t catalog_timeout_ms = 60'000;

}  // namespace

std::vector<connect::config_mistake> binlog_task::check(const settings& with) {
  const result<capture_options> common = capture_options::from(with, "database");
  const result<binlog_options> read =
      common ? binlog_options::from(*common, flavor::mysql) : std::unexpected(common.error());
  std::vector<connect::config_mistake> out;
  add_setting_mistakes(out, with, definition(), read ? nullptr : &read.error());
  return out;
}

result<void> binlog_task::start(const settings& with, connect::source_context& context) {
  MOLDAU_TRY_ASSIGN(capture_options common, capture_options::from(with, "database"));
  MOLDAU_TRY_ASSIGN(binlog_, binlog_options::from(common, declared_));
  for (const std::string& one : binlog_.access.login.url.warnings) context.log(severity::warning, one);
  return prepare(std::move(common), definition(), context, binlog_.connector, binlog_source_schema(binlog_.connector));
}

result<capture_task::reader_pointer> binlog_task::open_snapshot(const value& offset, bool is_passive) {
  if (offset.is_null() && !has_stored_offset()) {
    MOLDAU_TRY_ASSIGN(session server, session::open(binlog_.with_timeout(catalog_timeout_ms)));
    MOLDAU_TRY(refuse_cascades(setup(), [&](std::string_view text) { return server.query(text); }));
  }
  return open_table_snapshot(setup(), binlog_, offset, is_passive);
}

result<capture_task::reader_pointer> binlog_task::open_stream(const value& offset) {
  return open_log_reader(setup(), binlog_, offset, writer());
}

result<std::vector<listed_column>> binlog_task::list_columns() {
  MOLDAU_TRY_ASSIGN(session server, session::open(binlog_.with_timeout(catalog_timeout_ms)));
  MOLDAU_TRY_ASSIGN(const query_rows rows,
                    server.query("SELECT table_schema, table_name, column_name FROM information_schema.columns WHERE "
                                 "table_schema NOT IN ('information_schema', 'performance_schema')"));
  std::vector<listed_column> out;
  out.reserve(rows.size());
  for (const auto& row : rows) out.push_back({{row[0].value_or(""), row[1].value_or("")}, row[2].value_or("")});
  return out;
}

}  // namespace moldau::connectors::cdc::mysql
