#include "sink_config.hpp"

#include "core/values/common_settings.hpp"
#include "keys.hpp"

namespace moldau::connectors::http {
namespace {

using connect::config_mistake;
using connect::settings;

std::string check_url_template(std::string_view text) {
  const auto url = record_template::parse(connect::detail::trim(text));
  if (!url) return url.error().message;
  const std::string& fixed = url->prefix();
  if (origin_of(fixed).empty() || connect::detail::trim(text).find_first_of(" #") != std::string_view::npos) {
    return "Expected a valid HTTP or HTTPS URL without spaces or a fragment, and with a fixed host";
  }
  const bool has_fixed_host = fixed.find_first_of("/?", fixed.find("://") + 3) != std::string::npos;
  return has_fixed_host || !url->has_placeholders() ? "" : "Placeholders are only allowed in the path and the query";
}

void check_connection(const settings& with, const sink_options& options, std::vector<config_mistake>& out) {
  const std::string url = options.url.has_placeholders() ? origin_of(options.url.prefix()) + "/" : options.url.prefix();
  // Any response will do: few APIs implement OPTIONS, and every other method might change something.
  connect::properties once = with.all();
  once["retry.on.status.codes"] = "";
  endpoint api(settings({}, std::move(once)), url);
  const auto response = api.send({.method = "OPTIONS", .target = url});
  if (response || api.is_throttled() || values::common::waits_out(with, response.error())) return;
  const std::string& message = response.error().message;
  out.push_back({response.error().code == errc::sasl_authentication_failed ? "auth.type" : "http.api.url",
                 "Could not connect: " + message.substr(0, message.rfind("; retrying in"))});
}

}  // namespace

connect::config_definition sink_definition() {
  connect::config_definition out = {
      {.name = "http.api.url",
       .is_required = true,
       .importance = connect::importance::high,
       .doc = "The URL, with placeholders such as ${topic} and ${key}",
       .check = check_url_template},
      choice_key("request.method", {"POST", "PUT", "PATCH"}, "The method"),
      secret_key("headers", "Name: value|Name: value, with the same placeholders"),
      choice_key("request.body.format", {"json", "string"}, "string sends text and bytes as they are"),
      number_key("batch.max.size", "1", 1, "The most records in one request"),
      number_key("batch.max.bytes", "1048576", 1, "A batch ends before its body exceeds this size"),
      {.name = "batch.json.as.array",
       .type = connect::config_type::boolean,
       .doc = "Send a JSON array; the default if batch.max.size is above 1"},
      text_key("batch.prefix", "", "Text before the records"),
      text_key("batch.separator", ",", "Text between the records"),
      text_key("batch.suffix", "", "Text after the records"),
      choice_key("behavior.on.null.values", {"ignore", "log", "delete", "fail"}, "The handling of tombstones"),
      status_set::key("report.on.status.codes", "400,409,413,414,422,431", "The statuses that refuse a record")};
  for (connect::config_key& one : out) one.group = "Sink";
  endpoint::define(out);
  return out;
}

std::vector<config_mistake> check_sink(const settings& with) {
  std::vector<config_mistake> out;
  if (!are_keys_valid(sink_definition(), with)) return out;
  const auto options = sink_options::from(with);
  if (!options) return {{"headers", options.error().message}};
  endpoint::check(with, parse_headers(with.text("headers"), with.text("header.separator")).value(), out);
  if (options->nulls == null_behavior::remove && !options->url.depends_on_record()) {
    out.push_back({"behavior.on.null.values", "delete needs a placeholder such as ${key} in http.api.url"});
  }
  for (const char* key : {"regex.patterns", "regex.replacements"}) {
    if (!with.text(key).empty()) out.push_back({key, std::string(key) + " isn't supported: use transforms"});
  }
  if (out.empty()) check_connection(with, *options, out);
  return out;
}

result<sink_options> sink_options::from(const settings& with) {
  sink_options out;
  MOLDAU_TRY_ASSIGN(out.url, record_template::parse(connect::detail::trim(with.text("http.api.url"))));
  out.method = upper_case_choice(with, "request.method");
  out.writes_json = has_choice(with, "request.body.format", "json");
  out.batch_records = static_cast<std::size_t>(with.integer("batch.max.size"));
  out.batch_bytes = static_cast<std::size_t>(with.integer("batch.max.bytes"));
  out.prefix = with.text("batch.prefix");
  out.separator = with.text("batch.separator");
  out.suffix = with.text("batch.suffix");
  const bool is_array_by_default =
      out.writes_json && out.batch_records > 1 && out.separator == "," && out.prefix.empty() && out.suffix.empty();
  if (with.has("batch.json.as.array") ? with.flag("batch.json.as.array") : is_array_by_default) {
    out.prefix += '[';
    out.suffix.insert(0, "]");
  }
  if (has_choice(with, "behavior.on.null.values", "log")) out.nulls = null_behavior::log;
  if (has_choice(with, "behavior.on.null.values", "delete")) out.nulls = null_behavior::remove;
  if (has_choice(with, "behavior.on.null.values", "fail")) out.nulls = null_behavior::fail;
  out.refusal_statuses = status_set::parse(with.text("report.on.status.codes")).value_or(status_set());

  MOLDAU_TRY_ASSIGN(http_headers headers, parse_headers(with.text("headers"), with.text("header.separator")));
  if (!has_header(headers, "Content-Type")) {
    const char* const json_type = out.separator == "\n" ? "application/x-ndjson" : "application/json";
    headers.emplace_back("Content-Type", out.writes_json ? json_type : "text/plain; charset=utf-8");
  }
  for (const auto& [name, text] : headers) {
    MOLDAU_TRY_ASSIGN(record_template parsed, record_template::parse(text));
    out.headers.emplace_back(name, std::move(parsed));
  }
  return out;
}

}  // namespace moldau::connectors::http
