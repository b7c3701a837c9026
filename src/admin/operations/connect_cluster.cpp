#include "admin/operations/connect_cluster.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "admin/operations/view_class.hpp"
#include "connect/plain_trace.hpp"
#include "connect/url_secrets.hpp"
#include "core/values/json.hpp"
#include "core/values/percent_encoding.hpp"
#include "moldau/connect/config.hpp"

namespace moldau::operations {
namespace {

/// Kafka Connect's own limit: a validation may connect to a database, and a change waits for a rebalance.
constexpr std::int64_t change_timeout_ms = 90'000;
constexpr std::size_t problem_length_max = 500;

/// "/<collection>/<name>". Servers and proxies resolve "." and ".." even when they are percent-encoded.
result<std::string> path_of(std::string_view collection, std::string_view name) {
  if (name.empty() || name == "." || name == "..") {
    return fail(errc::invalid_argument, fmt::format("Connect's REST API can't address the name '{}'.", name));
  }
  return fmt::format("/{}/{}", collection, values::percent_encode(name));
}

result<json> read_worker_response(const std::string& url, const http::response& response) {
  json body = json::parse(response.body, nullptr, false);
  if (response.status / 100 == 2) {
    if (response.body.empty()) return json();
    if (body.is_discarded()) return fail(errc::malformed, fmt::format("The response of {} isn't JSON.", url));
    return body;
  }
  if (response.status == 401) {
    return fail(errc::sasl_authentication_failed, fmt::format("{} refused the login: see --connect-user.", url));
  }
  const std::string message = connect::hide_url_secrets_in_message(text_member(body, "message"));
  const errc code = response.status == 400 || response.status == 422 ? errc::invalid_argument
                    : response.status == 404                         ? errc::not_found
                    : response.status == 409                         ? errc::already_exists
                                                                     : errc::unknown_server_error;
  return fail(code, message.empty() ? fmt::format("{} responded with status {}.", url, response.status) : message);
}

bool is_worker_silent(const error& why) {
  return why.code == errc::network_exception || why.code == errc::timed_out;
}

connector_config config_of(const json& object) {
  connector_config out;
  for (const auto& [name, value] : object.items()) {
    if (value.is_string()) out[name] = value.get<std::string>();
  }
  return out;
}

std::string config_value(const connector_config& config, const std::string& name) {
  const auto found = config.find(name);
  return found == config.end() ? "" : std::string(connect::detail::trim(found->second));
}

result<void> set_connector_name(connector_config& config, const std::string& name) {
  if (config.try_emplace("name", name).first->second == name) return {};
  return fail(errc::invalid_argument, fmt::format("The configuration's name differs from '{}'.", name));
}

/// Takes the masked configuration: a hash of secrets would allow guessing them.
std::string revision_of(const connector_config& shown) {
  return fmt::format("{:x}", std::hash<std::string>()(json_text(shown)));
}

/// A type that this release doesn't know counts as text.
connect::config_type type_named(std::string_view name) {
  const auto* const found = std::ranges::find(connect::config_type_names, name);
  if (found == connect::config_type_names.end()) return connect::config_type::string;
  return static_cast<connect::config_type>(found - connect::config_type_names.begin());
}

json setting_view(const json& definition) {
  json out = json::object();
  for (const char* name : {"name", "type", "importance", "documentation", "group", "display_name"}) {
    out[name] = or_null(text_member(definition, name));
  }
  out["required"] = member(definition, "required") == true;
  const json& fallback = member(definition, "default_value");
  out["default"] = fallback.is_string() && out["type"] != "PASSWORD" ? fallback : json();
  return out;
}

json state_view(const json& part) {
  return {{"state", or_null(text_member(part, "state"))},
          {"worker", or_null(text_member(part, "worker_id"))},
          {"trace", or_null(connect::plain_trace(text_member(part, "trace")))}};
}

/// Adds a problem if the connector or task has failed, or has no worker. Returns whether it has failed.
bool check_state(const json& part, std::string_view subject, std::vector<std::string>& problems) {
  const std::string state = text_member(part, "state");
  const std::string trace = connect::plain_trace(text_member(part, "trace"));
  const std::string reason = trace.substr(0, std::min(trace.find('\n'), problem_length_max));
  if (state == "FAILED") {
    problems.push_back(fmt::format("{} has failed{}{}", subject, reason.empty() ? "." : ": ", reason));
  } else if (state == "UNASSIGNED") {
    problems.push_back(fmt::format("{} has no worker.", subject));
  } else if (!reason.empty() && !reason.starts_with("Note:")) {
    // A task of moldau's that makes no progress gives the reason.
    problems.push_back(fmt::format("{}: {}", subject, reason));
  }
  return state == "FAILED";
}

}  // namespace

json connector_view(std::size_t connect, const connector_sample& connector) {
  return {{"connect", connect},
          {"name", connector.name},
          {"type", connector.type},
          {"class", connector.class_name},
          {"state", connector.state},
          {"tasks", connector.tasks},
          {"failed_tasks", connector.failed_tasks},
          {"problems", connector.problems}};
}

/// Workers use the statuses 409 and 500 for lasting failures too, so only the text tells.
bool is_worker_rebalancing(const error& why) {
  return why.message.starts_with("Cannot complete request") || why.message.contains("a rebalance is expected");
}

connect_cluster::connect_cluster(std::size_t id, std::vector<std::string> urls, worker_transport send,
                                 std::int64_t timeout_ms)
    : id_(id), urls_(std::move(urls)), send_(std::move(send)), timeout_ms_(timeout_ms) {}

result<json> connect_cluster::call(const std::string& verb, const std::string& target, const json& body) {
  const bool is_read = verb == "GET";
  const std::size_t first = current_;
  for (std::size_t attempt = 0;; ++attempt) {
    const std::size_t worker = (first + attempt) % urls_.size();
    const auto response = send_({.url = urls_[worker],
                                 .verb = verb,
                                 .target = target,
                                 .body = body.is_null() ? "" : json_text(body),
                                 .timeout_ms = is_read ? timeout_ms_ : std::max(timeout_ms_, change_timeout_ms)});
    if (response) {
      current_ = worker;
      return read_worker_response(urls_[worker], *response);
    }
    // A change isn't repeated: it may have been made.
    if (!is_read || attempt + 1 == urls_.size()) return std::unexpected(response.error());
  }
}

result<json> connect_cluster::call_with_secrets(const std::string& verb, const std::string& target, const json& body,
                                                const connector_config& config) {
  auto response = call(verb, target, body);
  if (response || is_worker_silent(response.error())) return response;
  definition_cache cache;
  return fail(response.error().code,
              hide_secrets_in(response.error().message, config, find_secret_keys(config, cache)));
}

result<connector_config> connect_cluster::stored_config(const std::string& name) {
  MOLDAU_TRY_ASSIGN(const std::string path, path_of("connectors", name));
  MOLDAU_TRY_ASSIGN(const json config, call("GET", path + "/config"));
  return config_of(config);
}

result<json> connect_cluster::definitions(const std::string& class_name, bool is_connector) {
  MOLDAU_TRY_ASSIGN(const std::string path, path_of("connector-plugins", class_name));
  auto listed = call("GET", path + "/config");
  if (listed && !listed->is_array()) return fail(errc::malformed, "The plug-in's definition isn't a list.");
  if (listed || !is_connector || listed.error().code != errc::not_found) return listed;
  // Before Kafka 3.2 only a validation returns the definitions, and a sink's needs a topic.
  const auto checked = call("PUT", path + "/config/validate", {{"connector.class", class_name}, {"topics", "any"}});
  if (!checked || !member(*checked, "configs").is_array()) return listed;
  json out = json::array();
  for (const json& one : member(*checked, "configs")) out.push_back(member(one, "definition"));
  return out;
}

secret_keys connect_cluster::find_secret_keys(const connector_config& config, definition_cache& cache) {
  secret_keys out;
  const auto add = [&](const std::string& class_key, const std::string& prefix) {
    const std::string class_name = config_value(config, class_key);
    if (class_name.empty()) return;
    const auto [types, is_new] = cache.try_emplace(class_name);
    if (is_new) {
      if (const auto all = definitions(class_name, prefix.empty())) {
        types->second.emplace();
        for (const json& one : *all) (*types->second)[text_member(one, "name")] = type_named(text_member(one, "type"));
      }
    }
    if (types->second) {
      for (const auto& [name, type] : *types->second) out.types.define(prefix + name, type);
    } else if (prefix.empty()) {
      out.is_complete = false;
    } else {
      out.types.define(prefix + "*", connect::config_type::password);
      out.types.define(class_key, connect::config_type::class_name);
    }
  };
  add("connector.class", "");
  for (const std::string role : {"key.converter", "value.converter", "header.converter"}) add(role, role + ".");
  for (const std::string list : {"transforms", "predicates"}) {
    for (const std::string& alias : connect::detail::split(config_value(config, list))) {
      add(fmt::format("{}.{}.type", list, alias), fmt::format("{}.{}.", list, alias));
    }
  }
  return out;
}

result<connector_sample> connect_cluster::summarize(const std::string& name, json& status,
                                                    const connector_config& config, definition_cache& cache) {
  // A new connector has no status yet.
  if (!status.is_object()) status = {{"connector", {{"state", "UNASSIGNED"}}}};
  if (!status["tasks"].is_array()) status["tasks"] = json::array();
  const auto hide_in_trace = [&](json& part) {
    std::string trace = text_member(part, "trace");
    // A view shares its decoder with the command line, but has a property for that flag.
    constexpr std::string_view flag = "--value-type ";
    if (const std::size_t at = trace.find(flag); at != std::string::npos && config.contains("view.query"))
      trace.replace(at, flag.size(), "the view's property view.value.type=");
    if (!trace.empty()) part["trace"] = hide_secrets_in(trace, config, find_secret_keys(config, cache));
  };
  connector_sample out{.name = name,
                       .type = text_member(status, "type"),
                       .class_name = config_value(config, "connector.class"),
                       .state = text_member(status["connector"], "state"),
                       .tasks = status["tasks"].size()};
  if (out.type != "source" && out.type != "sink") out.type = "unknown";
  hide_in_trace(status["connector"]);
  check_state(status["connector"], "The connector", out.problems);
  for (json& task : status["tasks"]) {
    hide_in_trace(task);
    if (check_state(task, "Task " + json_text(member(task, "id")), out.problems)) ++out.failed_tasks;
  }

  if (is_view_class(out.class_name)) {
    out.topics.insert(config_value(config, "view.name"));
    out.dead_letter_topic = config_value(config, "errors.deadletterqueue.topic.name");
    return out;
  }
  const bool names_inputs = config.contains("topics") || config.contains("topics.regex");
  if (out.type == "sink" || (out.type == "unknown" && names_inputs)) {
    out.group = config_value(config, "consumer.override.group.id");
    if (out.group.empty()) out.group = "connect-" + name;
    out.dead_letter_topic = config_value(config, "errors.deadletterqueue.topic.name");
    for (const std::string& topic : connect::detail::split(config_value(config, "topics"))) {
      if (!topic.empty()) out.topics.insert(topic);
    }
    // Its group tells the topics of a pattern.
    return out;
  }
  if (const auto path = path_of("connectors", name)) {
    const auto active = call("GET", *path + "/topics");
    if (!active && is_worker_silent(active.error())) return std::unexpected(active.error());
    const json tracked = active.value_or(json());
    for (const json& topic : member(member(tracked, name), "topics")) {
      if (topic.is_string()) out.topics.insert(topic.get<std::string>());
    }
  }
  // The source has written nothing yet, or the worker doesn't track topics. A transform could route records elsewhere.
  if (out.topics.empty() && config_value(config, "transforms").empty()) {
    for (const char* key : {"topic", "kafka.topic"}) {
      if (const std::string topic = config_value(config, key); !topic.empty()) out.topics.insert(topic);
    }
  }
  return out;
}

result<connect_sample> connect_cluster::take_sample() {
  MOLDAU_TRY_ASSIGN(const json all, call("GET", "/connectors?expand=status&expand=info"));
  if (!all.is_object()) return fail(errc::malformed, "The response isn't that of a Connect worker from Kafka 2.3 on.");
  connect_sample out;
  definition_cache cache;
  for (const auto& [name, one] : all.items()) {
    json status = member(one, "status");
    const connector_config config = config_of(member(member(one, "info"), "config"));
    MOLDAU_TRY_ASSIGN(connector_sample connector, summarize(name, status, config, cache));
    out.push_back(std::move(connector));
  }
  return out;
}

result<json> connect_cluster::describe(const std::string& name) {
  MOLDAU_TRY_ASSIGN(const std::string path, path_of("connectors", name));
  MOLDAU_TRY_ASSIGN(const connector_config config, stored_config(name));
  auto found = call("GET", path + "/status");
  if (!found && found.error().code != errc::not_found) return found;
  json status = found.value_or(json());
  definition_cache cache;
  MOLDAU_TRY_ASSIGN(connector_sample connector, summarize(name, status, config, cache));

  json out = connector_view(id_, connector);
  out.update(state_view(status["connector"]));
  out["tasks"] = json::array();
  for (const json& task : status["tasks"]) {
    out["tasks"].push_back(state_view(task));
    out["tasks"].back()["id"] = member(task, "id");
  }
  const connector_config shown = hide_secrets(config, find_secret_keys(config, cache));
  out["config"] = shown;
  out["revision"] = revision_of(shown);
  out["topics"] = connector.topics;
  out["group"] = or_null(connector.group);
  out["dead_letters"] = nullptr;
  if (!connector.dead_letter_topic.empty())
    out["dead_letters"] = {{"topic", connector.dead_letter_topic}, {"records", nullptr}};
  return out;
}

result<json> connect_cluster::list_plugins() {
  MOLDAU_TRY_ASSIGN(const json all, call("GET", "/connector-plugins"));
  json plugins = json::array();
  for (const json& one : all) {
    plugins.push_back({{"class", text_member(one, "class")},
                       {"type", text_member(one, "type")},
                       {"version", or_null(text_member(one, "version"))}});
  }
  return json{{"plugins", std::move(plugins)}};
}

result<json> connect_cluster::describe_plugin(const std::string& class_name) {
  MOLDAU_TRY_ASSIGN(const json all, definitions(class_name, true));
  json fields = json::array();
  for (const json& one : all) fields.push_back(setting_view(one));
  return json{{"fields", std::move(fields)}};
}

result<std::map<std::string, bool>> connect_cluster::compare(const std::string& name, const connector_config& values) {
  MOLDAU_TRY_ASSIGN(const std::string path, path_of("connectors", name));
  MOLDAU_TRY_ASSIGN(const connector_config stored, stored_config(name));
  std::map<std::string, bool> out;
  connector_config masked;
  for (const auto& [setting, value] : values) {
    const auto found = stored.find(setting);
    if (found != stored.end() && found->second.contains(connect::hidden)) {
      masked[setting] = value;
    } else {
      out[setting] = found != stored.end() && found->second == value;
    }
  }
  // Only moldau's workers mask values.
  if (masked.empty()) return out;
  MOLDAU_TRY_ASSIGN(const json equal, call_with_secrets("PUT", path + "/config/compare", masked, masked));
  for (const auto& [setting, value] : masked) {
    if (member(equal, setting).is_boolean()) out[setting] = member(equal, setting).get<bool>();
  }
  return out;
}

result<json> connect_cluster::validate(const std::string& name, connector_config config) {
  const std::string class_name = config_value(config, "connector.class");
  if (class_name.empty()) return fail(errc::invalid_argument, "The configuration has no connector.class.");
  MOLDAU_TRY_ASSIGN(const std::string path, path_of("connector-plugins", class_name));
  connector_config stored;
  // A form is validated before it has a name.
  if (!name.empty()) {
    MOLDAU_TRY(set_connector_name(config, name));
    auto found = stored_config(name);
    if (!found && found.error().code != errc::not_found) return std::unexpected(found.error());
    stored = found.value_or(stored);
  }
  definition_cache cache;
  MOLDAU_TRY_ASSIGN(const connector_config whole,
                    restore_secrets(std::move(config), stored, find_secret_keys(stored, cache)));
  MOLDAU_TRY_ASSIGN(const json checked, call_with_secrets("PUT", path + "/config/validate", whole, whole));
  const secret_keys keys = find_secret_keys(whole, cache);
  const auto without_secrets = [&](const json& texts) {
    json out = json::array();
    for (const json& text : texts) {
      if (text.is_string()) out.push_back(hide_secrets_in(text.get<std::string>(), whole, keys));
    }
    return out;
  };
  json fields = json::array();
  std::size_t error_count = 0;
  for (const json& one : member(checked, "configs")) {
    const json& value = member(one, "value");
    json field = setting_view(member(one, "definition"));
    // Kafka Connect reports errors in client overrides without a definition.
    if (field["name"].is_null()) field["name"] = text_member(value, "name");
    field["errors"] = without_secrets(member(value, "errors"));
    field["recommended"] = without_secrets(member(value, "recommended_values"));
    field["visible"] = member(value, "visible") != false;
    error_count += field["errors"].size();
    fields.push_back(std::move(field));
  }
  return json{{"error_count", error_count}, {"fields", std::move(fields)}};
}

result<void> connect_cluster::create(const std::string& name, connector_config config) {
  MOLDAU_TRY(set_connector_name(config, name));
  MOLDAU_TRY_ASSIGN(const connector_config whole, restore_secrets(std::move(config), {}));
  // Kafka Connect accepts a name with a slash here, and then refuses every path that has it.
  if (const auto probe = stored_config(name); !probe && probe.error().code != errc::not_found) {
    if (probe.error().code != errc::invalid_argument) return std::unexpected(probe.error());
    return fail(errc::invalid_argument, fmt::format("This worker's REST API can't address the name '{}'.", name));
  }
  MOLDAU_TRY(call_with_secrets("POST", "/connectors", {{"name", name}, {"config", whole}}, whole));
  return {};
}

result<void> connect_cluster::update(const std::string& name, connector_config config, const std::string& revision) {
  MOLDAU_TRY_ASSIGN(const std::string path, path_of("connectors", name));
  MOLDAU_TRY(set_connector_name(config, name));
  MOLDAU_TRY_ASSIGN(const json stored_json, call("GET", path + "/config"));
  const connector_config stored = config_of(stored_json);
  definition_cache cache;
  const secret_keys keys = find_secret_keys(stored, cache);
  if (!revision.empty() && revision != revision_of(hide_secrets(stored, keys))) {
    return fail(errc::already_exists, "The connector's configuration has changed since it was loaded. Load it again.");
  }
  MOLDAU_TRY_ASSIGN(const connector_config whole, restore_secrets(std::move(config), stored, keys));
  json body = whole;
  // Kafka Connect keeps a null, which overrides a default. The form can't show one.
  for (const auto& [key, value] : stored_json.items()) {
    if (value.is_null() && !whole.contains(key)) body[key] = nullptr;
  }
  MOLDAU_TRY(call_with_secrets("PUT", path + "/config", body, whole));
  return {};
}

result<json> connect_cluster::offsets(const std::string& name) {
  MOLDAU_TRY_ASSIGN(const std::string path, path_of("connectors", name));
  MOLDAU_TRY_ASSIGN(const connector_config config, stored_config(name));
  json out = {{"offsets", json::array()}, {"target_error", nullptr}};
  auto found = call_with_secrets("GET", path + "/offsets?target=true", {}, config);
  if (!found) {
    out["target_error"] = found.error().message;
    found = call_with_secrets("GET", path + "/offsets", {}, config);
  }
  if (!found) return found;
  // A source may name its partition by a URL with a password.
  definition_cache cache;
  const secret_keys keys = find_secret_keys(config, cache);
  std::map<std::string, std::size_t> indexes;
  for (const auto& [list, column] : {std::pair("offsets", "offset"), std::pair("target_offsets", "target")}) {
    for (const json& one : member(*found, list)) {
      const std::string partition = json_text(member(one, "partition"));
      const auto [index, is_new] = indexes.try_emplace(partition, indexes.size());
      if (is_new)
        out["offsets"].push_back(
            {{"partition", hide_secrets_in(partition, config, keys)}, {"offset", nullptr}, {"target", nullptr}});
      out["offsets"][index->second][column] = hide_secrets_in(json_text(member(one, "offset")), config, keys);
    }
  }
  return out;
}

result<void> connect_cluster::set_offset(const std::string& name, const std::string& partition,
                                         const std::string& offset) {
  MOLDAU_TRY_ASSIGN(const std::string path, path_of("connectors", name));
  MOLDAU_TRY_ASSIGN(const connector_config config, stored_config(name));
  json entry;
  for (const auto& [key, text] : {std::pair("partition", partition), std::pair("offset", offset)}) {
    // This parser limits the nesting.
    const auto checked = values::parse_json(text);
    entry[key] = checked ? json::parse(text, nullptr, false) : json();
    if (!entry[key].is_object()) return fail(errc::invalid_argument, fmt::format("The {} must be a JSON object.", key));
    if (text.contains(connect::hidden))
      return fail(errc::invalid_argument, "This offset holds a secret. Set it with 'moldau connect offsets'.");
  }
  MOLDAU_TRY(call_with_secrets("PATCH", path + "/offsets?strict=true", {{"offsets", json::array({entry})}}, config));
  return {};
}

result<void> connect_cluster::change(const std::string& verb, const std::string& name, std::string_view suffix) {
  MOLDAU_TRY_ASSIGN(const std::string path, path_of("connectors", name));
  MOLDAU_TRY(call(verb, path + std::string(suffix)));
  return {};
}

}  // namespace moldau::operations
