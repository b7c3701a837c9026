#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>

#include "moldau/connect/config.hpp"
#include "registry/requests.hpp"
#include "schema/definitions.hpp"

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

value with_member(const value& object, std::string_view name, const value& member) {
  schema::json_members out;
  for (std::size_t i = 0; i < object.map_size(); ++i) {
    if (object.map_key(i).text() != name) out.emplace_back(object.map_key(i), object.map_value(i));
  }
  out.emplace_back(name, member);
  return value::map(out);
}

value shown_config(const store& state, const scope& of) {
  const value own = state.config(of).is_null() ? state.config({}) : state.config(of);
  schema::json_members out = {{"compatibilityLevel", effective_compatibility(state, of)}};
  if (!own["normalize"].is_null()) out.emplace_back("normalize", own["normalize"]);
  for (const std::string_view name : {"defaultMetadata", "overrideMetadata", "defaultRuleSet", "overrideRuleSet"}) {
    if (const value stored = effective_setting(state, of, name); !stored.is_null()) out.emplace_back(name, stored);
  }
  return value::map(out);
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
  value config = state.config(of);
  schema::json_members accepted;
  for (std::size_t i = 0; i < body.map_size(); ++i) {
    const std::string_view name = body.map_key(i).text();
    const value& given = body.map_value(i);
    if (name == "compatibility" && !given.is_null()) {
      MOLDAU_API_ASSIGN(const auto level, read_choice(given, compatibility_levels, api_code::invalid_compatibility));
      config = with_member(config, "compatibilityLevel", level);
      accepted.emplace_back(name, level);
    } else if (name == "normalize" && given.kind() == connect::value_kind::boolean) {
      config = with_member(config, name, given);
      accepted.emplace_back(name, given);
    } else if ((name == "defaultMetadata" || name == "overrideMetadata") && !given.is_null()) {
      const auto metadata = read_metadata(given);
      if (!metadata)
        return refuse(api_code::invalid_compatibility, fmt::format("{}: {}", name, metadata.error().message));
      config = with_member(config, name, *metadata);
      accepted.emplace_back(name, *metadata);
    } else if (schema::has_content(given) && given != value(false)) {
      return refuse(api_code::invalid_compatibility, fmt::format("The setting \"{}\" isn't supported", name));
    }
  }
  if (accepted.empty()) return refuse(api_code::invalid_compatibility, "Set \"compatibility\" or \"normalize\"");
  return json_reply(value::map(accepted), {config_record(of, config)});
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
  return json_reply(value::map({{"mode", state.mode(of).value_or("READWRITE")}}), {mode_record(of, std::nullopt)});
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
