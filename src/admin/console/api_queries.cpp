#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>

#include "admin/console/api.hpp"
#include "admin/console/guard.hpp"
#include "admin/console/query_process.hpp"

namespace moldau::console {
namespace {

/// Both are shares of the eight places for queries.
constexpr std::ptrdiff_t user_queries_max = 4;
constexpr std::ptrdiff_t live_queries_max = 6;
/// A live query ends if its page asks for no rows in this time.
constexpr std::chrono::seconds live_lease{10};

http::response json_response(std::string body) {
  return with_safety_headers({.content_type = "application/json", .body = std::move(body)});
}

}  // namespace

struct api::live_entry {
  std::stop_source stop;
  std::unique_ptr<rt::timer> lease;
  /// The error with which it has ended.
  std::optional<http::response> end;
  /// A worker writes the next two.
  std::mutex mutex;
  std::string rows;
  std::int64_t version = 0;
};

rt::task<http::response> api::run_query(query_key key, std::stop_source stop, query_job job) {
  const auto is_own = [&](const auto& one) { return one.first.first == key.first; };
  // Without logins, all requests are those of one user.
  if (!key.first.empty() && std::ranges::count_if(queries_, is_own) >= user_queries_max) {
    co_return error_response(
        429, "busy",
        fmt::format("You have {} queries running, live ones included. Stop one, or try again.", user_queries_max));
  }
  const auto entry = queries_.emplace(std::move(key), stop);
  blocking_job run = [&] { return respond_with(job(stop.get_token())); };
  http::response response = co_await run_slow(slow_request{&running_queries_, std::move(run)});
  queries_.erase(entry);
  co_return response;
}

void api::add_query_routes(http::server& to) {
  add_route(
      to, http::method::post, "/api/sql", {"query", "id", "sample_all", "skip_bad_records", "time_zone", "connect"},
      [this](const http::request& request, workspace& of, const parameters& given) {
        return run_query(
            {request.user, given.text_or("id", "")}, {},
            [&of, &given, workers = find_view_workers(of, given)](const std::stop_token& stop) -> result<json> {
              auto answer = ask_query_process(of.settings(), {{"parameters", given.all_texts()}}, stop);
              if (!answer || !answer->contains("view_statement")) return answer;
              return answer_view_statement(of.settings(), workers, text_member(*answer, "view_statement"), given, stop);
            });
      });
  add_route(to, http::method::post, "/api/sql/cancel", {"id"},
            [this](const http::request& request, workspace&, const parameters& given) -> rt::task<http::response> {
              const auto found = queries_.find({request.user, given.text_or("id", "")});
              if (found != queries_.end()) found->second.request_stop();
              co_return json_response(json_text({{"found", found != queries_.end()}}));
            });
}

void api::renew_lease(live_entry& entry) {
  entry.lease = home_.post_at(home_.now() + live_lease, [&entry] { entry.stop.request_stop(); });
}

rt::task<void> api::run_live(query_key key, std::shared_ptr<live_entry> entry, options settings, json request) {
  const auto keep = [&entry](std::string rows) {
    const std::scoped_lock lock(entry->mutex);
    entry->rows = std::move(rows);
    ++entry->version;
  };
  query_job job = [&](const std::stop_token& stop) { return ask_query_process(settings, request, stop, keep); };
  entry->end = co_await run_query(std::move(key), entry->stop, std::move(job));
  entry->rows = std::string();
}

void api::add_live_routes(http::server& to) {
  add_route(
      to, http::method::post, "/api/sql/follow", {"query", "id", "sample_all", "skip_bad_records", "time_zone"},
      [this](const http::request& request, workspace& of, const parameters& given) -> rt::task<http::response> {
        std::erase_if(live_, [](const auto& one) { return one.second->end && one.second->stop.stop_requested(); });
        const query_key key(request.user, given.text_or("id", ""));
        if (key.second.empty() || live_.contains(key))
          co_return error_response(400, "bad_request", "A live query needs a new 'id'.");
        if (std::ranges::count_if(live_, [](const auto& one) { return !one.second->end; }) >= live_queries_max) {
          co_return error_response(
              429, "busy", fmt::format("The console runs {} live queries already. Try again later.", live_queries_max));
        }
        const auto entry = live_[key] = std::make_shared<live_entry>();
        renew_lease(*entry);
        sampling_.spawn(run_live(key, entry, of.settings(), {{"job", "follow"}, {"parameters", given.all_texts()}}));
        co_return json_response("{}");
      });
  add_route(to, http::method::get, "/api/sql/rows", {"id", "seen"},
            [this](const http::request& request, workspace&, const parameters& given) -> rt::task<http::response> {
              const auto found = live_.find({request.user, given.text_or("id", "")});
              if (found == live_.end() || found->second->stop.stop_requested())
                co_return error_response(404, "ended", "The live query has ended.");
              live_entry& entry = *found->second;
              if (entry.end) co_return *entry.end;
              const auto seen = given.number("seen", 0, INT64_MAX, 0);
              if (!seen) co_return error_response(seen.error());
              renew_lease(entry);
              const std::scoped_lock lock(entry.mutex);
              co_return json_response(fmt::format(R"({{"version":{},"result":{}}})", entry.version,
                                                  entry.version > *seen ? std::string_view(entry.rows) : "null"));
            });
}

}  // namespace moldau::console
