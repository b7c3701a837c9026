#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <utility>

#include "core/schema/definitions.hpp"
#include "moldau/connect/config.hpp"
#include "server/registry/requests.hpp"

namespace moldau::registry {

using connect::value;

namespace {

constexpr auto compatibility_levels = std::to_array<std::string_view>(
    {"NONE", "BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE"});
constexpr auto registry_modes =
    std::to_array<std::string_view>({"READWRITE", "READONLY", "READONLY_OVERRIDE", "IMPORT"});

api_result<std::string_view> read_choice(const value& given, std::span<const std::string_view> choices, api_code code) {
  for (const std::string_view each : choices) {
    if (connect::detail::equals_without_case(each, given.text())) return each;
  }
  return refuse(code, fmt::format("Invalid value. Valid values are {}", fmt::join(choices, ", ")));
}

constexpr auto flag_settings = std::to_array<std::string_view>({"normalize", "validateFields", "validateNewSchemas"});
constexpr auto metadata_settings = std::to_array<std::string_view>({"defaultMetadata", "overrideMetadata"});
constexpr auto rule_settings = std::to_array<std::string_view>({"defaultRuleSet", "overrideRuleSet"});

/// Null removes the member.
value with_member(const value& object, std::string_view name, const value& member) {
  schema::json_members out;
  for (std::size_t i = 0; i < object.map_size(); ++i) {
    if (object.map_key(i).text() != name) out.emplace_back(object.map_key(i), object.map_value(i));
  }
  if (!member.is_null()) out.emplace_back(name, member);
  return value::map(out);
}

value shown_config(const store& state, const scope& of) {
  value out = value::map({{"compatibilityLevel", effective_compatibility(state, of)}});
  out = with_member(out, "alias", state.config(of)["alias"]);
  for (const std::string_view name : {"normalize", "validateFields", "validateNewSchemas", "compatibilityGroup",
                                      "defaultMetadata", "overrideMetadata", "defaultRuleSet", "overrideRuleSet"}) {
    out = with_member(out, name, effective_setting(state, of, name));
  }
  return out;
}

/// The value to store. Null removes a setting.
api_result<value> read_setting(std::string_view name, const value& given) {
  const auto invalid = [&](std::string_view why) {
    return refuse(api_code::invalid_compatibility, fmt::format("The setting \"{}\" {}", name, why));
  };
  if (given.is_null()) return given;
  if (name == "compatibility") {
    MOLDAU_API_ASSIGN(const auto level, read_choice(given, compatibility_levels, api_code::invalid_compatibility));
    return value(level);
  }
  if (std::ranges::count(flag_settings, name) > 0) {
    if (given.kind() != connect::value_kind::boolean) return invalid("must be true or false");
    return given;
  }
  if (name == "alias" || name == "compatibilityGroup") {
    if (given.kind() != connect::value_kind::string) return invalid("must be a string");
    if (given.text().empty()) return value();
    if (name == "alias") MOLDAU_API_TRY(read_subject(given.text()));
    return given;
  }
  if (std::ranges::count(metadata_settings, name) > 0) {
    const auto metadata = read_metadata(given);
    if (!metadata) return invalid("is invalid: " + metadata.error().message);
    return *metadata;
  }
  if (std::ranges::count(rule_settings, name) > 0) {
    const auto rules = read_rule_set(given);
    if (!rules) return refuse(api_code::invalid_rules, fmt::format("Invalid {}: {}", name, rules.error().message));
    return *rules;
  }
  // These values ask for what this registry does anyway.
  const bool is_default =
      !schema::has_content(given) || given == value(false) ||
      (name == "compatibilityPolicy" && connect::detail::equals_without_case(given.text(), "STRICT"));
  if (!is_default) return invalid("isn't supported");
  return value();
}

std::unexpected<api_error> no_own_setting(api_code code, const std::string& subject, std::string_view setting) {
  return refuse(code, fmt::format("Subject '{}' does not have subject-level {} configured", subject, setting));
}

api_result<api_reply> get_config(const store& state, const http::request& request) {
  MOLDAU_API_ASSIGN(const scope of, scope_of(request));
  if (of && state.config(of).is_null() && !query_flag(request, "defaultToGlobal")) {
    return no_own_setting(api_code::no_subject_config, *of, "compatibility");
  }
  return json_reply(shown_config(state, of));
}

api_result<api_reply> put_config(const store& state, const http::request& request) {
  MOLDAU_API_ASSIGN(const scope of, scope_of(request));
  MOLDAU_API_ASSIGN(const value body, body_object(request));
  MOLDAU_API_TRY(check_writable(state, of));
  if (body.map_size() == 0) return refuse(api_code::invalid_compatibility, "Name a setting, such as \"compatibility\"");
  value config = state.config(of);
  for (std::size_t i = 0; i < body.map_size(); ++i) {
    const std::string_view name = body.map_key(i).text();
    MOLDAU_API_ASSIGN(const value setting, read_setting(name, body.map_value(i)));
    config = with_member(config, name == "compatibility" ? "compatibilityLevel" : name, setting);
  }
  // A request and its response name the level differently from a stored configuration.
  const value shown =
      with_member(with_member(config, "compatibilityLevel", {}), "compatibility", config["compatibilityLevel"]);
  return json_reply(shown, {config_record(of, config.map_size() > 0 ? config : value())});
}

api_result<api_reply> delete_config(const store& state, const http::request& request) {
  MOLDAU_API_ASSIGN(const scope of, scope_of(request));
  if (of && state.config(of).is_null()) return subject_not_found(*of);
  MOLDAU_API_TRY(check_writable(state, of));
  return json_reply(shown_config(state, of), {config_record(of, {})});
}

api_result<api_reply> get_mode(const store& state, const http::request& request) {
  MOLDAU_API_ASSIGN(const scope of, scope_of(request));
  if (of && !state.mode(of) && !query_flag(request, "defaultToGlobal")) {
    return no_own_setting(api_code::no_subject_mode, *of, "mode");
  }
  return json_reply(value::map({{"mode", effective_mode(state, of)}}));
}

api_result<api_reply> put_mode(const store& state, const http::request& request) {
  MOLDAU_API_ASSIGN(const scope of, scope_of(request));
  MOLDAU_API_ASSIGN(const value body, body_object(request));
  // Java's client sends an empty object to remove the mode.
  if (body["mode"].is_null() && body.map_size() == (body.find("mode") != nullptr ? 1U : 0U)) {
    return json_reply(value::map({}), {mode_record(of, std::nullopt)});
  }
  MOLDAU_API_ASSIGN(const auto mode, read_choice(body["mode"], registry_modes, api_code::invalid_mode));
  const bool has_schemas = of ? !state.versions(*of, false).empty() : !state.subjects(false).empty();
  if (mode == "IMPORT" && effective_mode(state, of) != mode && has_schemas && !query_flag(request, "force")) {
    return refuse(api_code::not_permitted, "Cannot import since found existing subjects; force=true allows it");
  }
  return json_reply(value::map({{"mode", mode}}), {mode_record(of, mode)});
}

api_result<api_reply> delete_mode(const store& state, const http::request& request) {
  MOLDAU_API_ASSIGN(const scope of, scope_of(request));
  if (of && !state.mode(of)) return subject_not_found(*of);
  std::vector<log_record> records = {mode_record(of, std::nullopt)};
  if (!of && query_flag(request, "recursive")) {
    for (const auto& [subject, mode] : state.modes()) {
      if (subject) records.push_back(mode_record(subject, std::nullopt));
    }
  }
  return json_reply(value::map({{"mode", state.mode(of).value_or("READWRITE")}}), std::move(records));
}

}  // namespace

std::span<const api_route> setting_routes() {
  using enum api_access;
  using http::method;
  static constexpr api_route routes[] = {
      {method::get, "/config", read, get_config},     {method::get, "/config/{subject}", read, get_config},
      {method::put, "/config", write, put_config},    {method::put, "/config/{subject}", write, put_config},
      {method::del, "/config", write, delete_config}, {method::del, "/config/{subject}", write, delete_config},
      {method::get, "/mode", read, get_mode},         {method::get, "/mode/{subject}", read, get_mode},
      {method::put, "/mode", write, put_mode},        {method::put, "/mode/{subject}", write, put_mode},
      {method::del, "/mode", write, delete_mode},     {method::del, "/mode/{subject}", write, delete_mode},
  };
  return routes;
}

}  // namespace moldau::registry
