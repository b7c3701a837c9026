#include "sql/serve/http/http_server.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>

#include "core/http/codec.hpp"
#include "core/http/target.hpp"
#include "core/values/json.hpp"
#include "sql/query/names.hpp"
#include "sql/serve/http/event_stream.hpp"
#include "sql/serve/http/leading_parts.hpp"
#include "sql/serve/http/requests.hpp"
#include "sql/serve/http/responses.hpp"

namespace moldau::serve {
namespace {

class http_connection {
 public:
  http_connection(service_parts& parts, login_desk& logins, channel& client)
      : parts_(parts), logins_(logins), client_(client), responses_(client.output) {}

  rt::task<void> serve() {
    constexpr int idle_seconds = 120;
    constexpr std::size_t flush_bytes = std::size_t{64} << 10U;
    while (responses_.keeps_alive) {
      if (client_.input().empty() || client_.output.size() >= flush_bytes) {
        const bool is_sent = co_await client_.flush();
        if (!is_sent) co_return;
      }
      if (client_.input().empty()) {
        client_.seconds_left = client_.has_logged_in ? idle_seconds : channel::transfer_seconds;
        const bool is_open = co_await client_.read();
        if (!is_open) co_return;
      }
      if (!answer_repeated_lookup()) co_await serve_request();
    }
    bool is_open = co_await client_.flush();
    // Closing over unread input would reset the connection before the client has seen its refusal.
    client_.seconds_left = 2;
    while (is_open && has_unread_body_) {
      client_.consume(client_.input().size());
      is_open = co_await client_.read();
    }
  }

 private:
  /// The quick way, which allocates nothing. Returns false for any other request, and for one that can fail.
  bool answer_repeated_lookup() {
    const auto request = last_head_.find(client_.input());
    constexpr std::string_view views = "/views/";
    constexpr std::string_view rows = "/rows/";
    if (!request || !request->target.starts_with(views) ||
        request->target.find_first_of("?#") != std::string_view::npos)
      return false;
    std::string_view rest = request->target.substr(views.size());
    const std::string_view name = rest.substr(0, rest.find('/'));
    rest.remove_prefix(name.size());
    if (!rest.starts_with(rows) || rest.ends_with('/') || rest.contains("//")) return false;
    const std::optional<table_state> table = user_->find_open(name);
    if (!table || !table->copy) return false;
    key_parts_.clear();
    for (const auto part : std::views::split(rest.substr(rows.size()), '/')) key_parts_.emplace_back(part);
    decoded_parts_.resize(key_parts_.size());
    for (std::size_t i = 0; i < key_parts_.size(); ++i) {
      if (!key_parts_[i].contains('%')) continue;
      auto decoded = http::percent_decode(key_parts_[i], false);
      if (!decoded) return false;
      key_parts_[i] = decoded_parts_[i] = *std::move(decoded);
    }
    if (!answer_lookup(*table)) return false;
    client_.consume(request->size_bytes);
    return true;
  }

  /// Returns false unless `key_parts_` are a whole key.
  bool answer_lookup(const table_state& table) {
    const table_shape& shape = table.copy->shape;
    if (key_parts_.size() != shape.key_parts.size()) return false;
    bool is_found = false;
    result<void> readable;
    const auto look_up = [&](bool has_base64) {
      key_.clear();
      if (!shape.append_key(key_, key_parts_, has_base64)) return false;
      table.copy->rows.look_up(key_, [&](const stored_row* row, const commit_mark& mark) {
        is_found = row != nullptr;
        cells_ = is_found ? row->cells : "";
        if (!is_found) readable = mark.check_key(key_);
        headers_.assign("Moldau-Commit: ").append(mark.id).append("\r\n");
      });
      return true;
    };
    const bool fits = look_up(true);
    // One key that isn't UTF-8 turns all of a topic's text keys into bytes.
    if (!is_found && readable && shape.has_bytes_key) look_up(false);
    if (!readable) {
      responses_.add_error(readable.error());
      return true;
    }
    if (!fits && !is_found) return false;
    user_->count_lookup();
    if (table.warning) append_warning_header(headers_, *table.warning);
    body_ = is_found ? "" : R"({"error":{"code":"no_row","message":"no row has this key"}})";
    if (is_found) append_json_row(body_, shape.fields, cells_);
    responses_.add(is_found ? 200 : 404, body_ += '\n', headers_);
    return true;
  }

