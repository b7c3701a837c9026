// The child's side of query_process.hpp.

#include <sys/prctl.h>
#include <sys/resource.h>

#include <chrono>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <map>
#include <string>
#include <utility>

#include "console/query_process.hpp"
#include "console/records.hpp"
#include "data/json.hpp"
#include "operations/secrets.hpp"
#include "sql/session.hpp"

namespace moldau::console {
namespace {

constexpr std::size_t query_rows_max = 10'000;
constexpr std::size_t query_result_bytes_max = std::size_t{8} << 20U;
/// The console's memory for a cell, beside its text.
constexpr std::size_t query_cell_bytes = 48;

/// Each cell is its JSON as text, because JavaScript would round the numbers.
struct query_rows final : sql::result_sink {
  bool wants_text() const override { return false; }
  result<void> begin(const std::vector<std::string>& names) override {
    columns = names;
    return {};
  }
  result<void> write(std::span<const connect::value> row) override {
    std::vector<std::string> cells(row.size());
    for (std::size_t i = 0; i < row.size(); ++i) {
      MOLDAU_TRY(data::append_json(cells[i], row[i]));
      bytes += cells[i].size() + query_cell_bytes;
    }
    is_truncated = rows.size() == query_rows_max || bytes > query_result_bytes_max;
    if (is_truncated) return fail(errc::closed);
    rows.push_back(std::move(cells));
    return {};
  }
  result<void> finish() override { return {}; }

  std::vector<std::string> columns;
  std::vector<std::vector<std::string>> rows;
  std::size_t bytes = 0;
  bool is_truncated = false;
};

/// Replaces the flags of `moldau sql` in a message.
std::string with_page_remedies(std::string message) {
  static constexpr std::pair<std::string_view, std::string_view> words[] = {
      {"--sample-all", "\"Sample all records\""},
      {"--skip-bad-records", "\"Skip bad records\""},
      {"--value-type string or bytes", "topic('name', value_type := 'string')"},
      {"--value-type bytes", "topic('name', value_type := 'bytes')"},
      {"--value-type", "topic('name', value_type := ...)"},
      {"--key-type", "topic('name', key_type := ...)"},
      {"topic or file", "topic"}};
  for (const auto& [flag, control] : words) {
    if (const std::size_t at = message.find(flag); at != std::string::npos) message.replace(at, flag.size(), control);
  }
  return message;
}

result<json> run_page_query(const options& settings, const parameters& given, std::uint64_t memory_bytes) {
  MOLDAU_TRY_ASSIGN(const std::string text, given.text("query"));
  MOLDAU_TRY_ASSIGN(const std::string samples_all, given.choice("sample_all", {"false", "true"}));
  MOLDAU_TRY_ASSIGN(const std::string skips, given.choice("skip_bad_records", {"false", "true"}));
  std::vector<std::string> warnings;
  sql::read_options reading{
      .consumer = settings.consumer,
      .registry = settings.registry(),
      .samples_all = samples_all == "true",
      .skips_bad_records = skips == "true",
      .on_warning = [&](std::string_view sentence) { warnings.push_back(with_page_remedies(std::string(sentence))); },
      .holds_secrets = &operations::holds_connect_secrets};
  // The consumers and the result need memory too.
  const sql::engine_lock lock{.memory_bytes = memory_bytes / 4 * 3, .threads = 2};
  MOLDAU_TRY_ASSIGN(sql::session session, sql::session::open(std::move(reading), {.lock = lock}));
  MOLDAU_TRY_ASSIGN(const auto statements, session.split(text));
  if (statements.size() != 1) return fail(errc::invalid_request, "Write exactly one statement.");
  MOLDAU_TRY_ASSIGN(const sql::statement statement, session.parse(statements[0], {}));
  query_rows out;
  if (const auto done = session.run(statement, out, {}); !out.is_truncated) MOLDAU_TRY(done);
  return json{{"columns", out.columns}, {"rows", out.rows}, {"truncated", out.is_truncated}, {"warnings", warnings}};
}

result<options> read_query_login(const json& request) {
  options out;
  MOLDAU_TRY_ASSIGN(out.consumer,
                    client::consumer_options::from_properties(request.at("client").get<client::properties>()));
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

result<json> run_query_request(const json& request) {
  MOLDAU_TRY_ASSIGN(const options settings, read_query_login(request));
  const parameters given(request.at("parameters").get<std::map<std::string, std::string>>());
  if (!given.has("where")) return run_page_query(settings, given, request.at("memory_bytes").get<std::uint64_t>());
  MOLDAU_TRY_ASSIGN(client::admin admin, client::admin::make(settings.consumer.client));
  const auto now_ms = [] { return std::chrono::steady_clock::now().time_since_epoch() / std::chrono::milliseconds(1); };
  return record_browser(settings, admin, now_ms).list(given);
}

}  // namespace

int answer_query() {
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  // A core file would hold the user's password.
  const rlimit no_core{};
  ::setrlimit(RLIMIT_CORE, &no_core);
  std::FILE* const channel = ::fdopen(query_channel, "r+");
  if (channel == nullptr) return 1;
  const json request = json::parse(channel, nullptr, false);
  if (!request.is_object()) return 1;
  result<json> done = run_query_request(request);
  const std::string answer =
      json_text(done ? json{{"result", *std::move(done)}}
                     : json{{"code", done.error().code}, {"message", with_page_remedies(done.error().message)}});
  std::fwrite(answer.data(), 1, answer.size(), channel);
  return std::fclose(channel) == 0 ? 0 : 1;
}

}  // namespace moldau::console
