#include "server.hpp"

#include <algorithm>
#include <ranges>
#include <utility>

#include "core/values/json.hpp"

namespace moldau::connectors::clickhouse {
namespace {

/// Timeouts, overload, read-only or unavailable replicas, Keeper, cancelled queries, full disks and object storage.
constexpr int temporary_codes[] = {3,   107, 159, 164, 201, 202, 203, 209, 210, 216, 225, 236, 241, 242, 243,
                                   252, 265, 279, 285, 286, 289, 319, 394, 425, 439, 473, 499, 667, 745, 999};
/// Values that can't be parsed or converted, violated constraints, and expressions that throw.
constexpr int refused_rows_codes[] = {6,   26,  27,  38,  41,  69,  70,  72,  117, 131, 153,
                                      190, 321, 349, 376, 395, 407, 469, 675, 676, 691};
constexpr int login_codes[] = {192, 193, 194, 516};

std::string in_quotes(std::string_view text, char quote) {
  std::string out(1, quote);
  for (const char one : text) {
    if (one == quote || one == '\\') out.push_back('\\');
    out.push_back(one);
  }
  return out + quote;
}

/// Whether the server blames its input or an expression over it, which both come before it writes a part.
bool is_from_evaluating_rows(std::string_view message) {
  // A dictionary's source may be down, which an insert without rows doesn't show.
  if (message.contains("FUNCTION dict")) return false;
  return message.contains("while executing 'FUNCTION") || message.contains("(at row ");
}

std::unexpected<error> error_in(const http_response& response) {
  const std::string_view body = response.body;
  int code = connect::detail::parse<int>(response.header("x-clickhouse-exception-code")).value_or(0);
  if (const std::size_t at = body.find("Code: "); code == 0 && at != std::string_view::npos) {
    code = connect::detail::parse<int>(body.substr(at + 6, body.find_first_of(".,", at) - at - 6)).value_or(0);
  }
  const std::string message = (code == 0 ? "Unexpected response with status " + std::to_string(response.status) + ": "
                                         : std::string("ClickHouse: ")) +
                              std::string(connect::detail::trim(body.substr(0, 1000)));
  // The table has the rows already when a view fails, and a wrong header is not the fault of a row.
  const bool is_about_rows = !body.contains("pushing to view") && !body.contains("while reading header");
  const bool is_too_large = response.status == 413 || (code == 252 && body.contains("Too many partitions"));
  if (is_too_large || std::ranges::count(refused_rows_codes, code) > 0) {
    return is_about_rows ? connect::bad_data(message) : connect::fatal(message);
  }
  if (std::ranges::count(login_codes, code) > 0 || response.status == 401) {
    return fail(errc::sasl_authentication_failed, message);
  }
  const bool is_gateway_error =
      code == 0 && (response.status == 408 || response.status == 429 || response.status >= 500);
  if (is_gateway_error || std::ranges::count(temporary_codes, code) > 0) return connect::retriable(message);
  return is_about_rows && is_from_evaluating_rows(body) ? fail(suspected_rows, message) : connect::fatal(message);
}

result<http_response> post(http_client& client, std::vector<std::string_view> body, const query_settings& settings) {
  MOLDAU_TRY_ASSIGN(http_response response, client.send({.method = "POST",
                                                         .target = "/" + url_query({settings.begin(), settings.end()}),
                                                         .body = std::move(body)}));
  if (response.status != 200 || !response.header("x-clickhouse-exception-code").empty()) return error_in(response);
  return response;
}

http_options with_read_timeout(http_options options, std::int64_t timeout_ms) {
  options.read_timeout_ms = timeout_ms;
  return options;
}

}  // namespace

std::string quote_text(std::string_view text) {
  return in_quotes(text, '\'');
}

std::string quote_name(std::string_view name) {
  return in_quotes(name, '`');
}

server::server(const server_options& options)
    : queries_(options.http),
      inserts_(with_read_timeout(options.http, options.insert_timeout_ms)),
      insert_settings_(options.insert_settings) {}

result<std::vector<server::row>> server::query(const std::string& select) {
  MOLDAU_TRY_ASSIGN(const http_response response,
                    post(queries_, {select, " FORMAT JSONCompactEachRow"}, {{"wait_end_of_query", "1"}}));
  std::vector<row> rows;
  for (const auto line : std::views::split(response.body, '\n')) {
    if (line.empty()) continue;
    const auto parsed = values::parse_json({line.begin(), line.end()});
    if (!parsed || parsed->items().empty()) return error_in(response);
    rows.emplace_back();
    for (const connect::value& field : parsed->items()) rows.back().emplace_back(field.text());
  }
  return rows;
}

std::string_view server::session_zone() const {
  const auto found = insert_settings_.find("session_timezone");
  return found == insert_settings_.end() ? std::string_view() : found->second;
}

result<void> server::execute(const std::string& statement, const query_settings& settings) {
  query_settings all = settings;
  all.emplace("wait_end_of_query", "1");
  MOLDAU_TRY(post(queries_, {statement}, all));
  return {};
}

result<void> server::insert(const std::string& statement, std::vector<std::string_view> body, query_settings more) {
  more.insert(insert_settings_.begin(), insert_settings_.end());
  more.insert_or_assign("query", statement);
  MOLDAU_TRY_ASSIGN(const http_response response, post(inserts_, std::move(body), more));
  // Only an empty response confirms an insert: an exception can follow the status 200, and so can a proxy's page.
  if (!connect::detail::trim(response.body).empty()) return error_in(response);
  return {};
}

}  // namespace moldau::connectors::clickhouse