  /// Feeds the parser up to the end of the header, or of the body. Returns false if the connection must end.
  rt::task<bool> receive(http::request_parser& parser, bool is_header) {
    client_.seconds_left = channel::transfer_seconds;
    while (!parser.is_done()) {
      std::size_t consumed = 0;
      const bytes_view input = as_bytes(client_.input());
      auto state = http::request_parser::state::need_more;
      if (!input.empty()) state = is_header ? parser.feed_header(input, consumed) : parser.feed(input, consumed);
      if (is_header) head_text_ += client_.input().substr(0, consumed);
      client_.consume(consumed);
      if (state == http::request_parser::state::done) break;
      if (state == http::request_parser::state::failed) {
        has_unread_body_ = true;
        responses_.add_error(parser.error_status(), "bad_request", parser.error_sentence());
        co_return false;
      }
      if (!is_header && parser.take_continue()) client_.output += "HTTP/1.1 100 Continue\r\n\r\n";
      bool is_open = co_await client_.flush();
      if (is_open) is_open = co_await client_.read();
      if (!is_open) co_return false;
    }
    client_.seconds_left = 0;
    co_return true;
  }

  rt::task<void> serve_request() {
    http::request_parser parser(32 << 10, 1 << 20);
    last_head_.forget();
    head_text_.clear();
    responses_.reset();
    const bool has_header = co_await receive(parser, true);
    if (!has_header) co_return;
    const http::request head = parser.head();
    const bool has_body = !parser.is_done();
    const bool keeps_alive = parser.keep_alive() && !parser.is_http_1_0();
    // A refusal leaves the body unread, so the connection ends with it.
    responses_.keeps_alive = keeps_alive && !has_body;
    responses_.omits_body = head.verb == http::method::head;
    responses_.is_for_event_source = head.header("Accept") == "text/event-stream";
    const std::optional<http::target> target = http::parse_target(parser.target_text());
    result<void> done = fail(errc::invalid_argument, "the path is malformed");
    if (target) done = co_await admit(head, *target);
    has_unread_body_ = has_body && !done;
    if (!done) co_return responses_.add_error(done.error());
    responses_.keeps_alive = false;
    const bool is_whole = co_await receive(parser, false);
    if (!is_whole) co_return;
    responses_.keeps_alive = keeps_alive;
    if (user_ && !has_body) last_head_.remember(head_text_);
    const http::request request = parser.take();
    done = co_await route(request, *target);
    if (!done) responses_.add_error(done.error());
  }

  /// Sets `user_`, unless the request needs no login.
  rt::task<result<void>> admit(const http::request& head, const http::target& target) {
    user_.reset();
    // Probes and Prometheus use any host name, and these answers have no data and no names.
    if (target.path == "/health" || target.path == "/metrics") co_return result<void>();
    const auto origin = check_site(head, parts_.settings.host_names, parts_.settings.origins);
    if (!origin) co_return std::unexpected(origin.error());
    if (!origin->empty()) responses_.allow_origin(*origin);
    if (head.verb == http::method::options) co_return result<void>();
    user_ = logins_.anonymous();
    if (!user_) {
      auto login = read_basic_login(head.header("Authorization").value_or(""));
      if (!login) co_return fail(errc::sasl_authentication_failed, "log in with a Kafka user's name and password");
      const auto access = co_await logins_.log_in(login->first, login->second, client_.stream->remote().host);
      if (!access) co_return std::unexpected(access.error());
      user_ = *access;
    }
    client_.has_logged_in = true;
    co_return result<void>();
  }

