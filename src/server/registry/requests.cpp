#include "server/registry/requests.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "core/values/json.hpp"
#include "moldau/connect/config.hpp"
#include "moldau/connect/utf8.hpp"

namespace moldau::registry {

using connect::value;

namespace {

constexpr std::size_t subject_bytes_max = 1000;

}  // namespace

api_reply json_reply(const value& body, std::vector<log_record> records) {
  return {.body = values::to_json(body), .records = std::move(records)};
}

bool query_flag(const http::request& request, std::string_view name) {
  return connect::detail::equals_without_case(request.query_value(name).value_or(""), "true");
}

bool is_from_go(const http::request& request) {
  return request.header("User-Agent").value_or("").starts_with("Go-http-client");
}

api_result<value> body_object(const http::request& request) {
  auto json = values::parse_json(request.body);
  if (json && json->kind() == connect::value_kind::map) return *std::move(json);
  return refuse(api_code::bad_request, "The request's body must be a JSON object");
}

api_result<std::string> read_subject(std::string_view name) {
  const std::string_view subject = without_default_context(name);
  if (names_context(subject)) return contexts_unsupported();
  const auto is_control = [](unsigned char each) { return each < ' ' || each == 0x7f; };
  if (subject.empty() || subject.size() > subject_bytes_max || !connect::is_utf8(subject) ||
      std::ranges::any_of(subject, is_control)) {
    return refuse(
        api_code::invalid_subject,
        fmt::format("A subject must be 1 to {} bytes of UTF-8 without control characters", subject_bytes_max));
  }
  return std::string(subject);
}

api_result<std::string> subject_of(const store& state, const http::request& request) {
  MOLDAU_API_ASSIGN(const std::string named, read_subject(request.parameter("subject")));
  return read_subject(state.resolve_alias(named));
}

api_result<scope> scope_of(const http::request& request) {
  if (request.parameters.empty() || request.parameter("subject") == ":.:") return scope();
  return read_subject(request.parameter("subject"));
}

api_result<std::int32_t> version_number_of(const http::request& request) {
  const std::string_view text = request.parameter("version");
  const auto number = text == "latest" ? -1 : connect::detail::parse<std::int32_t>(text);
  if (number == -1 || number > 0) return *number;
  return refuse(api_code::invalid_version, "A version must be a number from 1 to 2147483647, or \"latest\"");
}

std::unexpected<api_error> subject_not_found(std::string_view subject) {
  return refuse(api_code::subject_not_found, fmt::format("Subject '{}' not found.", subject));
}

std::unexpected<api_error> contexts_unsupported() {
  return refuse(api_code::invalid_subject, "Contexts aren't supported");
}

api_result<const stored_version*> version_of(const store& state, const http::request& request, bool with_deleted) {
  MOLDAU_API_ASSIGN(const std::string subject, subject_of(state, request));
  MOLDAU_API_ASSIGN(const std::int32_t number, version_number_of(request));
  if (const stored_version* const found = state.find(subject, number, with_deleted)) return found;
  if (state.versions(subject, with_deleted).empty()) return subject_not_found(subject);
  return refuse(api_code::version_not_found, fmt::format("Version {} not found.", number));
}

value effective_setting(const store& state, const scope& of, std::string_view name) {
  const value own = state.config(of);
  // As in Confluent's registry, a subject's configuration replaces the global one. These two are inherited, so that an
  // unrelated setting of a subject doesn't change how its schemas are checked.
  const bool inherits = own.is_null() || (own[name].is_null() && (name == "compatibilityLevel" || name == "normalize"));
  return inherits ? state.config({})[name] : own[name];
}

std::string effective_compatibility(const store& state, const scope& of) {
  const value level = effective_setting(state, of, "compatibilityLevel");
  return level.text().empty() ? state.default_compatibility() : std::string(level.text());
}

std::string effective_mode(const store& state, const scope& of) {
  const std::string global = state.mode({}).value_or("READWRITE");
  return global == "READONLY_OVERRIDE" ? global : state.mode(of).value_or(global);
}

api_result<void> check_writable(const store& state, const scope& of) {
  if (!effective_mode(state, of).starts_with("READONLY")) return {};
  return refuse(api_code::not_permitted,
                fmt::format("{} is in read-only mode", of ? "Subject " + *of : "The registry"));
}

contract with_configured(const store& state, const std::string& subject, const contract& own) {
  const auto configured = [&](std::string_view metadata, std::string_view rule_set) {
    return contract::of(effective_setting(state, subject, metadata), effective_setting(state, subject, rule_set));
  };
  return merged(merged(configured("defaultMetadata", "defaultRuleSet"), own),
                configured("overrideMetadata", "overrideRuleSet"));
}

}  // namespace moldau::registry
