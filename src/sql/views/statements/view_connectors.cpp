#include "sql/views/statements/view_connectors.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "admin/operations/view_class.hpp"
#include "connect/plain_trace.hpp"
#include "core/values/percent_encoding.hpp"
#include "moldau/connect/config.hpp"

namespace moldau::views {
namespace {

using nlohmann::json;

std::string view_connector_path(const view_connector& of) {
  return "/connectors/" + values::percent_encode(of.name);
}

void read_view_status(const json& status, view_connector& to) {
  const json connector = status.value("connector", json::object());
  const json tasks = status.value("tasks", json::array());
  const std::string own_state = connector.value("state", "UNASSIGNED");
  const json& part = tasks.empty() || own_state == "FAILED" ? connector : tasks.front();
  to.state = tasks.empty() && own_state == "RUNNING" ? "UNASSIGNED" : part.value("state", "UNASSIGNED");
  to.message = connect::plain_trace(part.value("trace", ""));
  while (to.message.ends_with('\n')) to.message.pop_back();
  if (to.state == "RUNNING" && to.message.starts_with("Stalled: ")) to.state = "STALLED";
  for (const std::string_view prefix : {"Stalled: ", "Note: "}) {
    if (to.message.starts_with(prefix)) to.message.erase(0, prefix.size());
  }
}

}  // namespace

result<void> view_connectors::check_cluster(const std::string& cluster_id) const {
  auto root = call("GET", "/");
  if (!root && root.error().code == errc::io_error)
    root.error().message += "\n  Connect's workers run materialized views; 'moldau sql --follow' needs none";
  MOLDAU_TRY(root);
  if (root->is_object() && root->value("kafka_cluster_id", "") == cluster_id) return {};
  return fail(errc::invalid_request,
              fmt::format("{} is no Connect worker of this cluster; --worker sets the address", address_));
}

result<std::map<std::string, view_connector>> view_connectors::list() const {
  MOLDAU_TRY_ASSIGN(const json all, call("GET", "/connectors?expand=info&expand=status"));
  std::map<std::string, view_connector> out;
  for (const auto& [name, one] : all.items()) {
    const json config = one.value("info", json::object()).value("config", json::object());
    const std::string type = config.value("connector.class", "");
    if (!operations::is_view_class(type)) continue;
    view_connector& added = out[config.value("view.name", "")] = {.name = name, .config = config};
    read_view_status(one.value("status", json::object()), added);
  }
  return out;
}

result<std::optional<view_connector>> view_connectors::find(const std::string& view) const {
  MOLDAU_TRY_ASSIGN(const auto all, list());
  const auto found = all.find(view);
  return found == all.end() ? std::nullopt : std::optional(found->second);
}

result<void> view_connectors::store(const view_connector& connector, bool is_new) const {
  MOLDAU_TRY(is_new ? call("POST", "/connectors", {{"name", connector.name}, {"config", connector.config}})
                    : call("PUT", view_connector_path(connector) + "/config", connector.config));
  return {};
}

result<std::vector<std::string>> view_connectors::list_sinks(const std::string& topic) const {
  MOLDAU_TRY_ASSIGN(const json all, call("GET", "/connectors?expand=info"));
  std::vector<std::string> out;
  for (const auto& [name, one] : all.items()) {
    const json config = one.value("info", json::object()).value("config", json::object());
    if (std::ranges::count(connect::detail::split(config.value("topics", "")), topic) > 0) out.push_back(name);
  }
  return out;
}

result<void> view_connectors::restart(const view_connector& connector) const {
  MOLDAU_TRY(call("POST", view_connector_path(connector) + "/restart?includeTasks=true&onlyFailed=true"));
  return {};
}

result<void> view_connectors::pause(const view_connector& connector) const {
  MOLDAU_TRY(call("PUT", view_connector_path(connector) + "/pause"));
  return {};
}

result<void> view_connectors::remove(const view_connector& connector) const {
  MOLDAU_TRY(call("DELETE", view_connector_path(connector)));
  return {};
}

}  // namespace moldau::views
