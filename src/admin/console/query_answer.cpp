// The child's side of query_process.hpp.

#include <fmt/format.h>
#include <sys/prctl.h>
#include <sys/resource.h>

#include <chrono>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <map>
#include <string>
#include <utility>

#include "admin/console/live_query.hpp"
#include "admin/console/query_process.hpp"
#include "admin/console/query_rows.hpp"
#include "admin/console/records.hpp"
#include "admin/console/view_statements.hpp"
#include "sql/query/names.hpp"
#include "sql/query/session.hpp"
#include "sql/views/runner/stored_view.hpp"
#include "sql/views/statements/view_commands.hpp"

namespace moldau::console {
namespace {

std::int64_t query_steady_ms() {
  return std::chrono::steady_clock::now().time_since_epoch() / std::chrono::milliseconds(1);
}

std::int64_t query_wall_ms() {
  return std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds(1);
}

result<json> run_page_query(const options& settings, const json& request, const parameters& given, std::FILE* channel) {
  std::vector<std::string> warnings;
  MOLDAU_TRY_ASSIGN(sql::read_options reading, make_read_options(settings, given));
  reading.wall_ms = query_wall_ms;
  reading.on_warning = [&](std::string_view sentence) { warnings.push_back(to_page_message(std::string(sentence))); };
  // The consumers and the result need memory too.
  const std::uint64_t engine_bytes = request.at("memory_bytes").get<std::uint64_t>() / 4 * 3;
  MOLDAU_TRY_ASSIGN(const std::string text, given.text("query"));
  const std::string time_zone = given.text_or("time_zone", "UTC");
  const std::string job = text_member(request, "job");
  if (job == "define") {
    MOLDAU_TRY_ASSIGN(client::admin admin, client::admin::make(reading.consumer.client));
    MOLDAU_TRY_ASSIGN(
        const views::definition view,
        views::define_view(reading, admin, views::make_view_query(reading, text, time_zone), query_wall_ms(), {}));
    return json{{"definition", views::write_definition(view)}, {"warnings", warnings}};
  }
  MOLDAU_TRY_ASSIGN(sql::session session,
                    sql::session::open(reading, {.lock = sql::engine_lock{.memory_bytes = engine_bytes, .threads = 2},
                                                 .startup = {"SET GLOBAL TimeZone = " + sql::quote_text(time_zone)}}));
  MOLDAU_TRY_ASSIGN(const auto statements, session.split(text));
  if (statements.size() != 1) return fail(errc::invalid_request, "Write exactly one statement.");
  if (job != "follow" && views::is_view_statement(statements[0])) return json{{"view_statement", statements[0]}};
  MOLDAU_TRY_ASSIGN(const sql::statement statement, session.parse(statements[0], {}));
  if (job == "follow") {
    MOLDAU_TRY(follow_page_query({.reading = reading,
                                  .query = views::make_view_query(reading, statements[0], time_zone),
                                  .engine_bytes = engine_bytes,
                                  .warnings = warnings,
                                  .steady_ms = query_steady_ms,
                                  .wall_ms = query_wall_ms,
                                  .send = [&](const std::string& rows) {
                                    fmt::print(channel, "{}{}\n", query_update_mark, rows);
                                    std::fflush(channel);
                                  }}));
    return json::object();
  }
  query_rows out;
  if (const auto done = session.run(statement, out, {}); !out.is_truncated) MOLDAU_TRY(done);
  return out.to_json(warnings);
}

result<options> read_query_login(const json& request) {
  options out;
  auto properties = request.at("client").get<client::properties>();
  // The console's short wait would keep an idle query busy.
  if (text_member(request, "job") == "follow") properties.erase("fetch.max.wait.ms");
  MOLDAU_TRY_ASSIGN(out.consumer, client::consumer_options::from_properties(properties));
  if (const json& login = member(request, "login"); !login.is_null()) {
    client::security_options& security = out.consumer.client.security;
    std::erase_if(security.properties, [](const auto& one) { return one.first.starts_with("sasl."); });
    security.mechanism = login.at("mechanism").get<client::sasl_mechanism>();
    security.username = text_member(login, "user");
    security.password = text_member(login, "password");
    if (login.contains("token")) {
      const client::oauth_token token{.value = text_member(login, "token"),
                                      .expires_at_ms = login.at("expires_at_ms").get<std::int64_t>()};
      security.token_provider = [token]() -> result<client::oauth_token> { return token; };
    }
  }
  if (const json& given = request.at("registry"); !given.is_null()) {
    MOLDAU_TRY_ASSIGN(const auto registry,
                      schema::registry_client::make(given.get<schema::registry_client::properties>()));
    out.registry = [registry] { return registry; };
  }
  return out;
}

result<json> run_query_request(const json& request, std::FILE* channel) {
  MOLDAU_TRY_ASSIGN(const options settings, read_query_login(request));
  const parameters given(request.at("parameters").get<std::map<std::string, std::string>>());
  if (!given.has("where")) {
    auto done = run_page_query(settings, request, given, channel);
    if (!done) MOLDAU_TRY(views::translate_ksql(given.text_or("query", ""), std::unexpected(done.error())));
    return done;
  }
  MOLDAU_TRY_ASSIGN(client::admin admin, client::admin::make(settings.consumer.client));
  return record_browser(settings, admin, query_steady_ms).list(given);
}

}  // namespace

std::string to_page_message(std::string message) {
  static constexpr std::pair<std::string_view, std::string_view> words[] = {
      {"--sample-all", "\"Sample all records\""},
      {"--skip-bad-records", "\"Skip bad records\""},
      {"--value-type string or bytes", "topic('name', value_type := 'string')"},
      {"--value-type bytes", "topic('name', value_type := 'bytes')"},
      {"--value-type", "topic('name', value_type := ...)"},
      {"--key-type", "topic('name', key_type := ...)"},
      {"'moldau sql --follow'", "\"Live\""},
      {"--worker", "--connect"},
      {"topic or file", "topic"}};
  for (const auto& [flag, control] : words) {
    if (const std::size_t at = message.find(flag); at != std::string::npos) message.replace(at, flag.size(), control);
  }
  return message;
}

int answer_query() {
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  // A core file would hold the user's password.
  const rlimit no_core{};
  ::setrlimit(RLIMIT_CORE, &no_core);
  std::FILE* const channel = ::fdopen(query_channel, "r+");
  if (channel == nullptr) return 1;
  const json request = json::parse(channel, nullptr, false);
  if (!request.is_object()) return 1;
  result<json> done = run_query_request(request, channel);
  const std::string answer =
      json_text(done ? json{{"result", *std::move(done)}}
                     : json{{"code", done.error().code}, {"message", to_page_message(done.error().message)}});
  std::fwrite(answer.data(), 1, answer.size(), channel);
  return std::fclose(channel) == 0 ? 0 : 1;
}

}  // namespace moldau::console
