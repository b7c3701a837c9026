#include "sql/serve/http/responses.hpp"

#include <fmt/format.h>

#include "core/values/json.hpp"

namespace moldau::serve {
namespace {

std::pair<int, std::string_view> classify_error(errc code) {
  switch (code) {
    case errc::invalid_argument:
    case errc::invalid_request:
    case errc::message_too_large:
    case read_only_code:
      return {400, "bad_request"};
    case errc::sasl_authentication_failed:
      return {401, "login"};
    case errc::topic_authorization_failed:
      return {403, "forbidden"};
    case errc::not_found:
    case errc::unknown_topic_or_partition:
      return {404, "not_found"};
    case errc::throttling_quota_exceeded:
      return {429, "busy"};
    case errc::invalid_record:
      return {502, "bad_record"};
    case errc::offset_out_of_range:
      return {503, "too_slow"};
    case errc::request_timed_out:
      return {504, "timeout"};
    default:
      return {503, "unavailable"};
  }
}

std::string write_error_body(std::string_view code, std::string_view message) {
  std::string out = fmt::format(R"({{"error":{{"code":"{}","message":)", code);
  values::append_json_string(out, message);
  return out += "}}";
}

}  // namespace

void response_writer::reset() {
  keeps_alive = omits_body = is_for_event_source = false;
  origin_headers_.clear();
}

void response_writer::allow_origin(std::string_view origin) {
  origin_headers_ = fmt::format(
      "Access-Control-Allow-Origin: {}\r\nAccess-Control-Allow-Credentials: true\r\n"
      "Access-Control-Expose-Headers: Moldau-Commit, Moldau-Warning\r\n",
      origin);
}

void response_writer::add_head(int status, std::optional<std::size_t> size_bytes, std::string_view headers,
                               std::string_view type) {
  append_integer(to_ += "HTTP/1.1 ", status);
  to_.append(status == 200 ? " OK" : status == 404 ? " Not Found" : " Error").append("\r\nContent-Type: ").append(type);
  if (size_bytes) append_integer(to_ += "\r\nContent-Length: ", static_cast<std::int64_t>(*size_bytes));
  to_ += "\r\nCache-Control: no-store\r\nX-Content-Type-Options: nosniff\r\n";
  to_.append(origin_headers_).append(headers).append(keeps_alive ? "\r\n" : "Connection: close\r\n\r\n");
}

void response_writer::add(int status, std::string_view body, std::string_view headers, std::string_view type) {
  add_head(status, body.size(), headers, type);
  if (!omits_body) to_ += body;
}

void response_writer::add_error(int status, std::string_view code, std::string_view message, std::string_view headers) {
  add(status, write_error_body(code, message) + "\n", headers);
}

void response_writer::add_error(const error& why) {
  const int status = classify_error(why.code).first;
  if (is_for_event_source && (status == 429 || status == 503 || status == 504)) {
    std::string events = "retry: 1000\n\nevent: status\ndata: {\"warning\":";
    values::append_json_string(events, why.message.empty() ? name(why.code) : why.message);
    add(200, events + "}\n\n", "", "text/event-stream");
    return;
  }
  add(status, write_error(why) + "\n",
      status == 401 ? "WWW-Authenticate: Basic realm=\"moldau\", charset=\"UTF-8\"\r\n" : "");
}

std::string write_error(const error& why) {
  return write_error_body(classify_error(why.code).second, why.message.empty() ? name(why.code) : why.message);
}

void append_warning_header(std::string& to, std::string_view warning) {
  to += "Moldau-Warning: ";
  // A view's error may quote a record.
  for (const char letter : warning.substr(0, 1000)) to += letter >= ' ' && letter < 127 ? letter : '?';
  to += "\r\n";
}

std::unexpected<error> needs_key(std::string_view table) {
  return fail(errc::invalid_request,
              fmt::format("'{}' has no current row for each key, because it is neither a view with a key nor a topic "
                          "with cleanup.policy=compact; POST /query reads it",
                          table));
}

rt::task<void> send_query_answer(const query_answer& from, channel& client, response_writer& responses) {
  constexpr std::size_t part_bytes = std::size_t{64} << 10U;
  std::vector<result_field> fields = from.result.fields;
  sql::unique_names names;
  for (result_field& field : fields) field.name = names.add(field.name);
  std::string headers;
  for (const std::string& warning : from.warnings) append_warning_header(headers, warning);
  bool has_parts = false;
  std::string body = R"({"columns":)";
  const auto append_part = [&] {
    client.output += responses.keeps_alive ? fmt::format("{:x}\r\n{}\r\n", body.size(), body) : body;
    body.clear();
  };
  append_json_columns(body, fields);
  body += R"(,"rows":[)";
  for (std::size_t i = 0; i < from.result.rows.size(); ++i) {
    append_json_row(body += i > 0 ? "," : "", fields, from.result.rows.row(i));
    if (body.size() < part_bytes || responses.omits_body) continue;
    if (!std::exchange(has_parts, true)) {
      if (responses.keeps_alive) headers += "Transfer-Encoding: chunked\r\n";
      responses.add_head(200, std::nullopt, headers, response_writer::json_type);
    }
    append_part();
    const bool is_sent = co_await client.flush();
    responses.keeps_alive &= is_sent;
    if (!is_sent) co_return;
  }
  body += R"(],"warnings":[)";
  for (const std::string& warning : from.warnings)
    values::append_json_string(body += &warning == from.warnings.data() ? "" : ",", warning);
  body += "]}\n";
  if (!has_parts) co_return responses.add(200, body, headers);
  append_part();
  if (responses.keeps_alive) client.output += "0\r\n\r\n";
}

}  // namespace moldau::serve
