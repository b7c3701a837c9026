#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "admin/console/api.hpp"
#include "admin/console/guard.hpp"
#include "admin/console/view_rights.hpp"
#include "admin/console/views.hpp"
#include "moldau/connect/config.hpp"

namespace moldau::console {
namespace {

result<json> empty_object(const result<void>& outcome) {
  if (!outcome) return std::unexpected(outcome.error());
  return json::object();
}

/// Connect knows none of the cluster's users, and connectors run with the workers' rights. So the rights on the cluster
/// as a whole decide.
result<void> check_may_see_connectors(const workspace& of) {
  if (of.user().empty()) return {};
  const auto sample = of.cluster().current();
  if (sample == nullptr) return fail(errc::would_block, "The cluster hasn't told your rights yet.");
  if (std::ranges::count(sample->allowed, client::acl_operation::describe_configs) > 0) return {};
  return fail(errc::cluster_authorization_failed, "Connectors need Describe and DescribeConfigs on the cluster.");
}

/// Blocks. A new connection also finds a password that has changed.
result<void> check_may_change_connectors(const workspace& of) {
  if (of.user().empty()) return {};
  MOLDAU_TRY_ASSIGN(client::admin admin, client::admin::make(of.settings().consumer.client));
  MOLDAU_TRY_ASSIGN(const auto cluster, admin.describe_cluster({.authorized_operations = true}).get());
  if (std::ranges::count(cluster.authorized_operations, client::acl_operation::alter) > 0) return {};
  return fail(errc::cluster_authorization_failed, "Changing a connector needs Alter on the cluster.");
}

/// A worker doesn't plan a view's query when it validates, so the console does, as it will for the saving.
void add_view_error(const options& settings, const parameters& given, json& validation) {
  const auto config = given.config();
  if (!config || validation["error_count"] != 0) return;
  const auto checked = check_view_connector(settings, *config);
  if (checked) return;
  for (json& field : validation["fields"]) {
    if (field["name"] != "view.query") continue;
    field["errors"].push_back(checked.error().message);
    validation["error_count"] = 1;
  }
}

}  // namespace

api::connect_entry::connect_entry(rt::world& home, const options& chosen, std::size_t id)
    : workers(id, connect::detail::split(chosen.connect.at(id)), chosen.send_to_worker,
              chosen.consumer.client.api_timeout_ms),
      samples(home, chosen.interval_ms, [this](const connect_sample&) { return workers.take_sample(); }) {}

connect_samples api::current_connectors(const workspace& of) const {
  connect_samples out;
  if (!check_may_see_connectors(of)) return out;
  for (const connect_entry& entry : connect_) out.push_back(entry.samples.current());
  return out;
}

sentences api::connect_warnings(const workspace& of) const {
  sentences out;
  if (!check_may_see_connectors(of)) return out;
  for (std::size_t id = 0; id < connect_.size(); ++id) {
    const auto& samples = connect_[id].samples;
    if (samples.current() != nullptr) continue;
    out.push_back(fmt::format("Missing the connectors of {}: {}", options_.connect[id],
                              samples.failure() ? samples.failure()->message : "it hasn't responded yet"));
  }
  return out;
}

view_workers api::find_view_workers(const workspace& of, const parameters& given) {
  if (connect_.empty()) {
    return {.refusal = {errc::invalid_request,
                        "Connect's workers run materialized views, but the console was started without --connect."}};
  }
  if (const auto allowed = check_may_see_connectors(of); !allowed) return {.refusal = allowed.error()};
  const auto id = given.number("connect", 0, std::ssize(connect_) - 1, 0);
  if (!id) return {.refusal = id.error()};
  const auto index = static_cast<std::size_t>(*id);
  return {.cluster = &connect_[index].workers, .address = options_.connect[index]};
}

void api::add_connect(http::server& to, http::method verb, std::string_view path, names known,
                      std::function<result<json>(connect_cluster&, const parameters&, const cluster_sample*)> call) {
  // A validation counts as a change: it makes the worker connect to any address in the configuration.
  const bool is_change = verb == http::method::post;
  const bool validates = path.ends_with("/validate");
  const bool stores_config = std::ranges::count(known, "config") > 0 && !validates;
  known.emplace_back("connect");
  auto prepare = [this, is_change, validates, stores_config, call = std::move(call)](
                     workspace& of, const parameters& given) -> result<slow_request> {
    if (connect_.empty()) return fail(errc::not_found, "The console was started without --connect.");
    MOLDAU_TRY(check_may_see_connectors(of));
    MOLDAU_TRY_ASSIGN(const std::int64_t id, given.number("connect", 0, std::ssize(connect_) - 1, 0));
    connect_entry& entry = connect_[static_cast<std::size_t>(id)];
    return slow_request{&entry.running,
                        [&entry, &of, &given, &call, is_change, validates, stores_config,
                         cluster = of.cluster().current()]() -> result<http::response> {
                          if (is_change) MOLDAU_TRY(check_may_change_connectors(of));
                          if (stores_config) {
                            MOLDAU_TRY_ASSIGN(const connector_config config, given.config());
                            MOLDAU_TRY(check_view_connector(of.settings(), config));
                          }
                          result<json> done = call(entry.workers, given, cluster.get());
                          if (done && validates) add_view_error(of.settings(), given, *done);
                          return respond_with(done);
                        }};
  };
  if (is_change) return add_change(to, path, std::move(known), {"config"}, std::move(prepare));
  add_slow(to, verb, path, std::move(known), std::move(prepare));
}

void api::add_connect_routes(http::server& to) {
  add_quick(to, "/api/connectors", {}, [this](const workspace& of, const parameters&) -> result<json> {
    if (!connect_.empty()) MOLDAU_TRY(check_may_see_connectors(of));
    json out = connectors_view(current_connectors(of));
    out["warnings"] = connect_warnings(of);
    return out;
  });
  add_connect(to, http::method::get, "/api/connector", {"name"},
              [](connect_cluster& workers, const parameters& given, const cluster_sample* cluster) -> result<json> {
                MOLDAU_TRY_ASSIGN(const std::string name, given.text("name"));
                MOLDAU_TRY_ASSIGN(json described, workers.describe(name));
                if (cluster != nullptr) add_cluster_facts(described, *cluster);
                return described;
              });
  add_connect(to, http::method::get, "/api/connector/offsets", {"name"},
              [](connect_cluster& workers, const parameters& given, const cluster_sample*) -> result<json> {
                MOLDAU_TRY_ASSIGN(const std::string name, given.text("name"));
                return workers.offsets(name);
              });
  add_connect(
      to, http::method::get, "/api/plugins", {},
      [](connect_cluster& workers, const parameters&, const cluster_sample*) { return workers.list_plugins(); });
  add_connect(to, http::method::get, "/api/plugin", {"class"},
              [](connect_cluster& workers, const parameters& given, const cluster_sample*) -> result<json> {
                MOLDAU_TRY_ASSIGN(const std::string class_name, given.text("class"));
                return workers.describe_plugin(class_name);
              });
}

void api::add_connect_changes(http::server& to) {
  using view_change = result<json> (*)(const options&, const view_workers&, const parameters&);
  const auto add_for_views = [&](std::string_view path, names known, view_change make) {
    add_change(to, path, std::move(known), {"statement"},
               [this, make](workspace& of, const parameters& given) -> result<slow_request> {
                 const view_workers workers = find_view_workers(of, given);
                 if (workers.cluster == nullptr) return std::unexpected(workers.refusal);
                 return slow_request{&running_changes_, [&of, &given, workers, make]() -> result<http::response> {
                                       MOLDAU_TRY(check_may_change_connectors(of));
                                       return respond_with(make(of.settings(), workers, given));
                                     }};
               });
  };
  add_for_views("/api/view/change",
                {"statement", "name", "confirm", "sample_all", "skip_bad_records", "time_zone", "connect"},
                &change_view);
  add_for_views("/api/connector/delete", {"name", "connect"},
                [](const options& settings, const view_workers& workers, const parameters& given) {
                  return delete_connector(settings, workers, given.text_or("name", ""));
                });
  using change = std::function<result<json>(connect_cluster&, const std::string& name, const parameters&)>;
  const auto add = [&](const std::string& action, names known, const change& make) {
    known.emplace_back("name");
    add_connect(to, http::method::post, "/api/connector/" + action, std::move(known),
                [make](connect_cluster& workers, const parameters& given, const cluster_sample*) {
                  return make(workers, given.text_or("name", ""), given);
                });
  };
  add("validate", {"config"},
      [](connect_cluster& workers, const std::string& name, const parameters& given) -> result<json> {
        MOLDAU_TRY_ASSIGN(connector_config config, given.config());
        return workers.validate(name, std::move(config));
      });
  add("create", {"config"},
      [](connect_cluster& workers, const std::string& name, const parameters& given) -> result<json> {
        MOLDAU_TRY_ASSIGN(connector_config config, given.config());
        return empty_object(workers.create(name, std::move(config)));
      });
  add("update", {"config", "revision"},
      [](connect_cluster& workers, const std::string& name, const parameters& given) -> result<json> {
        MOLDAU_TRY_ASSIGN(connector_config config, given.config());
        return empty_object(workers.update(name, std::move(config), given.text_or("revision", "")));
      });
  for (const std::string action : {"pause", "resume", "stop"}) {
    add(action, {}, [action](connect_cluster& workers, const std::string& name, const parameters&) {
      return empty_object(workers.change("PUT", name, "/" + action));
    });
  }
  add("reset-offsets", {}, [](connect_cluster& workers, const std::string& name, const parameters&) {
    return empty_object(workers.change("DELETE", name, "/offsets"));
  });
  add("set-offset", {"partition", "offset"},
      [](connect_cluster& workers, const std::string& name, const parameters& given) {
        return empty_object(workers.set_offset(name, given.text_or("partition", ""), given.text_or("offset", "")));
      });
  add("restart", {"task", "only_failed"},
      [](connect_cluster& workers, const std::string& name, const parameters& given) -> result<json> {
        MOLDAU_TRY_ASSIGN(const std::int64_t task, given.number("task", 0, INT32_MAX, -1));
        MOLDAU_TRY_ASSIGN(const std::string only_failed, given.choice("only_failed", {"false", "true"}));
        if (task < 0)
          return empty_object(workers.change("POST", name, "/restart?includeTasks=true&onlyFailed=" + only_failed));
        if (only_failed == "true") return fail(errc::invalid_argument, "'task' and 'only_failed' exclude each other.");
        return empty_object(workers.change("POST", name, fmt::format("/tasks/{}/restart", task)));
      });
}

}  // namespace moldau::console
