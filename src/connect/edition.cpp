#include "connect/edition.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <string_view>
#include <utility>
#include <vector>

#include "core/values/opt_in_settings.hpp"
#include "core/values/placeholder.hpp"

namespace moldau::connect {
namespace {

enum class default_scope : std::uint8_t {
  all,
  sinks,
  sources,
  /// Connectors whose definition has the setting.
  declaring,
};

struct edition_default {
  std::string_view name;
  std::string_view value;
  default_scope scope = default_scope::all;
  /// It changes the records in a topic or the rows in a target.
  bool changes_form = false;
  /// Older settings of the same subject, which win in the connector and in the worker.
  std::array<std::string_view, 2> unless = {};
  /// Whether it suits the connector's other settings. Null: always.
  bool (*suits)(const settings&) = nullptr;
};

/// A topic of rows has no form for the record of a TRUNCATE.
bool sends_whole_events(const settings& source) {
  return std::ranges::all_of(source.list("transforms"), [&](const std::string& name) {
    return detail::trim(source.text("transforms." + name + ".type")).ends_with("RegexRouter");
  });
}

bool deletes_rows(const settings& sink) {
  return sink.flag("delete.enabled");
}

bool maintains_tables(const settings& sink) {
  return sink.flag("auto.create") && sink.flag("auto.evolve");
}

bool writes_avro_files(const settings& sink) {
  return detail::trim(sink.text("format.class")).ends_with("AvroFormat");
}

/// A released edition never changes.
constexpr edition_default edition_2027[] = {
    {values::opt_in::rows, "true", default_scope::sinks, true, {"value.converter.rows"}},
    {values::opt_in::typed_values, "true", default_scope::all, true},
    {values::opt_in::type_headers, "true", default_scope::sources},
    {values::opt_in::keep_nulls, "true"},
    {"clear.missing.fields", "true", default_scope::declaring, true},
    {"key.by.primary.key", "true", default_scope::declaring, true},
    {"timestamp.granularity", "micros_logical", default_scope::declaring, true},
    {"validate.non.null", "false", default_scope::declaring},
    {"change.stream.full.document", "updateLookup", default_scope::declaring},
    {"migration.handling.mode", "snapshot", default_scope::declaring},
    {"mark.resent.rows", "true", default_scope::declaring},
    {"unavailable.value.placeholder", values::default_placeholder, default_scope::declaring},
    {"interval.handling.mode", "string", default_scope::declaring, true},
    {"varbit.handling.mode", "string", default_scope::declaring, true},
    {"bigint.unsigned.handling.mode", "adaptive", default_scope::declaring, true},
    {"tinyint1.handling.mode", "boolean", default_scope::declaring, true},
    {"skipped.operations", "none", default_scope::declaring, true, {}, sends_whole_events},
    {"truncate.enabled", "true", default_scope::declaring, false, {}, deletes_rows},
    {"auto.drop.not.null", "true", default_scope::declaring, false, {}, maintains_tables},
    {"scrub.invalid.names", "true", default_scope::declaring, false, {}, writes_avro_files},
    {values::opt_in::retry_outages, "true", default_scope::all, false, {"max.retries", "connection.attempts"}},
    {values::opt_in::topics_refresh_ms,
     "3000",
     default_scope::sinks,
     false,
     {"consumer.override.metadata.max.age.ms", "consumer.metadata.max.age.ms"}},
    {values::opt_in::skip_only_bad_records, "true"},
    {values::opt_in::strict_masks, "true"},
};

bool has_edition(const worker_config& worker, const properties& config) {
  const auto own = config.find(values::opt_in::edition);
  return detail::trim(own != config.end() ? own->second : worker.text(values::opt_in::edition)) == "2027";
}

std::vector<edition_default> find_defaults(const worker_config& worker, const plugin& type, const properties& config) {
  std::vector<edition_default> out;
  if (!has_edition(worker, config)) return out;
  const config_definition keys = type.definition();
  const auto is_given = [&](std::string_view name) { return config.contains(name) || worker.is_given(name); };
  for (const edition_default& one : edition_2027) {
    if (one.scope == default_scope::sinks && type.kind != abi::plugin_kind::sink) continue;
    if (one.scope == default_scope::sources && type.kind != abi::plugin_kind::source) continue;
    const auto key = std::ranges::find(keys, one.name, &config_key::name);
    if (one.scope == default_scope::declaring && (key == keys.end() || key->default_value == one.value)) continue;
    if (one.suits != nullptr && !one.suits(settings({}, config))) continue;
    const auto wins = [&](std::string_view name) { return !name.empty() && is_given(name); };
    if (!config.contains(one.name) && std::ranges::none_of(one.unless, wins)) out.push_back(one);
  }
  return out;
}

std::string marker_owner(std::string_view connector) {
  return fmt::format("__moldau_edition.{}", connector);
}

value marker_key() {
  return value::map({{"began_with", "edition"}});
}

bool has_begun_with_edition(const offset_table& memory, std::string_view connector) {
  return !memory.find(marker_owner(connector), marker_key()).is_null();
}

}  // namespace

config_key edition_key() {
  return {.name = std::string(values::opt_in::edition),
          .importance = importance::high,
          .doc = "2027 gives connectors the defaults that keep a copy right. A connector's own setting wins",
          .choices = {"2027", "none"}};
}

config_definition opt_in_keys() {
  const auto flag = [](std::string_view name, std::string doc) {
    return config_key{
        .name = std::string(name), .type = config_type::boolean, .default_value = "false", .doc = std::move(doc)};
  };
  return {
      edition_key(),
      flag(values::opt_in::rows, "Whether a sink gets the rows in change events and documents, with any converter."),
      flag(values::opt_in::typed_values, "Whether dates and decimals keep their types where there is no schema."),
      flag(values::opt_in::type_headers,
           "Whether a source with typed values names the types of its plain JSON in the header moldau.types."),
      flag(values::opt_in::keep_nulls, "Whether converters and transforms default to replace.null.with.default=false."),
      flag(values::opt_in::retry_outages, "Whether an outage is retried for ever, also at the start."),
      {.name = std::string(values::opt_in::topics_refresh_ms),
       .type = config_type::int64,
       .doc = "Milliseconds between two searches for the topics of topics.regex.",
       .least = 1},
      flag(values::opt_in::skip_only_bad_records,
           "Whether errors.tolerance=all leaves all else as it is, and reports the records that it skips."),
      flag(values::opt_in::strict_masks,
           "Whether masks reach nested fields, and a task fails if one provably matches nothing.")};
}

properties edition_defaults(const worker_config& worker, const plugin& type, const properties& config) {
  properties out;
  for (const edition_default& one : find_defaults(worker, type, config)) out.emplace(one.name, one.value);
  return out;
}

properties with_edition(const worker_config& worker, const plugin& type, properties config) {
  config.merge(edition_defaults(worker, type, config));
  return config;
}

void apply_edition(const worker_config& worker, const plugin& type, properties& config) {
  for (const edition_default& one : find_defaults(worker, type, config)) {
    if (!one.changes_form) config.emplace(one.name, one.value);
  }
}

rt::task<result<void>> store_first_edition(const worker_config& worker, std::string connector, properties config,
                                           bool has_progress, offset_store& memory) {
  const bool is_wanted = has_edition(worker, config);
  if (has_progress || is_wanted == has_begun_with_edition(memory.table(), connector)) co_return result<void>();
  const value entry = is_wanted ? value::map({{"edition", "2027"}}) : value();
  auto entries = memory.table().to_write(marker_owner(connector), {{marker_key(), entry}});
  co_return co_await memory.write(std::move(entries));
}

std::string apply_edition_form(const worker_config& worker, const plugin& type, std::string_view connector,
                               const offset_table& memory, properties& config) {
  const bool may_change_form = has_begun_with_edition(memory, connector);
  std::vector<std::string> left_out;
  for (const edition_default& one : find_defaults(worker, type, config)) {
    if (!one.changes_form) continue;
    if (may_change_form) {
      config.emplace(one.name, one.value);
    } else {
      left_out.push_back(fmt::format("{}={}", one.name, one.value));
    }
  }
  if (left_out.empty()) return {};
  return fmt::format(
      "The connector began without the edition, so its records keep their form. To change that, add {} to it, or stop "
      "it and reset its offsets",
      fmt::join(left_out, " and "));
}

}  // namespace moldau::connect