  rt::task<result<void>> route(const http::request& request, const http::target& target) {
    const std::vector<std::string>& path = target.segments;
    const bool is_view = path.size() >= 3 && path[0] == "views";
    const bool is_events = is_view && path.size() == 3 && path[2] == "events";
    const bool is_row = is_view && path.size() > 3 && path[2] == "rows";
    const bool is_query = target.path == "/query";
    const bool is_list =
        !path.empty() && path[0] == "views" && (path.size() <= 2 || (path.size() == 3 && path[2] == "rows"));
    if (!is_events && !is_row && !is_query && !is_list && target.path != "/health" && target.path != "/metrics")
      co_return fail(errc::not_found,
                     "the paths are /views, /views/NAME/rows, /views/NAME/rows/KEY, /views/NAME/events and /query");
    if (request.verb == http::method::options) {
      responses_.add(200, "",
                     "Access-Control-Allow-Headers: Authorization, Content-Type, "
                     "Last-Event-ID\r\nAccess-Control-Max-Age: 600\r\n");
      co_return result<void>();
    }
    const bool is_read =
        request.verb == http::method::get || (request.verb == http::method::head && !is_events && !is_list);
    if (is_query ? request.verb != http::method::post : !is_read) {
      responses_.add_error(405, "bad_request", is_query ? "this path needs POST" : "this path needs GET",
                           is_query ? "Allow: POST\r\n" : "Allow: GET\r\n");
      co_return result<void>();
    }
    if (!user_) {
      responses_.add(200, target.path == "/health" ? "ok\n" : parts_.write_metrics(), "", base::metrics::content_type);
      co_return result<void>();
    }
    stream_request stream{.last_id = std::string(request.header("Last-Event-ID").value_or(""))};
    bool waits = false;
    for (const auto& [name, value] : target.query) {
      if (name == "wait" && (value.empty() || value == "true" || value == "false")) {
        waits = value != "false";
      } else if (name == "key" && is_events) {
        stream.keys.push_back(value);
      } else if (name == "after" && is_events) {
        // A browser that reconnects repeats the URL, and has a later id in the header.
        if (stream.last_id.empty()) stream.last_id = value;
      } else if (name != "_") {
        // jQuery adds that one against caches.
        co_return fail(errc::invalid_argument, fmt::format("the parameter {}={} is unknown", name, value));
      }
    }
    if (is_query) co_return co_await run_query(read_query_body(request.body), waits);
    if (is_list) {
      const std::string query = path.size() == 1 ? "SHOW TABLES" : "FROM " + sql::quote_name(path[1]);
      co_return co_await run_query(read_query_body(query), waits);
    }
    result<table_state> table = co_await user_->open(path[1], waits, client_.watch_for_end());
    if (!table) co_return std::unexpected(table.error());
    if (!(is_events ? table->followed() : table->copy)) co_return needs_key(path[1]);
    stream.table = path[1];
    if (is_events)
      co_return co_await stream_events(parts_, *user_, client_, responses_, std::move(stream), *std::move(table));
    key_parts_.assign(path.begin() + 3, path.end());
    if (answer_lookup(*table)) co_return result<void>();
    co_return co_await answer_leading_parts(path[1], *table);
  }

  rt::task<result<void>> answer_leading_parts(const std::string& name, const table_state& table) {
    const table_shape& shape = table.copy->shape;
    std::string prefix;
    if (!shape.append_key(prefix, key_parts_, /*has_base64=*/true)) {
      co_return fail(
          errc::invalid_argument,
          fmt::format("the path must end with the key's parts, or its first ones: {}", shape.describe_key()));
    }
    if (const std::optional<query_answer> found = look_up_leading_parts(table, prefix)) {
      user_->count_lookup();
      co_await send_query_answer(*found, client_, responses_);
      co_return result<void>();
    }
    co_return co_await run_query(make_leading_parts_query(name, shape, std::move(prefix)), false);
  }

  rt::task<result<void>> run_query(result<query_request> request, bool waits) {
    if (!request) co_return std::unexpected(request.error());
    request->waits_for_writes |= waits;
    const auto answer = co_await user_->query(*std::move(request), client_.watch_for_end());
    if (!answer) co_return std::unexpected(answer.error());
    co_await send_query_answer(**answer, client_, responses_);
    co_return result<void>();
  }

  service_parts& parts_;
  login_desk& logins_;
  channel& client_;
  response_writer responses_;
  /// Of the last request.
  std::shared_ptr<user_access> user_;
  repeated_head last_head_;
  bool has_unread_body_ = false;

  // Kept for their memory.
  std::string head_text_;
  std::vector<std::string_view> key_parts_;
  std::vector<std::string> decoded_parts_;
  std::string key_;
  std::string cells_;
  std::string headers_;
  std::string body_;
};

}  // namespace

rt::task<void> serve_http(service_parts& parts, login_desk& logins, const http::secure_layer& tls, channel& client) {
  if (tls) {
    const std::string no_host;
    const result<void> secured = co_await tls(parts.home, client.stream, no_host, 10'000);
    if (!secured) co_return;
  }
  http_connection connection(parts, logins, client);
  co_await connection.serve();
}

}  // namespace moldau::serve
