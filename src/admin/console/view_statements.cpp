#include "admin/console/view_statements.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <optional>
#include <thread>
#include <utility>
#include <vector>

#include "admin/console/actions.hpp"
#include "admin/console/query_process.hpp"
#include "admin/console/query_rows.hpp"
#include "admin/console/view_rights.hpp"
#include "admin/operations/secrets.hpp"
#include "admin/operations/view_class.hpp"
#include "sql/views/statements/view_commands.hpp"

namespace moldau::console {
namespace {

using view_verb = views::view_statement::verb;

constexpr std::int64_t view_change_timeout_ms = 30'000;
/// A `CREATE` waits this long for the first result, so that it can report an early failure.
constexpr std::int64_t view_load_wait_ns = 10'000'000'000;
constexpr std::int64_t rebalance_backoff_ns = 200'000'000;

std::int64_t statement_steady_ns() {
  return std::chrono::steady_clock::now().time_since_epoch() / std::chrono::nanoseconds(1);
}

void sleep_in_statement(std::int64_t until_ns) {
  std::this_thread::sleep_for(std::chrono::nanoseconds(until_ns - statement_steady_ns()));
}

/// A statement's own changes make distributed workers rebalance, so its later requests wait for that.
result<json> call_view_workers(const view_workers& workers, const std::string& verb, const std::string& target,
                               const json& body) {
  if (workers.cluster == nullptr) return std::unexpected(workers.refusal);
  const std::int64_t deadline_ns = statement_steady_ns() + (view_change_timeout_ms * 1'000'000);
  while (true) {
    auto response = workers.cluster->call(verb, target, body);
    if (response || !operations::is_worker_rebalancing(response.error()) || statement_steady_ns() > deadline_ns)
      return response;
    sleep_in_statement(statement_steady_ns() + rebalance_backoff_ns);
  }
}

struct statement_outcome {
  query_rows rows;
  std::vector<std::string> warnings;
  std::string note;
};

result<statement_outcome> run_as_user(const options& settings, const view_workers& workers,
                                      const views::view_statement& statement, const parameters& given,
                                      const std::stop_token& cancel) {
  statement_outcome out;
  MOLDAU_TRY_ASSIGN(sql::read_options reading, make_read_options(settings, given));
  client::client_options& client = reading.consumer.client;
  client.api_timeout_ms = std::max(client.api_timeout_ms, view_change_timeout_ms);
  client.request_timeout_ms = std::max(client.request_timeout_ms, view_change_timeout_ms);
  const views::view_connectors connectors(workers.address, std::bind_front(&call_view_workers, std::cref(workers)));
  std::stop_source stop;
  const std::stop_callback on_cancel(cancel, [&] { stop.request_stop(); });
  std::optional<std::int64_t> waits_since_ns;
  const auto done = views::run_view_statement(
      {.reading = reading,
       .connectors = connectors,
       .printer = out.rows,
       .registry_url = settings.registry_url,
       .time_zone = given.text_or("time_zone", "UTC"),
       .timeout_ms = view_change_timeout_ms,
       .stop = stop.get_token(),
       .define =
           [&](const sql::read_options&, client::admin&, const views::view_query& query) {
             // A statement may be planned twice.
             out.warnings.clear();
             return plan_view_as_user(settings, query, out.warnings, cancel);
           },
       .check_rights = std::bind_front(&check_view_rights, std::cref(settings)),
       .note = [&](const std::string& sentence) { out.note = sentence; },
       .steady_ns = statement_steady_ns,
       .sleep_until_ns =
           [&](std::int64_t until_ns) {
             sleep_in_statement(until_ns);
             if (!waits_since_ns) waits_since_ns = until_ns;
             if (statement.kind == view_verb::create && until_ns - *waits_since_ns > view_load_wait_ns)
               stop.request_stop();
           }},
      statement);
  if (cancel.stop_requested()) return fail(errc::invalid_request, "The query was cancelled.");
  if (!done && stop.stop_requested()) {
    out.note = fmt::format("the view '{}' exists, but has no result yet; the pipeline shows its state", statement.name);
  } else if (!done && !out.rows.is_truncated) {
    return fail(done.error().code, to_page_message(done.error().message));
  }
  return out;
}

bool changes_view(const views::view_statement& statement) {
  return statement.kind == view_verb::create || statement.kind == view_verb::drop;
}

/// The properties of the existing view that a replacement doesn't repeat, and that it therefore removes.
result<std::vector<std::string>> list_removed_properties(const view_workers& workers,
                                                         const views::view_statement& statement,
                                                         bool skips_bad_records) {
  const views::view_connectors connectors(workers.address, std::bind_front(&call_view_workers, std::cref(workers)));
  MOLDAU_TRY_ASSIGN(const auto before, connectors.find(statement.name));
  std::vector<std::string> out;
  if (!before) return out;
  for (const auto& [name, value] : before->config) {
    const bool is_kept = name == "name" || name == "connector.class" || name == "schema.registry.url" ||
                         name.starts_with("view.") || name.contains(".override.") ||
                         (name == "errors.tolerance" && skips_bad_records);
    if (!is_kept && !statement.properties.contains(name)) out.push_back(name);
  }
  return out;
}

result<views::view_statement> parse_page_statement(const std::string& text) {
  auto parsed = views::parse_view_statement(text);
  if (!parsed) parsed.error().message = to_page_message(parsed.error().message);
  return parsed;
}

}  // namespace

result<sql::read_options> make_read_options(const options& settings, const parameters& given) {
  MOLDAU_TRY_ASSIGN(const std::string samples_all, given.choice("sample_all", {"false", "true"}));
  MOLDAU_TRY_ASSIGN(const std::string skips, given.choice("skip_bad_records", {"false", "true"}));
  return sql::read_options{.consumer = settings.consumer,
                           .registry = settings.registry(),
                           .key_type = given.text_or("key_type", "auto"),
                           .value_type = given.text_or("value_type", "auto"),
                           .samples_all = samples_all == "true",
                           .skips_bad_records = skips == "true",
                           .holds_secrets = &operations::holds_connect_secrets};
}

result<json> answer_view_statement(const options& settings, const view_workers& workers, const std::string& text,
                                   const parameters& given, const std::stop_token& stop) {
  MOLDAU_TRY_ASSIGN(const views::view_statement statement, parse_page_statement(text));
  if (!changes_view(statement)) {
    MOLDAU_TRY_ASSIGN(const statement_outcome outcome, run_as_user(settings, workers, statement, given, stop));
    return outcome.rows.to_json(outcome.warnings);
  }
  if (settings.is_read_only)
    return fail(errc::cluster_authorization_failed, "The console was started with --read-only, so it changes no view.");
  if (workers.cluster == nullptr) return std::unexpected(workers.refusal);
  const char* const verb = statement.kind == view_verb::drop ? "drop" : statement.replaces ? "replace" : "create";
  json change = {
      {"verb", verb}, {"name", statement.name}, {"deletes_topic", statement.deletes_topic}, {"statement", text}};
  if (statement.replaces) {
    MOLDAU_TRY_ASSIGN(change["removed_properties"],
                      list_removed_properties(workers, statement, given.text_or("skip_bad_records", "") == "true"));
  }
  return json{{"change", std::move(change)}};
}

result<json> delete_connector(const options& settings, const view_workers& workers, const std::string& name) {
  MOLDAU_TRY_ASSIGN(const json described, workers.cluster->describe(name));
  const json& config = member(described, "config");
  const std::string view = text_member(config, "view.name");
  if (operations::is_view_class(text_member(config, "connector.class"))) {
    MOLDAU_TRY_ASSIGN(const operations::connect_sample all, workers.cluster->take_sample());
    // If a second connector names the view by mistake, the state stays for the other one.
    const auto runs_view = [&](const operations::connector_sample& one) {
      return operations::is_view_class(one.class_name) && one.topics.contains(view);
    };
    if (std::ranges::count_if(all, runs_view) == 1 && !view.empty() && !view.contains("${")) {
      MOLDAU_TRY(run_as_user(settings, workers, {.kind = view_verb::drop, .name = view}, {}, {}));
      return json::object();
    }
  }
  MOLDAU_TRY(workers.cluster->change("DELETE", name, ""));
  return json::object();
}

result<json> change_view(const options& settings, const view_workers& workers, const parameters& given) {
  MOLDAU_TRY_ASSIGN(const std::string text, given.text("statement"));
  MOLDAU_TRY_ASSIGN(const std::string name, given.text("name"));
  const auto refusal = fail(errc::invalid_argument, "The statement must create or drop the view in 'name'.");
  if (!views::is_view_statement(text)) return refusal;
  MOLDAU_TRY_ASSIGN(const views::view_statement statement, parse_page_statement(text));
  // The log has the name, but not the statement, whose properties may be secrets.
  if (!changes_view(statement) || statement.name != name) return refusal;
  if (statement.kind == view_verb::drop || statement.replaces) MOLDAU_TRY(require_confirmation(given, name));
  MOLDAU_TRY_ASSIGN(const statement_outcome outcome, run_as_user(settings, workers, statement, given, {}));
  // Only a DROP IF EXISTS can end without a note.
  return json{{"message", outcome.note.empty() ? fmt::format("there is no view '{}'", name) : outcome.note}};
}

}  // namespace moldau::console
