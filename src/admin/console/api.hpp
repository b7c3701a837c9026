#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "admin/console/actions.hpp"
#include "admin/console/sent_changes.hpp"
#include "admin/console/sessions.hpp"
#include "admin/console/source.hpp"
#include "admin/console/view_statements.hpp"
#include "admin/console/workspace.hpp"
#include "admin/operations/connect_cluster.hpp"
#include "core/http/server.hpp"

namespace moldau::console {

using operations::connect_cluster;

/// The routes under /api. Belongs to its world's core, which never waits for another server: such requests run on
/// workers, a limited number for each server.
class api {
 public:
  /// `chosen` and `users` must outlive it. `shared` serves all requests; it is null if users log in to the cluster.
  api(rt::world& home, const options& chosen, sessions& users, std::shared_ptr<workspace> shared);

  /// The number of worker threads that it can keep busy.
  [[nodiscard]] static unsigned workers_needed(const options& chosen);

  void add_routes(http::server& to);
  void start();
  /// Ends the sampling. Requests that wait for the cluster fail.
  rt::task<void> stop();

 private:
  using names = std::vector<std::string>;
  /// Runs on a worker.
  using blocking_job = std::function<result<http::response>()>;
  /// A job, and the count of running ones that it joins.
  struct slow_request {
    std::size_t* running = nullptr;
    blocking_job job;
  };
  using route_handler = std::function<rt::task<http::response>(const http::request&, workspace&, const parameters&)>;
  using preparation = std::function<result<slow_request>(workspace&, const parameters&)>;

  /// The user, and the id that the page has chosen.
  using query_key = std::pair<std::string, std::string>;
  using query_job = std::function<result<json>(const std::stop_token&)>;
  struct live_entry;

  struct connect_entry {
    connect_entry(rt::world& home, const options& chosen, std::size_t id);
    connect_cluster workers;
    sampled_source<connect_sample> samples;
    std::size_t running = 0;
  };

  void add_cluster_routes(http::server& to);
  void add_record_routes(http::server& to);
  void add_query_routes(http::server& to);
  void add_live_routes(http::server& to);
  /// Runs the job in one of the places for queries, where `stop` and a request to cancel it can end it.
  rt::task<http::response> run_query(query_key key, std::stop_source stop, query_job job);
  rt::task<void> run_live(query_key key, std::shared_ptr<live_entry> entry, options settings, json request);
  void renew_lease(live_entry& entry);
  [[nodiscard]] view_workers find_view_workers(const workspace& of, const parameters& given);
  void add_action(http::server& to, const action& one);
  void add_connect_routes(http::server& to);
  void add_connect_changes(http::server& to);

  /// Finds the request's workspace, and reads its parameters.
  void add_route(http::server& to, http::method verb, std::string_view path, names known, route_handler handler);
  void add_quick(http::server& to, std::string_view path, names known,
                 std::function<result<json>(const workspace&, const parameters&)> view);
  /// `shows_connect`: the view lacks something while a Connect cluster doesn't respond.
  void add_sampled(http::server& to, std::string_view path, names known, bool shows_connect,
                   std::function<result<json>(const workspace&, const cluster_sample&, const parameters&)> view);
  void add_slow(http::server& to, http::method verb, std::string_view path, names known, preparation prepare);
  /// A slow POST that `--read-only` forbids. It is logged without the `unlogged` parameters.
  void add_change(http::server& to, std::string_view path, names known, names unlogged, preparation prepare);
  void add_connect(http::server& to, http::method verb, std::string_view path, names known,
                   std::function<result<json>(connect_cluster&, const parameters&, const cluster_sample*)> call);
  rt::task<http::response> run_slow(result<slow_request> request);
  /// Waits briefly for new samples, so that the pages show a change as soon as they have its response.
  rt::task<void> refresh_samples(workspace& of, bool of_connect);
  [[nodiscard]] std::int64_t steady_ms() const;

  [[nodiscard]] json status(const workspace& of) const;
  /// Empty for a user who may not see them.
  [[nodiscard]] connect_samples current_connectors(const workspace& of) const;
  [[nodiscard]] sentences connect_warnings(const workspace& of) const;

  rt::world& home_;
  const options& options_;
  sessions& sessions_;
  const std::shared_ptr<workspace> shared_;
  sent_changes sent_changes_;
  std::deque<connect_entry> connect_;
  std::size_t running_reads_ = 0;
  std::size_t running_lookups_ = 0;
  std::size_t running_changes_ = 0;
  std::size_t running_queries_ = 0;
  std::multimap<query_key, std::stop_source> queries_;
  /// A live query that has failed stays until its page has had time to get the error.
  std::map<query_key, std::shared_ptr<live_entry>> live_;
  rt::gate sampling_;
};

}  // namespace moldau::console
