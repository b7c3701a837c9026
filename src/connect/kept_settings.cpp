#include "connect/kept_settings.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <utility>
#include <vector>

#include "core/values/common_settings.hpp"

namespace moldau::connect {
namespace {

/// Release 0.8 had two sets of defaults. It stored a marker for each connector that began with the second.
enum class former_set : std::uint8_t { unmarked, marked, both };
enum class setting_scope : std::uint8_t {
  all,
  sinks,
  sources,
  /// Connectors whose definition has the setting.
  declaring,
};

struct former_default {
  former_set set;
  setting_scope scope;
  std::string_view name;
  std::string_view value;
};

constexpr former_default former_defaults[] = {
    {former_set::both, setting_scope::sinks, values::common::apply_changes, "false"},
    {former_set::both, setting_scope::declaring, "masked.key.handling.mode", "fail"},
    {former_set::unmarked, setting_scope::sinks, values::common::rows, "false"},
    {former_set::unmarked, setting_scope::all, values::common::typed_values, "false"},
    {former_set::unmarked, setting_scope::declaring, "clear.missing.fields", "false"},
    {former_set::unmarked, setting_scope::declaring, "truncate.enabled", "false"},
    {former_set::unmarked, setting_scope::declaring, "key.by.primary.key", "false"},
    {former_set::unmarked, setting_scope::declaring, "timestamp.granularity", "connect_logical"},
    {former_set::unmarked, setting_scope::declaring, "interval.handling.mode", "numeric"},
    {former_set::unmarked, setting_scope::declaring, "varbit.handling.mode", "bits"},
    {former_set::unmarked, setting_scope::declaring, "skipped.operations", "t"},
    {former_set::marked, setting_scope::sources, values::common::iso_times, "true"},
    {former_set::marked, setting_scope::declaring, "validate.non.null", "false"},
    {former_set::marked, setting_scope::declaring, "bigint.unsigned.handling.mode", "adaptive"},
    {former_set::marked, setting_scope::declaring, "tinyint1.handling.mode", "boolean"},
};

/// Every entry has this field, so that an entry without settings isn't empty.
constexpr std::string_view kept_version_field = "version";

std::string kept_settings_owner(std::string_view connector) {
  return fmt::format("__moldau_settings.{}", connector);
}

value kept_settings_key() {
  return value::map({{"settings", "kept"}});
}

}  // namespace

properties find_former_defaults(const plugin& type, std::string_view connector, const offset_table& store) {
  const value marker =
      store.find(fmt::format("__moldau_edition.{}", connector), value::map({{"began_with", "edition"}}));
  const former_set own = marker.is_null() ? former_set::unmarked : former_set::marked;
  const config_definition keys = type.definition();
  const auto applies = [&](const former_default& one) {
    if (one.scope == setting_scope::declaring) return std::ranges::contains(keys, one.name, &config_key::name);
    return one.scope == setting_scope::all ||
           (one.scope == setting_scope::sinks) == (type.kind == abi::plugin_kind::sink);
  };
  properties out;
  for (const former_default& one : former_defaults) {
    if ((one.set == own || one.set == former_set::both) && applies(one)) out.emplace(one.name, one.value);
  }
  return out;
}

rt::task<result<void>> store_kept_settings(const plugin& type, std::string connector, bool has_offsets,
                                           offset_store& store) {
  const std::string owner = kept_settings_owner(connector);
  const bool has_entry = !store.table().find(owner, kept_settings_key()).is_null();
  if (has_entry && (has_offsets || read_kept_settings(connector, store.table()).empty())) co_return result<void>();
  std::vector<value::entry> fields = {{kept_version_field, 1}};
  if (has_offsets) {
    for (const auto& [name, text] : find_former_defaults(type, connector, store.table()))
      fields.emplace_back(name, text);
  }
  auto entries = store.table().to_write(owner, {{kept_settings_key(), value::map(fields)}});
  co_return co_await store.write(std::move(entries));
}

properties read_kept_settings(std::string_view connector, const offset_table& store) {
  const value entry = store.find(kept_settings_owner(connector), kept_settings_key());
  properties out;
  for (std::size_t i = 0; i < entry.map_size(); ++i) {
    if (entry.map_key(i).text() != kept_version_field) out.emplace(entry.map_key(i).text(), entry.map_value(i).text());
  }
  return out;
}

}  // namespace moldau::connect
