#include "server/registry/admission.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>
#include <set>

#include "core/schema/avro_types.hpp"
#include "core/schema/definitions.hpp"
#include "core/values/json.hpp"
#include "moldau/connect/config.hpp"

namespace moldau::registry {

using connect::value;

namespace {

/// Of the old schema in a refusal.
constexpr std::size_t quoted_characters_max = 1000;

/// The first namespace in an Avro type that isn't a sequence of valid names; empty if there is none.
std::string find_invalid_namespace(const value& type) {
  const std::string_view space = type["fields"].is_null() && type["symbols"].is_null() && type["size"].is_null()
                                     ? std::string_view()
                                     : type["namespace"].text();
  for (const auto part : std::views::split(space, '.')) {
    if (!schema::avro::is_valid_name({part.begin(), part.end()})) return std::string(space);
  }
  std::vector<value> inner(type.items().begin(), type.items().end());
  for (const value& field : type["fields"].items()) inner.push_back(field["type"]);
  for (const std::string_view member : {"items", "values"}) {
    if (!type[member].is_null()) inner.push_back(type[member]);
  }
  for (const value& each : inner) {
    if (std::string found = find_invalid_namespace(each); !found.empty()) return found;
  }
  return {};
}

std::set<std::string> top_level_fields(const offered_schema& offer) {
  if (offer.given.type == schema::format::protobuf) return {offer.layout.fields.begin(), offer.layout.fields.end()};
  const value json = values::parse_json(offer.canonical.text).value_or(value());
  std::set<std::string> out;
  if (offer.given.type == schema::format::avro) {
    for (const value& each : json["fields"].items()) out.emplace(each["name"].text());
    return out;
  }
  for (std::size_t i = 0; i < json["properties"].map_size(); ++i) out.emplace(json["properties"].map_key(i).text());
  return out;
}

std::set<std::string> reserved_fields(const value& metadata) {
  std::set<std::string> out;
  for (const auto part : std::views::split(metadata["properties"]["confluent:reserved"].text(), ',')) {
    const std::string_view name = connect::detail::trim({part.begin(), part.end()});
    if (!name.empty()) out.emplace(name);
  }
  return out;
}

std::vector<std::string> check_reserved_fields(const offered_schema& offer, const value& metadata,
                                               const stored_version* previous) {
  const std::set<std::string> reserved = reserved_fields(metadata);
  const std::set<std::string> fields = top_level_fields(offer);
  std::vector<std::string> out;
  for (const std::string& name : reserved_fields(previous != nullptr ? previous->metadata : value())) {
    if (reserved.contains(name)) continue;
    out.push_back(fmt::format("the new metadata lacks the reserved field '{}' of version {}", name, previous->version));
  }
  for (const std::string& name : reserved) {
    if (fields.contains(name)) out.push_back(fmt::format("the new schema has the reserved field '{}'", name));
  }
  return out;
}

std::vector<std::string> compare_with_version(const store& state, const offered_schema& offer,
                                              const stored_version& earlier, std::string_view level) {
  if (earlier.schema.type != offer.canonical.type) {
    return {fmt::format("version {} is a {} schema", earlier.version, name(earlier.schema.type))};
  }
  const auto old = state.parse(earlier.schema);
  if (!old) return {fmt::format("version {} can't be parsed: {}", earlier.version, old.error().message)};
  std::vector<std::string> out;
  if (!level.starts_with("FORWARD")) {
    for (const std::string& why : offer.parsed->incompatibilities(**old)) {
      out.push_back(fmt::format("the new schema can't read data of version {}: {}", earlier.version, why));
    }
  }
  if (!level.starts_with("BACKWARD")) {
    for (const std::string& why : (*old)->incompatibilities(*offer.parsed)) {
      out.push_back(fmt::format("version {} can't read data of the new schema: {}", earlier.version, why));
    }
  }
  return out;
}

std::string quote_old_schema(std::string_view text) {
  const std::string start = fmt::format("{:.{}}", text, quoted_characters_max);
  return start.size() == text.size() ? fmt::format("{{oldSchema: '{}'}}", text)
                                     : fmt::format("{{oldSchema: <truncated> '{}...'}}", start);
}

}  // namespace

api_result<void> check_new_schema(const store& state, const std::string& subject, const offered_schema& offer) {
  const auto invalid = [](const std::string& why) {
    return refuse(api_code::invalid_schema, "Invalid schema: " + why);
  };
  MOLDAU_API_TRY(check_positions(state, nullptr, offer));
  const value validates = effective_setting(state, subject, "validateNewSchemas");
  if (validates != value(false)) {
    if (const auto valid = offer.parsed->check_new(); !valid) return invalid(valid.error().message);
  }
  // Releases up to 0.5 took any namespace, and running producers depend on that. So this check is off by default.
  if (validates.boolean() && offer.given.type == schema::format::avro) {
    const std::string space = find_invalid_namespace(values::parse_json(offer.canonical.text).value_or(value()));
    if (!space.empty()) return invalid(fmt::format("'{}' isn't a valid namespace", space));
  }
  if (effective_setting(state, subject, "validateFields").boolean() && offer.given.type == schema::format::json) {
    for (const std::string& name : top_level_fields(offer)) {
      if (name.starts_with("$$")) return invalid(fmt::format("the property '{:.200}' must not begin with $$", name));
    }
  }
  return {};
}

std::vector<std::string> check_compatibility(const store& state, const std::string& subject,
                                             const offered_schema& offer, const stored_version* only) {
  const std::string level = effective_compatibility(state, subject);
  const value metadata = inherited_contract(state, subject, offer).metadata;
  store::version_list earlier = only != nullptr ? store::version_list{only} : state.versions(subject, false);
  std::ranges::reverse(earlier);
  std::vector<std::string> out;
  const bool validates_fields = effective_setting(state, subject, "validateFields").boolean();
  if (validates_fields) out = check_reserved_fields(offer, metadata, earlier.empty() ? nullptr : earlier.front());
  if (const value group = effective_setting(state, subject, "compatibilityGroup"); !group.text().empty()) {
    std::erase_if(earlier, [&](const stored_version* each) {
      return each->metadata["properties"][group.text()] != metadata["properties"][group.text()];
    });
  }
  if (level == "NONE") earlier.clear();
  if (!level.ends_with("_TRANSITIVE") && !earlier.empty()) earlier.resize(1);
  for (const stored_version* each : earlier) {
    const std::vector<std::string> reasons = compare_with_version(state, offer, *each, level);
    if (reasons.empty()) continue;
    out.insert(out.end(), reasons.begin(), reasons.end());
    out.push_back(fmt::format("{{oldSchemaVersion: {}}}", each->version));
    out.push_back(quote_old_schema(each->schema.text));
    break;
  }
  if (!out.empty())
    out.push_back(fmt::format("{{validateFields: '{}', compatibility: '{}'}}", validates_fields, level));
  return out;
}

}  // namespace moldau::registry
