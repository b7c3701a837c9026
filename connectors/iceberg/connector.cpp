#include "connector.hpp"

#include <algorithm>
#include <chrono>

#include "commit.hpp"
#include "common/parquet/plugin_loader.hpp"
#include "common/s3/connection_config.hpp"
#include "common/sink_inspection.hpp"
#include "core/values/common_settings.hpp"
#include "rest_catalog.hpp"

namespace moldau::connectors::iceberg {
namespace {

constexpr std::int64_t validation_timeout_ms = 10'000;

template <typename Clock>
std::int64_t clock_ms() {
  return std::chrono::duration_cast<std::chrono::milliseconds>(Clock::now().time_since_epoch()).count();
}

/// With dynamic routing, only the tables themselves say which ones the connector has written.
result<std::vector<std::string>> written_tables(const services& with, const sink_options& options, bool is_recreated) {
  if (!options.is_dynamic) return options.tables;
  MOLDAU_TRY_ASSIGN(const table_listing all, with.tables->list_tables());
  // Tasks notice a re-created topic by themselves, but nothing else tells a table that its records are wanted again.
  if (all.refusal && !is_recreated) {
    return fatal(
        "The offsets can't be reset in all tables. Grant the right to list them, or give the connector a new name. " +
        all.refusal->message);
  }
  std::vector<std::string> out;
  for (const std::string& name : all.names) {
    const auto loaded = with.tables->load_table(name, snapshot_scope::refs);
    // The connector can't write a table that it may not load.
    if (!loaded && loaded.error().retriable()) return std::unexpected(loaded.error());
    const std::string property = progress_property(options.connector, options.of_table(name).branch);
    if (loaded && (*loaded)["metadata"]["properties"].find(property) != nullptr) out.push_back(name);
  }
  return out;
}

result<void> report_positions(const connect::settings& config, const sink_inspection& to) {
  MOLDAU_TRY_ASSIGN(const sink_options options, read_options(config));
  const services with = make_services(options, nullptr);
  MOLDAU_TRY_ASSIGN(const std::vector<std::string> names, written_tables(with, options, false));
  for (const std::string& name : names) {
    const auto state = table_client{with, options.connector, name, options.of_table(name).branch}.load();
    if (!state && state.error().code == errc::not_found) continue;
    if (!state) return std::unexpected(state.error());
    for (const auto& [partition, position] : state->progress)
      to.add_position(partition.first, partition.second, position.next_offset);
  }
  return {};
}

}  // namespace

services make_services(const sink_options& options, const connect::worker_context* context) {
  http_options http = options.http;
  if (context != nullptr) http.is_cancelled = [context] { return context->is_stopping(); };
  return {.tables = make_rest_catalog(options.catalog, std::move(http)),
          .files = make_file_store(context),
          .now_ms = clock_ms<std::chrono::system_clock>,
          .steady_ms = clock_ms<std::chrono::steady_clock>,
          .wait_ms = [context](std::int64_t time_ms) { return context == nullptr || context->wait_ms(time_ms); }};
}

result<parquet_format::column_file_factory> load_parquet_writer() {
  MOLDAU_TRY_ASSIGN(void* const entry, parquet_format::find_plugin_entry(parquet_format::column_file_entry_name));
  return reinterpret_cast<parquet_format::column_file_factory (*)()>(entry)();
}

result<void> reset_tables(const services& with, const sink_options& options,
                          std::span<const connect::topic_offset> partitions, bool is_recreated) {
  if (partitions.empty()) return {};
  MOLDAU_TRY_ASSIGN(const std::vector<std::string> names, written_tables(with, options, is_recreated));
  for (const std::string& name : names) {
    MOLDAU_TRY(reset_progress({with, options.connector, name, options.of_table(name).branch}, partitions));
  }
  return {};
}

connect::sink_declaration sink_connector::declare(const connect::settings& given) {
  const bool upserts =
      given.flag("iceberg.tables.upsert-mode-enabled") || !given.text("iceberg.tables.cdc-field").empty();
  return {.rows = connect::row_need::preferred,
          .text = connect::raw_values::refused,
          .bytes = connect::raw_values::refused,
          .events = upserts ? connect::applied_events::relational : connect::applied_events::none,
          .deletions = upserts ? connect::deletion_form::tombstone : connect::deletion_form::skipped,
          .needs_decimal_scale = true,
          .upserts = upserts,
          .allows_preview = true};
}

mistakes sink_connector::check(const connect::settings& with) {
  mistakes out;
  sink_options options = read_options(with, out);
  if (!out.empty() || !s3::has_valid_values(definition(), with)) return out;
  if (const auto loaded = load_parquet_writer(); !loaded) return {{"connector.class", loaded.error().message}};
  options.http.request_timeout_ms = std::min(options.http.request_timeout_ms, validation_timeout_ms);
  const auto reached = make_rest_catalog(options.catalog, options.http)->properties();
  if (!reached && !values::common::waits_out(with, reached.error())) {
    out.push_back({"iceberg.catalog.uri", reached.error().message});
  }
  return out;
}

result<void> sink_connector::start(const connect::settings& with, connect::connector_context& context) {
  if (context.is_preview()) return report_positions(with, sink_inspection(context));
  for (const std::string& line : ignored_settings(with)) context.log(connect::severity::warning, line);
  return connector::start(with, context);
}

result<bool> sink_connector::alter_offsets(const connect::settings& with,
                                           std::span<const connect::topic_offset> offsets) {
  MOLDAU_TRY_ASSIGN(const sink_options options, read_options(with));
  MOLDAU_TRY(reset_tables(make_services(options, nullptr), options, offsets, with.flag("moldau.topic.recreated")));
  return true;
}

}  // namespace moldau::connectors::iceberg
