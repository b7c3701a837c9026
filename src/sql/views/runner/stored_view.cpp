#include "sql/views/runner/stored_view.hpp"

#include <fmt/format.h>

#include <nlohmann/json.hpp>

#include "sql/query/partition_reader.hpp"
#include "sql/query/view_table.hpp"
#include "sql/views/runner/layout_format.hpp"

namespace moldau::views {
namespace {

using nlohmann::json;

constexpr int stored_format_version = 1;

topic_id read_topic_id(const json& from) {
  return topic_id::parse(from.get<std::string>()).value();
}

template <typename Read>
auto read_versioned(std::string_view text, std::string_view subject, const Read& read) -> decltype(read(json())) {
  try {
    const json parsed = json::parse(text);
    if (const int version = parsed.at("version"); version > stored_format_version) {
      return fail(errc::unsupported_version,
                  fmt::format("a later release has written the view's {}, in format {}; run that release, or drop the "
                              "view and create it again",
                              subject, version));
    }
    return read(parsed);
  } catch (const std::exception& why) {
    return fail(errc::malformed, fmt::format("the view's stored {} is malformed: {}", subject, why.what()));
  }
}

result<std::optional<std::string>> read_last_value(sql::read_context& context, sql::offset_range range) {
  MOLDAU_TRY_ASSIGN(range.begin, sql::find_tail(context, range, 1));
  std::optional<std::string> out;
  MOLDAU_TRY(sql::for_each_record(context, range, [&](const record_view& record) -> result<void> {
    out = as_text(record.value.value_or(bytes_view()));
    return {};
  }));
  return out;
}

result<std::optional<stored_view>> read_last_commit(sql::read_context& context, client::admin& admin,
                                                    const std::string& topic, client::isolation ends) {
  const topic_partition of_definition{topic, sql::view_definition_partition};
  const topic_partition of_progress{topic, changelog_partition};
  const std::vector partitions = {of_definition, of_progress};
  MOLDAU_TRY_ASSIGN(const positions first, list_offsets(admin, partitions, client::offset_spec::earliest(), ends));
  MOLDAU_TRY_ASSIGN(const positions last, list_offsets(admin, partitions, client::offset_spec::latest(), ends));
  const auto read_last = [&](const topic_partition& partition) {
    return read_last_value(context, {partition, first.at(partition), last.at(partition)});
  };
  MOLDAU_TRY_ASSIGN(const auto definition_text, read_last(of_definition));
  MOLDAU_TRY_ASSIGN(const auto progress_text, read_last(of_progress));
  if (!definition_text || !progress_text) return std::nullopt;
  stored_view out;
  MOLDAU_TRY_ASSIGN(out.definition, read_definition(*definition_text, context.options().registry));
  MOLDAU_TRY_ASSIGN(out.progress, read_progress(*progress_text));
  const json record = json::parse(*definition_text);
  if (!record.contains("previous_definition")) return out;
  stored_view previous;
  MOLDAU_TRY_ASSIGN(previous.definition,
                    read_definition(record.value("previous_definition", ""), context.options().registry));
  MOLDAU_TRY_ASSIGN(previous.progress, read_progress(record.value("previous_progress", "")));
  out.previous = std::make_shared<stored_view>(std::move(previous));
  return out;
}

}  // namespace

std::string write_definition(const definition& from) {
  json inputs = json::array();
  for (const input_topic& input : from.inputs)
    inputs.push_back({{"topic", input.name},
                      {"id", input.id.to_string()},
                      {"is_view", input.is_view},
                      {"window_ms", input.window_ms},
                      {"original_id", input.original_id.to_string()},
                      {"original_ends", write_positions(input.original_ends)},
                      {"layout", write_layout(*input.layout)}});
  const json out = {{"version", stored_format_version},    {"query", from.query.text},
                    {"time_zone", from.query.time_zone},   {"key_type", from.query.key_type},
                    {"value_type", from.query.value_type}, {"samples_all", from.query.samples_all},
                    {"revision", from.revision},           {"plan", write_plan(from.plan)},
                    {"inputs", std::move(inputs)},         {"begins", write_positions(from.begins)},
                    {"ends", write_positions(from.ends)},  {"created_ms", from.created_ms}};
  return out.dump(-1, ' ', false, json::error_handler_t::replace);
}

std::string write_definition_record(const definition& from, const stored_view* previous) {
  json out = json::parse(write_definition(from));
  if (previous != nullptr) {
    out["previous_definition"] = write_definition(previous->definition);
    out["previous_progress"] = write_progress(previous->progress);
  }
  return out.dump();
}

result<definition> read_definition(std::string_view text, const std::optional<schema::registry_client>& registry) {
  return read_versioned(text, "definition", [&](const json& from) -> result<definition> {
    definition out{.query = {.text = from.at("query"),
                             .time_zone = from.at("time_zone"),
                             .key_type = from.at("key_type"),
                             .value_type = from.at("value_type"),
                             .samples_all = from.at("samples_all")},
                   .revision = from.at("revision"),
                   .begins = read_positions(from.at("begins")),
                   .ends = read_positions(from.at("ends")),
                   .created_ms = from.at("created_ms")};
    MOLDAU_TRY_ASSIGN(out.plan, read_plan(from.at("plan").get<std::string>()));
    for (const json& input : from.at("inputs")) {
      out.inputs.push_back({.name = input.at("topic"),
                            .id = read_topic_id(input.at("id")),
                            .layout = std::make_shared<sql::topic_layout>(
                                read_layout(input.at("layout"), input.at("topic").get<std::string>(), registry)),
                            .is_view = input.at("is_view"),
                            .window_ms = input.at("window_ms"),
                            .original_id = read_topic_id(input.at("original_id")),
                            .original_ends = read_positions(input.at("original_ends"))});
    }
    return out;
  });
}

std::string write_progress(const progress& from) {
  const json out = {{"version", stored_format_version},
                    {"generation", from.generation},
                    {"last_generation", from.last_generation},
                    {"result_topic", from.result_topic.to_string()},
                    {"result_begin", from.result_begin.value()},
                    {"result_end", from.result_end.value()},
                    {"result_checked", from.result_checked.value()},
                    {"foreign_end", from.foreign_end.value()},
                    {"rows_begin", from.rows_begin.value()},
                    {"read", write_positions(from.read)},
                    {"record_counts", from.record_counts},
                    {"clock_us", from.clock_us},
                    {"caught_up_ms", from.caught_up_ms},
                    {"is_loaded", from.is_loaded},
                    {"is_partial", from.is_partial},
                    {"needs_import", from.needs_import},
                    {"skipped_records", from.skipped_records},
                    {"state_bytes", from.state_bytes},
                    {"owner", from.owner},
                    {"expired", write_positions(from.expired)},
                    {"expiring", write_positions(from.expiring)},
                    {"expiring_ms", from.expiring_ms},
                    {"retention_ms", from.retention_ms},
                    {"compacted_ms", from.compacted_ms},
                    {"deleted_ms", from.deleted_ms}};
  return out.dump();
}

result<progress> read_progress(std::string_view text) {
  return read_versioned(text, "progress", [](const json& from) -> result<progress> {
    return progress{.generation = from.at("generation"),
                    .last_generation = from.at("last_generation"),
                    .result_topic = read_topic_id(from.at("result_topic")),
                    .result_begin = offset(from.at("result_begin").get<std::int64_t>()),
                    .result_end = offset(from.at("result_end").get<std::int64_t>()),
                    .result_checked = offset(from.at("result_checked").get<std::int64_t>()),
                    .foreign_end = offset(from.at("foreign_end").get<std::int64_t>()),
                    .rows_begin = offset(from.value("rows_begin", std::int64_t{0})),
                    .read = read_positions(from.at("read")),
                    .record_counts = from.value("record_counts", std::map<std::string, std::int64_t>()),
                    .clock_us = from.at("clock_us"),
                    .caught_up_ms = from.at("caught_up_ms"),
                    .is_loaded = from.at("is_loaded"),
                    .is_partial = from.value("is_partial", false),
                    .needs_import = from.value("needs_import", false),
                    .skipped_records = from.at("skipped_records"),
                    .state_bytes = from.at("state_bytes"),
                    .owner = from.at("owner"),
                    .expired = read_positions(from.at("expired")),
                    .expiring = read_positions(from.at("expiring")),
                    .expiring_ms = from.at("expiring_ms"),
                    .retention_ms = from.value("retention_ms", std::int64_t{0}),
                    .compacted_ms = from.value("compacted_ms", std::int64_t{0}),
                    .deleted_ms = from.value("deleted_ms", std::int64_t{0})};
  });
}

result<std::optional<stored_view>> read_stored_view(sql::read_context& context, client::admin& admin,
                                                    const std::string& view, client::isolation ends) {
  const std::string topic = sql::view_state_topic(view);
  MOLDAU_TRY_ASSIGN(const auto described, describe_topic(admin, topic));
  if (!described || described->partitions.size() < 2) return std::nullopt;
  auto stored = read_last_commit(context, admin, topic, ends);
  if (stored) return stored;
  // The view may have been dropped meanwhile.
  const auto remaining = describe_topic(admin, topic);
  if (remaining && (!*remaining || (*remaining)->id != described->id)) return std::nullopt;
  return stored;
}

result<bool> check_result_topic(client::admin& admin, const std::string& view,
                                const std::optional<stored_view>& stored) {
  MOLDAU_TRY_ASSIGN(const auto topic, describe_topic(admin, view));
  if (!topic) return false;
  MOLDAU_TRY_ASSIGN(const positions ends, list_offsets(admin, list_partitions(*topic), client::offset_spec::latest(),
                                                       client::isolation::read_uncommitted));
  if (count_lag({}, ends) == 0) return false;
  if (stored && stored->progress.result_topic == topic->id) return true;
  return fail(
      errc::invalid_request,
      fmt::format("the topic '{}' exists, and isn't this view's; choose another name, or delete the topic", view));
}

}  // namespace moldau::views
