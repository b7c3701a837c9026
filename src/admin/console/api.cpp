#include "admin/console/api.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <exception>
#include <utility>

#include "admin/console/clients.hpp"
#include "admin/console/guard.hpp"
#include "admin/console/login.hpp"
#include "admin/console/overview.hpp"
#include "admin/console/query_process.hpp"
#include "admin/console/views.hpp"
#include "connect/url_secrets.hpp"

namespace moldau::console {
namespace {

/// Of records, of other lookups, of changes, of queries, and of each Connect cluster.
constexpr std::size_t slow_requests_max = 8;
constexpr std::int64_t cluster_change_timeout_ms = 30'000;
constexpr std::chrono::seconds new_sample_timeout{2};
constexpr std::chrono::milliseconds new_sample_check_interval{20};

http::response final_response(result<http::response> outcome) {
  return outcome ? with_safety_headers(*std::move(outcome)) : error_response(outcome.error());
}

void add_audited_json(security::audit::json_line& event, std::string_view key, const json& value) {
  if (value.is_structured()) {
    value.is_array() ? event.open_array(key) : event.open_object(key);
    for (const auto& [name, each] : value.items()) add_audited_json(event, name, each);
    event.close();
  } else if (value.is_boolean()) {
    event.flag(key, value.get<bool>());
  } else if (value.is_number_integer()) {
    event.number(key, value.get<std::int64_t>());
  } else if (value.is_null()) {
    event.text(key, std::nullopt);
  } else {
    event.text(key, value.is_string() ? value.get<std::string>() : json_text(value));
  }
}

result<json> read_topic_settings(client::admin& admin, const std::string& topic) {
  const client::config_resource resource{.type = client::resource_type::topic, .name = topic};
  MOLDAU_TRY_ASSIGN(auto described, admin.describe_configs({resource}).get());
  MOLDAU_TRY_ASSIGN(auto entries, std::move(described.at(resource)));
  return settings_view(std::move(entries));
}

/// A change has its own connections: they log in anew, and wait longer than those of samples.
result<json> run_change(const action& one, workspace& of, const parameters& given) {
  options settings = of.settings();
  client::client_options& client = settings.consumer.client;
  client.api_timeout_ms = std::max(client.api_timeout_ms, cluster_change_timeout_ms);
  client.request_timeout_ms = std::max(client.request_timeout_ms, cluster_change_timeout_ms);
  MOLDAU_TRY_ASSIGN(client::admin admin, client::admin::make(client));
  auto done = one.run({settings, admin, of.records()}, given);
  if (!done && (done.error().code == errc::timed_out || done.error().code == errc::request_timed_out)) {
    done.error().message = "The change may have been made: " + done.error().message;
  }
  return done;
}

}  // namespace

api::api(rt::world& home, const options& chosen, sessions& users, std::shared_ptr<workspace> shared)
    : home_(home), options_(chosen), sessions_(users), shared_(std::move(shared)), sent_changes_(steady_ms()) {
  for (std::size_t id = 0; id < chosen.connect.size(); ++id) connect_.emplace_back(home, chosen, id);
}

unsigned api::workers_needed(const options& chosen) {
  // Each kind of slow request has one more for its samples, or for the server's TLS files. Each session takes samples,
  // and checks its password.
  const std::size_t of_sessions = chosen.login.is_used() ? 2 * sessions::count_max : 0;
  return static_cast<unsigned>(((chosen.connect.size() + 4) * (slow_requests_max + 1)) + of_sessions);
}

void api::start() {
  if (shared_ != nullptr) sampling_.spawn(workspace::run(shared_));
  for (connect_entry& entry : connect_) sampling_.spawn(entry.samples.run());
}

rt::task<void> api::stop() {
  if (shared_ != nullptr) shared_->stop();
  for (connect_entry& entry : connect_) entry.samples.stop();
  for (auto& [key, query] : queries_) query.request_stop();
  co_await sampling_.drained();
}

json api::status(const workspace& of) const {
  const auto reason = [](const auto& source) { return source.failure() ? json(source.failure()->message) : json(); };
  json workers = json::array();
  for (std::size_t id = 0; id < connect_.size(); ++id) {
    const auto& samples = connect_[id].samples;
    workers.push_back(
        {{"id", id}, {"url", options_.connect[id]}, {"state", samples.state()}, {"error", reason(samples)}});
  }
  const auto sample = of.cluster().current();
  return {{"version", options_.version},
          {"user", or_null(of.user())},
          {"read_only", options_.is_read_only},
          {"now_ms", home_.wall_ms()},
          {"interval_ms", options_.interval_ms},
          {"registry", or_null(connect::hide_url_secrets(options_.registry_url))},
          {"cluster",
           {{"state", of.cluster().state()},
            {"bootstrap", fmt::format("{}", fmt::join(options_.consumer.client.bootstrap_servers, ","))},
            {"id", sample ? json(sample->id) : json()},
            {"error", reason(of.cluster())},
            {"sampled_ms", or_null(of.cluster().sampled_ms())}}},
          {"connect", std::move(workers)}};
}

void api::add_route(http::server& to, http::method verb, std::string_view path, names known, route_handler handler) {
  to.route(verb, options_.path_of(path),
           [this, known = std::move(known),
            handler = std::move(handler)](const http::request& request) -> rt::task<http::response> {
             if (request.verb == http::method::post && !has_json_body(request)) co_return json_body_needed();
             result<std::shared_ptr<workspace>> own = shared_;
             if (shared_ == nullptr) own = co_await sessions_.use(session_id_of(request));
             if (!own && own.error().code == errc::sasl_authentication_failed) {
               co_return error_response(401, "login", own.error().message);
             }
             if (!own) co_return error_response(own.error());
             const auto given = parameters::read(request, known);
             if (!given) co_return error_response(given.error());
             co_return co_await handler(request, **own, *given);
           });
}

void api::add_quick(http::server& to, std::string_view path, names known,
                    std::function<result<json>(const workspace&, const parameters&)> view) {
  add_route(to, http::method::get, path, std::move(known),
            [view = std::move(view)](const http::request&, workspace& of, const parameters& given)
                -> rt::task<http::response> { co_return final_response(respond_with(view(of, given))); });
}

void api::add_sampled(http::server& to, std::string_view path, names known, bool shows_connect,
                      std::function<result<json>(const workspace&, const cluster_sample&, const parameters&)> view) {
  add_quick(
      to, path, std::move(known),
      [this, shows_connect, view = std::move(view)](const workspace& of, const parameters& given) -> result<json> {
        if (const auto& failure = of.cluster().failure()) {
          return fail(errc::network_exception, "The cluster is unreachable: " + failure->message);
        }
        const auto sample = of.cluster().current();
        if (sample == nullptr) return fail(errc::would_block, "The cluster hasn't responded yet.");
        MOLDAU_TRY_ASSIGN(json out, view(of, *sample, given));
        sentences warnings = shows_connect ? connect_warnings(of) : sentences();
        if (const json& own = member(out, "warnings"); own.is_array()) warnings = own.get<sentences>();
        warnings.insert(warnings.end(), sample->warnings.begin(), sample->warnings.end());
        if (const auto late = std::chrono::duration_cast<std::chrono::seconds>(of.cluster().pending_for()).count();
            late >= 3) {
          warnings.push_back(
              fmt::format("The data is out of date: the cluster has kept the console waiting for {} s.", late));
        }
        out["warnings"] = warnings;
        out["sampled_ms"] = or_null(of.cluster().sampled_ms());
        return out;
      });
}

rt::task<http::response> api::run_slow(result<slow_request> request) {
  if (!request) co_return error_response(request.error());
  if (*request->running >= slow_requests_max) {
    co_return error_response(429, "busy", "Too many requests are waiting for the same server. Try again.");
  }
  const auto run = [&request] {
    try {
      return final_response(request->job());
    } catch (const std::exception& why) {
      return error_response(500, "internal", why.what());
    }
  };
  ++*request->running;
  http::response response = co_await home_.offload(run);
  --*request->running;
  co_return response;
}

std::int64_t api::steady_ms() const {
  return std::chrono::duration_cast<std::chrono::milliseconds>(home_.now().time_since_epoch()).count();
}

rt::task<void> api::refresh_samples(workspace& of, bool of_connect) {
  const std::int64_t changed_ms = home_.wall_ms();
  of.refresh();
  for (connect_entry& entry : connect_) {
    if (of_connect) entry.samples.refresh();
  }
  const auto is_old = [&](const connect_entry& entry) { return of_connect && entry.samples.is_older_than(changed_ms); };
  const rt::time_point deadline = home_.now() + new_sample_timeout;
  while ((of.cluster().is_older_than(changed_ms) || std::ranges::any_of(connect_, is_old)) && home_.now() < deadline) {
    co_await home_.sleep_for(new_sample_check_interval);
  }
}

void api::add_slow(http::server& to, http::method verb, std::string_view path, names known, preparation prepare) {
  add_route(to, verb, path, std::move(known),
            [this, prepare = std::move(prepare)](const http::request&, workspace& of, const parameters& given) {
              return run_slow(prepare(of, given));
            });
}

void api::add_change(http::server& to, std::string_view path, names known, names unlogged, preparation prepare) {
  if (options_.is_read_only) {
    to.route(http::method::post, options_.path_of(path), [](const http::request&) -> rt::task<http::response> {
      co_return error_response(403, "read_only", "The console was started with --read-only.");
    });
    return;
  }
  unlogged.emplace_back("confirm");
  const std::string name(path.substr(std::string_view("/api/").size()));
  add_route(to, http::method::post, path, known,
            [this, name, unlogged = std::move(unlogged), prepare = std::move(prepare)](
                const http::request& request, workspace& of, const parameters& given) -> rt::task<http::response> {
              if (auto repeated = sent_changes_.begin(request, steady_ms())) co_return *std::move(repeated);
              http::response response = co_await run_slow(prepare(of, given));
              sent_changes_.finish(request, response, steady_ms());
              // A form validates as its user types.
              if (name == "connector/validate") co_return response;
              json line = {{"user", or_null(request.user)},
                           {"address", request.client_address},
                           {"action", name},
                           {"request", json::parse(request.body, nullptr, false)}};
              if (!options_.name.empty()) line["cluster"] = options_.name;
              for (const std::string& secret : unlogged) line["request"].erase(secret);
              const json body = json::parse(response.body, nullptr, false);
              if (response.status != 200) line["error"] = member(member(body, "error"), "message");
              if (response.status == 200 && !body.empty()) line["result"] = body;
              options_.log(json_text(line));
              options_.audit.change(request, response.status, [&](security::audit::json_line& event) {
                json logged = json::object();
                for (const auto& [key, value] : line["request"].items()) {
                  // A refused setting may be a misplaced secret.
                  if (response.status == 200 || !value.is_object()) logged[key] = value;
                }
                add_audited_json(event, "parameters", logged);
                if (line.contains("result")) add_audited_json(event, "result", body);
              });
              const bool is_of_connect = name.starts_with("connector/") || name.starts_with("view/");
              if (response.status == 200) co_await refresh_samples(of, is_of_connect);
              co_return response;
            });
}

void api::add_routes(http::server& to) {
  add_quick(to, "/api/status", {},
            [this](const workspace& of, const parameters&) -> result<json> { return status(of); });
  add_cluster_routes(to);
  add_record_routes(to);
  add_query_routes(to);
  add_live_routes(to);
  for (const auto list : {&topic_actions, &record_actions, &group_actions, &access_actions, &schema_actions,
                          &rights_actions, &mirror_actions}) {
    for (const action& one : list()) add_action(to, one);
  }
  add_connect_routes(to);
  add_connect_changes(to);
}

void api::add_action(http::server& to, const action& one) {
  const std::string path = fmt::format("/api/{}", one.path);
  if (one.is_change) {
    add_change(to, path, one.known, one.unlogged, [this, one](workspace& of, const parameters& given) {
      return slow_request{&running_changes_, [&] { return respond_with(run_change(one, of, given)); }};
    });
    return;
  }
  add_slow(to, http::method::get, path, one.known, [this, run = one.run](workspace& of, const parameters& given) {
    return slow_request{&running_lookups_,
                        [&, run] { return respond_with(run({of.settings(), of.admin(), of.records()}, given)); }};
  });
}

void api::add_cluster_routes(http::server& to) {
  using user = const workspace&;
  using cluster = const cluster_sample&;
  add_sampled(to, "/api/overview", {}, true, [this](user of, cluster sample, const parameters&) -> result<json> {
    return overview_view(sample, build_graph(sample, current_connectors(of)));
  });
  add_sampled(to, "/api/pipeline", {"q", "focus", "limit"}, true,
              [this](user of, cluster sample, const parameters& given) -> result<json> {
                MOLDAU_TRY_ASSIGN(const std::int64_t limit, given.number("limit", 1, 2'000, 200));
                graph pipeline = build_graph(sample, current_connectors(of));
                if (given.has("q") && given.has("focus")) {
                  return fail(errc::invalid_argument, "'q' and 'focus' exclude each other.");
                }
                if (given.has("focus")) {
                  focus_graph(pipeline, sample, given.text_or("focus", ""), static_cast<std::size_t>(limit));
                } else {
                  narrow_graph(pipeline, given.text_or("q", ""), static_cast<std::size_t>(limit));
                }
                return graph_view(pipeline);
              });
  add_sampled(to, "/api/nodes", {}, false, [](user, cluster sample, const parameters&) -> result<json> {
    json out = nodes_view(sample);
    out["warnings"] = sample.node_warnings;
    return out;
  });
  add_sampled(to, "/api/clients", {}, false,
              [](user, cluster sample, const parameters&) -> result<json> { return clients_view(sample); });
  add_sampled(to, "/api/topics", {}, false,
              [](user, cluster sample, const parameters&) -> result<json> { return topics_view(sample); });
  add_sampled(to, "/api/topic", {"name"}, false, [](user, cluster sample, const parameters& given) -> result<json> {
    MOLDAU_TRY_ASSIGN(const std::string name, given.text("name"));
    return topic_view(sample, name);
  });
  add_sampled(to, "/api/groups", {}, false, [this](user of, cluster sample, const parameters&) -> result<json> {
    return groups_view(sample, current_connectors(of));
  });
  add_sampled(to, "/api/group", {"name"}, false,
              [this](user of, cluster sample, const parameters& given) -> result<json> {
                MOLDAU_TRY_ASSIGN(const std::string name, given.text("name"));
                return group_view(sample, current_connectors(of), of.history(), name);
              });
  add_slow(to, http::method::get, "/api/topic/settings", {"name"},
           [this](workspace& of, const parameters& given) -> result<slow_request> {
             MOLDAU_TRY_ASSIGN(const std::string name, given.text("name"));
             return slow_request{&running_lookups_,
                                 [&of, name] { return respond_with(read_topic_settings(of.admin(), name)); }};
           });
}

void api::add_record_routes(http::server& to) {
  using reader = result<http::response> (*)(const record_browser&, const parameters&);
  const auto add = [&](http::method verb, std::string_view path, names known, reader read) {
    add_route(
        to, verb, path, std::move(known),
        [this, read](const http::request& request, workspace& of, const parameters& given) {
          if (!given.has("where"))
            return run_slow(slow_request{&running_reads_, [&of, &given, read] { return read(of.records(), given); }});
          return run_query({request.user, ""}, {}, [&of, &given](const std::stop_token& stop) {
            return ask_query_process(of.settings(), {{"parameters", given.all_texts()}}, stop);
          });
        });
  };
  add(http::method::post, "/api/records",
      {"topic", "partition", "from", "time_ms", "offset", "cursor", "limit", "filter", "format", "key_format",
       "value_format", "whole", "where", "time_zone"},
      [](const record_browser& records, const parameters& given) { return respond_with(records.list(given)); });
  add(http::method::get, "/api/record", {"topic", "partition", "offset", "format", "key_format", "value_format"},
      [](const record_browser& records, const parameters& given) { return respond_with(records.show(given)); });
  add(http::method::get, "/api/record/raw", {"topic", "partition", "offset", "part"},
      [](const record_browser& records, const parameters& given) -> result<http::response> {
        MOLDAU_TRY_ASSIGN(std::string bytes, records.download(given));
        return http::response{.content_type = "application/octet-stream",
                              .body = std::move(bytes),
                              .headers = {{"Content-Disposition", "attachment"}}};
      });
}

}  // namespace moldau::console
