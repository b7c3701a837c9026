#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "connect/metrics.hpp"
#include "connect/rest/answers.hpp"
#include "connect/rest/api.hpp"
#include "connect/rest/json_body.hpp"

namespace moldau::connect {

rest_api::answer rest_api::list_plugins(const http::request& asked) {
  const bool only_connectors = asked.query_value("connectorsOnly").value_or("true") != "false";
  const auto all = co_await in_.home.offload([&] { return in_.known.all(); });
  json out = json::array();
  const auto add_type = [&](std::string_view type, const auto& fits) {
    for (const plugin* one : all) {
      if (fits(*one)) out.push_back({{"class", one->class_name}, {"type", type}, {"version", one->version}});
    }
  };
  const auto add_kind = [&](std::string_view type, abi::plugin_kind kind) {
    add_type(type, [kind](const plugin& one) { return one.kind == kind; });
  };
  add_kind("sink", abi::plugin_kind::sink);
  add_kind("source", abi::plugin_kind::source);
  if (only_connectors) co_return json_response(200, out);
  add_kind("transformation", abi::plugin_kind::transform);
  add_kind("predicate", abi::plugin_kind::predicate);
  const auto is_converter = [](const plugin& one) { return one.kind == abi::plugin_kind::converter; };
  add_type("converter", [&](const plugin& one) { return is_converter(one) && one.is_for_records; });
  add_type("header_converter", [&](const plugin& one) { return is_converter(one) && one.is_for_headers; });
  co_return json_response(200, out);
}

rest_api::answer rest_api::show_plugin(const http::request& asked) {
  const std::string name(asked.parameter("plugin"));
  const auto keys = co_await in_.home.offload([&]() -> result<std::vector<listed_key>> {
    const plugin* const found = in_.known.find_any(name);
    if (found == nullptr) return fail(errc::not_found, fmt::format("Unknown plugin {}.", name));
    return listed(in_.known, *found);
  });
  if (!keys) co_return std::unexpected(keys.error());
  json out = json::array();
  for (const listed_key& one : *keys) out.push_back(definition_json(one));
  co_return json_response(200, out);
}

rest_api::answer rest_api::check_config(const http::request& asked) {
  const std::string name(asked.parameter("plugin"));
  MOLDAU_CO_TRY_ASSIGN(const json given, read_object(asked.body));
  MOLDAU_CO_TRY_ASSIGN(properties config, read_properties(given));
  MOLDAU_CO_TRY(check_config_size(config));
  const configured_connector* const before = in_.configs.find(settings({}, config).text("name"));
  if (before != nullptr) MOLDAU_CO_TRY(keep_secrets(in_.known, config, before->config));
  const auto checked = co_await in_.home.offload([&]() -> result<json> {
    MOLDAU_TRY_ASSIGN(const validation all, validate_connector(in_.known, in_.config, config, in_.resolve));
    MOLDAU_TRY_ASSIGN(const plugin* const included, in_.known.find_connector(all.class_name));
    if (!included->answers_to(name)) {
      return fail(errc::invalid_argument,
                  fmt::format("Included connector type {} does not match request type {}", all.class_name, name));
    }
    return all.to_json();
  });
  if (!checked) co_return std::unexpected(checked.error());
  co_return json_response(200, *checked);
}

json rest_api::logger_json() const {
  return {{"level", level_text(in_.home.log().level())},
          {"last_modified", level_changed_ms_ > 0 ? json(level_changed_ms_) : json()}};
}

void rest_api::level_changed() {
  level_changed_ms_ = in_.home.wall_ms();
}

rest_api::answer rest_api::list_loggers(const http::request&) {
  json out = json::object();
  for (const std::string& name : loggers_) out[name] = logger_json();
  co_return json_response(200, out);
}

rest_api::answer rest_api::show_logger(const http::request& asked) {
  if (!loggers_.contains(asked.parameter("logger"))) {
    co_return fail(errc::not_found, fmt::format("Logger {} not found.", asked.parameter("logger")));
  }
  co_return json_response(200, logger_json());
}

rest_api::answer rest_api::set_logger(const http::request& asked) {
  const std::string name(asked.parameter("logger"));
  MOLDAU_CO_TRY_ASSIGN(const json given, read_object(asked.body));
  if (!given.contains("level") || !given["level"].is_string()) {
    co_return fail(errc::invalid_argument, "Desired 'level' parameter was not specified in request.");
  }
  const auto level = parse_level(given["level"].get<std::string>());
  if (!level)
    co_return fail(errc::not_found, fmt::format("invalid log level '{}'.", given["level"].get<std::string>()));
  if (asked.query_value("scope").value_or("worker") == "cluster") {
    MOLDAU_CO_TRY(co_await in_.configs.put_level(name, std::string(level_text(*level))));
    co_return empty_response(204);
  }
  loggers_.insert(name);
  if (in_.home.log().level() == *level) co_return json_response(200, json::array());
  // All loggers write to one log, which has one level.
  in_.home.log().set_level(*level);
  level_changed();
  co_return json_response(200, json(loggers_));
}

rest_api::answer rest_api::metrics(const http::request&) {
  const metrics_source from{.work = in_.work,
                            .statuses = in_.statuses,
                            .configs = in_.configs,
                            .known = in_.known,
                            .is_rebalancing = in_.is_rebalancing && in_.is_rebalancing()};
  co_return http::response{.content_type = "text/plain; version=0.0.4; charset=utf-8",
                           .body = metrics_text(from) + kafka_metrics_text(from) +
                                   (in_.more_metrics != nullptr ? in_.more_metrics->text() : "")};
}

}  // namespace moldau::connect
