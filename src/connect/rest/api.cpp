#include "connect/rest/api.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "connect/connector_keys.hpp"
#include "connect/rest/answers.hpp"
#include "connect/rest/json_body.hpp"
#include "core/values/percent_encoding.hpp"

namespace moldau::connect {

http::response rest_api::error_response(int status, std::string_view sentence) {
  return json_response(status, {{"error_code", status}, {"message", hide_url_secrets_in_message(sentence)}});
}

rest_api::rest_api(options chosen) : in_(std::move(chosen)) {}

void rest_api::add(http::server& to, http::method verb, std::string_view path, body what, bool for_leader) {
  in_.access.route(to, verb, path, [this, what, for_leader](const http::request& asked) -> rt::task<http::response> {
    if (for_leader && in_.ask_leader) {
      if (auto answered = co_await in_.ask_leader(asked)) co_return *std::move(answered);
    }
    auto done = co_await (this->*what)(asked);
    if (done) co_return *std::move(done);
    co_return error_response(status_of(done.error()), done.error().message);
  });
}

void rest_api::add_routes(http::server& to) {
  using enum http::method;
  add(to, get, "/", &rest_api::root);
  add(to, get, "/health", &rest_api::health);
  add(to, get, "/metrics", &rest_api::metrics);
  add(to, get, "/connectors", &rest_api::list);
  add(to, post, "/connectors", &rest_api::create, true);
  add(to, get, "/connectors/{connector}", &rest_api::show);
  add(to, del, "/connectors/{connector}", &rest_api::remove, true);
  add(to, get, "/connectors/{connector}/config", &rest_api::show_config);
  add(to, put, "/connectors/{connector}/config", &rest_api::put_config, true);
  add(to, patch, "/connectors/{connector}/config", &rest_api::patch_config, true);
  add(to, put, "/connectors/{connector}/config/compare", &rest_api::compare_config, true);
  add(to, get, "/connectors/{connector}/status", &rest_api::show_status);
  add(to, get, "/connectors/{connector}/tasks", &rest_api::show_tasks);
  add(to, get, "/connectors/{connector}/tasks/{task}/status", &rest_api::show_task_status);
  add(to, post, "/connectors/{connector}/restart", &rest_api::restart, true);
  add(to, post, "/connectors/{connector}/tasks/{task}/restart", &rest_api::restart_task);
  add(to, put, "/connectors/{connector}/pause", &rest_api::pause);
  add(to, put, "/connectors/{connector}/resume", &rest_api::resume);
  add(to, put, "/connectors/{connector}/stop", &rest_api::stop, true);
  add(to, get, "/connectors/{connector}/topics", &rest_api::topics);
  add(to, put, "/connectors/{connector}/topics/reset", &rest_api::reset_topics);
  add(to, get, "/connectors/{connector}/offsets", &rest_api::show_offsets);
  add(to, patch, "/connectors/{connector}/offsets", &rest_api::alter_offsets, true);
  add(to, del, "/connectors/{connector}/offsets", &rest_api::reset_offsets, true);
  add(to, get, "/connector-plugins", &rest_api::list_plugins);
  add(to, get, "/connector-plugins/{plugin}/config", &rest_api::show_plugin);
  add(to, put, "/connector-plugins/{plugin}/config/validate", &rest_api::check_config);
}

void rest_api::add_admin_routes(http::server& to) {
  using enum http::method;
  add(to, get, "/admin/loggers", &rest_api::list_loggers);
  add(to, get, "/admin/loggers/{logger}", &rest_api::show_logger);
  add(to, put, "/admin/loggers/{logger}", &rest_api::set_logger);
}

result<const configured_connector*> rest_api::find(std::string_view name) const {
  const configured_connector* const found = in_.configs.find(name);
  if (found == nullptr) return fail(errc::not_found, fmt::format("Connector {} not found", name));
  return found;
}

std::string rest_api::type_of(const properties& config) const {
  const auto type = in_.known.find_connector(settings({}, config).text("connector.class"));
  return type ? std::string((*type)->type_name()) : "unknown";
}

json rest_api::info_json(const std::string& name, const configured_connector& of) const {
  json tasks = json::array();
  for (std::size_t i = 0; i < of.tasks.size(); ++i) tasks.push_back({{"connector", name}, {"task", i}});
  return {{"name", name},
          {"config", without_secrets(in_.known, of.config)},
          {"tasks", std::move(tasks)},
          {"type", type_of(of.config)}};
}

result<json> rest_api::status_json(const std::string& name) const {
  const status* const known = in_.statuses.connector(name);
  if (known == nullptr) return fail(errc::not_found, fmt::format("No status found for connector {}", name));
  const configured_connector* const found = in_.configs.find(name);
  json tasks = json::array();
  for (const auto& [number, one] : in_.statuses.tasks_of(name)) {
    // What a worker said that was killed before the task was taken out of the configuration.
    if (found != nullptr && std::cmp_greater_equal(number, found->tasks.size())) continue;
    json each = {{"id", number}};
    each.update(to_json(one));
    tasks.push_back(std::move(each));
  }
  return json{{"name", name},
              {"connector", to_json(*known)},
              {"tasks", std::move(tasks)},
              {"type", found != nullptr ? type_of(found->config) : "unknown"}};
}

rest_api::answer rest_api::root(const http::request&) {
  co_return json_response(200,
                          {{"version", kafka_release}, {"commit", "moldau"}, {"kafka_cluster_id", in_.cluster_id}});
}

rest_api::answer rest_api::health(const http::request&) {
  co_return json_response(
      200, {{"status", "healthy"}, {"message", "Worker has completed startup and is ready to handle requests."}});
}

rest_api::answer rest_api::list(const http::request& asked) {
  bool expands = false;
  json names = json::array();
  json details = json::object();
  for (const auto& [name, one] : in_.configs.connectors()) {
    names.push_back(name);
    json& detail = details[name] = json::object();
    for (const auto& [key, what] : asked.query) {
      if (key != "expand") continue;
      expands = true;
      if (what == "info") detail["info"] = info_json(name, one);
      if (what == "status") {
        if (auto known = status_json(name)) detail["status"] = *std::move(known);
      }
    }
  }
  for (const auto& [key, what] : asked.query) expands |= key == "expand";
  co_return json_response(200, expands ? details : names);
}

rest_api::answer rest_api::create(const http::request& asked) {
  MOLDAU_CO_TRY_ASSIGN(const json given, read_object(asked.body));
  for (const auto& [key, unused] : given.items()) {
    if (key != "name" && key != "config" && key != "initial_state") {
      co_return fail(
          errc::invalid_argument,
          fmt::format("Unrecognized field \"{}\" (3 known properties: \"config\", \"name\", \"initial_state\")", key));
    }
  }
  if (!given.contains("config")) co_return fail(errc::invalid_argument, "The field \"config\" is missing");
  MOLDAU_CO_TRY_ASSIGN(properties config, read_properties(given["config"]));
  std::string name = given.value("name", json()).is_string() ? given["name"].get<std::string>() : "";
  if (!given.contains("name") && config.contains("name")) name = config["name"];
  std::optional<target_state> target;
  if (given.contains("initial_state") && !given["initial_state"].is_null()) {
    const std::string text = given["initial_state"].is_string() ? given["initial_state"].get<std::string>() : "";
    target = parse_target_state(text);
    if (!target) co_return fail(errc::invalid_argument, fmt::format("There is no initial_state '{}'", text));
  }
  if (in_.configs.find(name) != nullptr) {
    co_return fail(errc::already_exists, fmt::format("Connector {} already exists", name));
  }
  co_return co_await store(std::move(name), std::move(config), target, 201);
}

rt::task<result<void>> rest_api::put(std::string name, properties config, std::optional<target_state> target) {
  const auto own = config.try_emplace("name", name).first;
  if (own->second != name) {
    co_return fail(errc::invalid_argument,
                   fmt::format("Connector name configuration ({}) doesn't match connector name in the URL ({})",
                               own->second, name));
  }
  const configured_connector* const before = in_.configs.find(name);
  MOLDAU_CO_TRY(keep_secrets(in_.known, config, before != nullptr ? before->config : properties()));
  auto checked =
      co_await in_.home.offload([&] { return validate_connector(in_.known, in_.config, config, in_.resolve); });
  if (!checked) co_return std::unexpected(checked.error());
  if (const auto errors = checked->errors(); !errors.empty()) {
    std::string why =
        fmt::format("Connector configuration is invalid and contains the following {} error(s):", errors.size());
    for (const std::string& one : errors) why += "\n" + one;
    why +=
        "\nYou can also find the above list of errors at the endpoint "
        "`/connector-plugins/{connectorType}/config/validate`";
    co_return fail(errc::invalid_argument, std::move(why));
  }
  MOLDAU_CO_TRY(co_await in_.configs.put_connector(name, std::move(config), target));
  if (!in_.waits_for_start) co_return result<void>();
  co_return co_await in_.work.settled(name, std::chrono::seconds(90));
}

rest_api::answer rest_api::store(std::string name, properties config, std::optional<target_state> target, int status) {
  MOLDAU_CO_TRY(check_config_size(config));
  MOLDAU_CO_TRY(co_await put(name, std::move(config), target));
  MOLDAU_CO_TRY_ASSIGN(const configured_connector* const stored, find(name));
  http::response out = json_response(status, info_json(name, *stored));
  if (status == 201) out.headers.emplace_back("Location", "/connectors/" + values::percent_encode(name));
  co_return out;
}

rest_api::answer rest_api::show(const http::request& asked) {
  const std::string name(asked.parameter("connector"));
  MOLDAU_CO_TRY_ASSIGN(const configured_connector* const found, find(name));
  co_return json_response(200, info_json(name, *found));
}

rest_api::answer rest_api::show_config(const http::request& asked) {
  MOLDAU_CO_TRY_ASSIGN(const configured_connector* const found, find(asked.parameter("connector")));
  co_return json_response(200, without_secrets(in_.known, found->config));
}

rest_api::answer rest_api::put_config(const http::request& asked) {
  const std::string name(asked.parameter("connector"));
  MOLDAU_CO_TRY_ASSIGN(const json given, read_object(asked.body));
  MOLDAU_CO_TRY_ASSIGN(properties config, read_properties(given));
  MOLDAU_CO_TRY_ASSIGN(http::response out,
                       co_await store(name, config, std::nullopt, in_.configs.find(name) == nullptr ? 201 : 200));
  if (asked.query_value("warnings") != "true") co_return out;
  const auto warnings = co_await in_.home.offload([&] {
    const auto type = in_.known.find_connector(config["connector.class"]);
    return type ? ignored_connector_keys(in_.known, **type, config) : std::vector<std::string>();
  });
  json body = json::parse(out.body);
  body["warnings"] = warnings;
  out.body = json_response(200, body).body;
  co_return out;
}

rest_api::answer rest_api::patch_config(const http::request& asked) {
  const std::string name(asked.parameter("connector"));
  MOLDAU_CO_TRY_ASSIGN(const json given, read_object(asked.body));
  MOLDAU_CO_TRY_ASSIGN(const configured_connector* const found, find(name));
  properties config = found->config;
  for (const auto& [key, text] : given.items()) {
    if (text.is_null()) {
      config.erase(key);
    } else if (!text.is_string() || text.get<std::string>() != hidden) {
      config.insert_or_assign(key, text.is_string() ? text.get<std::string>() : text.dump());
    }
  }
  co_return co_await store(name, std::move(config), std::nullopt, 200);
}

/// Not in Kafka, whose workers show every value. `moldau apply` learns from it whether a masked one has changed.
rest_api::answer rest_api::compare_config(const http::request& asked) {
  MOLDAU_CO_TRY_ASSIGN(const json given, read_object(asked.body));
  MOLDAU_CO_TRY_ASSIGN(const properties values, read_properties(given));
  MOLDAU_CO_TRY_ASSIGN(const configured_connector* const found, find(asked.parameter("connector")));
  json out = json::object();
  for (const auto& [key, text] : values) {
    const auto stored = found->config.find(key);
    out[key] = stored != found->config.end() && stored->second == text;
  }
  co_return json_response(200, out);
}

rest_api::answer rest_api::remove(const http::request& asked) {
  const std::string name(asked.parameter("connector"));
  MOLDAU_CO_TRY(find(name));
  MOLDAU_CO_TRY(co_await in_.configs.remove_connector(name));
  for (const std::string& topic : in_.statuses.topics_of(name)) in_.statuses.forget_topic(name, topic);
  static_cast<void>(co_await in_.work.settled(name, std::chrono::seconds(30)));
  co_return empty_response(204);
}

rest_api::answer rest_api::show_status(const http::request& asked) {
  MOLDAU_CO_TRY_ASSIGN(json known, status_json(std::string(asked.parameter("connector"))));
  co_return json_response(200, known);
}

rest_api::answer rest_api::show_tasks(const http::request& asked) {
  const std::string name(asked.parameter("connector"));
  MOLDAU_CO_TRY_ASSIGN(const configured_connector* const found, find(name));
  json out = json::array();
  for (std::size_t i = 0; i < found->tasks.size(); ++i) {
    properties all = found->config;
    for (const auto& [key, text] : found->tasks[i]) all.insert_or_assign(key, text);
    properties shown = without_secrets(in_.known, all);
    std::erase_if(shown, [&](const auto& one) { return !found->tasks[i].contains(one.first); });
    out.push_back({{"id", {{"connector", name}, {"task", i}}}, {"config", std::move(shown)}});
  }
  co_return json_response(200, out);
}

rest_api::answer rest_api::show_task_status(const http::request& asked) {
  const task_id which{std::string(asked.parameter("connector")), read_task(asked)};
  const status* const known = in_.statuses.task(which);
  if (known == nullptr) co_return fail(errc::not_found, fmt::format("No status found for task {}", which.text()));
  json out = {{"id", which.number}};
  out.update(to_json(*known));
  co_return json_response(200, out);
}

rest_api::answer rest_api::restart(const http::request& asked) {
  const std::string name(asked.parameter("connector"));
  const auto flag = [&](std::string_view key) { return asked.query_value(key).value_or("false") == "true"; };
  const restart_request wanted{name, flag("includeTasks"), flag("onlyFailed")};
  if (in_.configs.find(name) == nullptr) co_return fail(errc::not_found, fmt::format("Unknown connector: {}", name));
  const bool is_plain = !wanted.include_tasks && !wanted.only_failed;
  json plan;
  if (!is_plain) {
    MOLDAU_CO_TRY_ASSIGN(plan, status_json(name));
    const auto mark = [&](json& one) {
      if (wanted.only_failed && one["state"] != "FAILED") return;
      one["state"] = "RESTARTING";
      one.erase("trace");
    };
    mark(plan["connector"]);
    if (wanted.include_tasks) {
      for (json& one : plan["tasks"]) mark(one);
    }
  }
  MOLDAU_CO_TRY(co_await in_.configs.ask_restart(wanted));
  if (!is_plain) co_return json_response(202, plan);
  if (in_.waits_for_start) MOLDAU_CO_TRY(co_await in_.work.settled(name, std::chrono::seconds(90)));
  co_return empty_response(204);
}

rest_api::answer rest_api::restart_task(const http::request& asked) {
  const task_id which{std::string(asked.parameter("connector")), read_task(asked)};
  const configured_connector* const found = in_.configs.find(which.connector);
  if (found == nullptr) co_return fail(errc::not_found, fmt::format("Connector {} not found", which.connector));
  if (which.number < 0 || static_cast<std::size_t>(which.number) >= found->tasks.size()) {
    co_return fail(errc::not_found, fmt::format("Task {} not found", which.text()));
  }
  const status* const known = in_.statuses.task(which);
  if (in_.ask_worker && !in_.work.runs(which) && known != nullptr) {
    if (auto answered = co_await in_.ask_worker(known->worker_id, asked)) co_return *std::move(answered);
  }
  in_.work.restart_task(which);
  co_return empty_response(204);
}

rest_api::answer rest_api::set_target(const http::request& asked, target_state target, int status) {
  const std::string name(asked.parameter("connector"));
  if (in_.configs.find(name) == nullptr) co_return fail(errc::not_found, fmt::format("Unknown connector {}", name));
  MOLDAU_CO_TRY(co_await in_.configs.put_target(name, target));
  if (status == 204) static_cast<void>(co_await in_.work.settled(name, std::chrono::seconds(90)));
  co_return empty_response(status);
}
rest_api::answer rest_api::pause(const http::request& asked) {
  return set_target(asked, target_state::paused, 202);
}
rest_api::answer rest_api::resume(const http::request& asked) {
  return set_target(asked, target_state::started, 202);
}
rest_api::answer rest_api::stop(const http::request& asked) {
  return set_target(asked, target_state::stopped, 204);
}

rest_api::answer rest_api::topics(const http::request& asked) {
  const std::string name(asked.parameter("connector"));
  if (!in_.config.flag("topic.tracking.enable")) co_return fail(errc::policy_violation, "Topic tracking is disabled.");
  co_return json_response(200, {{name, {{"topics", in_.statuses.topics_of(name)}}}});
}

rest_api::answer rest_api::reset_topics(const http::request& asked) {
  const std::string name(asked.parameter("connector"));
  if (!in_.config.flag("topic.tracking.enable")) co_return fail(errc::policy_violation, "Topic tracking is disabled.");
  if (!in_.config.flag("topic.tracking.allow.reset")) {
    co_return fail(errc::policy_violation, "Topic tracking reset is disabled.");
  }
  for (const std::string& topic : in_.statuses.topics_of(name)) in_.statuses.forget_topic(name, topic);
  co_return empty_response(202);
}

}  // namespace moldau::connect
