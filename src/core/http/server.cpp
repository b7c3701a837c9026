#include "core/http/server.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <exception>
#include <utility>

#include "core/http/codec.hpp"
#include "core/http/memory_share.hpp"
#include "core/http/session.hpp"
#include "core/http/stream.hpp"
#include "core/values/json_nesting.hpp"

namespace moldau::http {

namespace {

/// Thousands of connections may wait in a read, so only large requests get a large buffer.
constexpr std::size_t small_read_step = 2 * 1024;
constexpr std::size_t large_read_step = 16 * 1024;
constexpr std::size_t max_lingering_bytes = 1024 * 1024;
/// A full server gives a connection this long to send a request.
constexpr std::int64_t first_request_grace_ms = 1'000;
constexpr std::int64_t pause_after_failed_accept_ms = 100;

shared_bytes to_bytes(std::string_view text) {
  return shared_bytes::copy_of(as_bytes(text));
}

std::chrono::milliseconds as_ms(std::int64_t ms) {
  return std::chrono::milliseconds(ms);
}

}  // namespace

server::server(rt::world& home, options chosen)
    : home_(home), options_(std::move(chosen)), log_(home.log().named("http")) {}

server::~server() = default;

void server::route(method verb, std::string_view pattern, handler what, body_rules body) {
  router_.add(verb, pattern, std::move(what), std::move(body));
}

result<void> server::listen(const rt::endpoint& at) {
  MOLDAU_TRY_ASSIGN(listener_, home_.net().listen(at));
  running_.spawn(accept_all());
  return {};
}

rt::endpoint server::local() const {
  return listener_ ? listener_->local() : rt::endpoint{};
}

rt::task<void> server::stop() {
  stopping_ = true;
  if (listener_) listener_->close();
  for (session& each : sessions_) {
    if (each.idle) each.peer->close();
  }
  const auto limit = home_.post_at(home_.now() + as_ms(options_.stop_timeout_ms), [this] {
    for (session& each : sessions_) each.peer->close();
  });
  co_await running_.drained();
}

rt::task<void> server::accept_all() {
  while (!stopping_) {
    auto accepted = co_await listener_->accept();
    if (stopping_) break;
    if (!accepted) {
      if (accepted.error().code == errc::closed) break;
      log_.warn("{}", accepted.error().message);
      co_await home_.sleep_for(as_ms(pause_after_failed_accept_ms));
      continue;
    }
    if (sessions_.size() >= options_.max_connections && !make_room()) {
      log_.warn("closed a connection from {}: {} are open already", (*accepted)->remote().to_string(),
                sessions_.size());
      continue;
    }
    session& added = sessions_.emplace_back(*this);
    added.peer = *std::move(accepted);
    added.unproven_since = home_.now();
    running_.spawn(serve(added));
  }
}

bool server::make_room() {
  // A closed connection stays until its login check has returned.
  if (sessions_.size() >= 2 * options_.max_connections) return false;
  session* oldest = nullptr;
  std::size_t unproven = 0;
  for (session& each : sessions_) {
    if (!each.unproven_since) continue;
    ++unproven;
    if (oldest == nullptr || each.unproven_since < oldest->unproven_since) oldest = &each;
  }
  if (oldest == nullptr) return false;
  // Once they hold most of the port there is no grace, or reconnecting every second would keep it full.
  const bool hold_most = unproven > 1 && unproven > options_.max_connections / 2;
  if (!hold_most && home_.now() < *oldest->unproven_since + as_ms(first_request_grace_ms)) return false;
  oldest->unproven_since.reset();
  oldest->peer->close();
  return true;
}

rt::task<bool> server::start_tls(session& self) {
  if (!options_.secure) co_return true;
  const std::string client = self.peer->remote().to_string();
  const std::string address = self.peer->remote().host;
  const std::string no_host;
  const auto secured = co_await options_.secure(home_, self.peer, no_host, options_.handshake_timeout_ms);
  // Port checks connect and leave: only refusals are worth a line.
  if (!secured && secured.error().code == errc::invalid_config) {
    log_.info("refused a connection from {}: {}", client, secured.error().message);
    const login_refusal refusal{.message = secured.error().message};
    if (options_.observer) options_.observer->on_login({.client_address = address}, &refusal);
  }
  co_return secured.has_value();
}

rt::task<void> server::serve(session& self) {
  bool is_open = co_await start_tls(self);
  while (is_open && !stopping_) is_open = co_await serve_one(self);
  self.peer->close();
  sessions_.remove_if([&](const session& each) { return &each == &self; });
}

rt::task<bool> server::serve_one(session& self) {
  self.parser = std::make_unique<request_parser>(options_.max_header_bytes, options_.max_body_bytes);
  self.verb = method::other;
  self.header_read_at.reset();
  if (!self.has_logged_in && !self.unproven_since) self.unproven_since = home_.now();
  if (!co_await receive(self, true)) co_return false;
  self.header_read_at = home_.now();
  self.is_http_1_0 = self.parser->is_http_1_0();
  const bool keep_alive = self.parser->keep_alive();
  std::optional<target> where = parse_target(self.parser->target_text());
  std::optional<response> outcome = co_await check_header(self, where);
  if (outcome && !self.parser->is_done()) {
    co_await refuse(self, *std::move(outcome));
    co_return false;
  }
  if (!outcome && self.parser->is_chunked()) {
    const body_rules* const rules = router_.find(self.verb, where->segments).body;
    if (rules != nullptr && rules->find_boundary && !self.parser->head().header("Content-Encoding")) {
      stream parts(*this, self, *where, *rules);
      co_return co_await parts.serve();
    }
  }
  if (!outcome) {
    if (!co_await receive(self, false)) co_return false;
    request asked = self.parser->take();
    self.parser.reset();
    outcome = co_await answer(self, asked, *std::move(where));
  }
  self.release_request();
  const bool keep = keep_alive && !stopping_;
  const bool sent = co_await send(self, *std::move(outcome), keep);
  co_return sent&& keep;
}

rt::task<bool> server::receive(session& self, bool is_header) {
  request_parser& parser = *self.parser;
  self.idle = is_header && self.received.empty();
  auto limit = self.close_after(home_, self.idle ? options_.idle_timeout_ms : options_.transfer_timeout_ms);
  const auto has_room = [&] {
    return self.request_memory.try_resize(parser.memory_bytes() + 2 * self.received.size());
  };
  // The parser allocates the announced length with the body's first byte.
  bool fits = is_header || has_room();
  if (fits && parser.is_done()) co_return true;
  while (fits) {
    if (!self.received.empty()) {
      std::size_t consumed = 0;
      const bytes_view input = as_bytes(self.received);
      const auto state = is_header ? parser.feed_header(input, consumed) : parser.feed(input, consumed);
      self.received.erase(0, consumed);
      if (state == request_parser::state::done) co_return true;
      if (state == request_parser::state::failed) {
        co_await refuse(self, error_response(parser.error_status(), parser.error_sentence()));
        co_return false;
      }
      fits = has_room();
      if (!fits) break;
    }
    if (parser.take_continue()) {
      std::vector<rt::chunk> interim;
      interim.emplace_back(to_bytes("HTTP/1.1 100 Continue\r\n\r\n"));
      if (!co_await self.peer->write(std::move(interim))) co_return false;
    }
    const std::size_t before = self.received.size();
    const bool is_large = self.request_memory.size_bytes() > memory_share::uncounted_bytes + large_read_step;
    self.received.resize(before + (is_large ? large_read_step : small_read_step));
    const auto got = co_await self.peer->read_some(std::as_writable_bytes(std::span(self.received)).subspan(before));
    self.received.resize(before + got.value_or(0));
    if (!got || *got == 0) co_return false;
    if (self.idle) {
      self.idle = false;
      limit = self.close_after(home_, options_.transfer_timeout_ms);
    }
  }
  co_await refuse(self, busy_response());
  co_return false;
}

rt::task<std::optional<response>> server::check_header(session& self, const std::optional<target>& where) {
  request head = self.parser->head();
  self.verb = head.verb;
  if (!where) co_return error_response(400, fmt::format("'{}' is no path", self.parser->target_text()));
  head.path = where->path;
  head.client_address = self.peer->remote().host;
  if (options_.check_access) {
    auto refused = options_.check_access(head);
    if (refused && options_.observer) options_.observer->on_response(head, *refused);
    if (refused) co_return refused;
  }
  if (!options_.check_login) co_return std::nullopt;
  const auto refusal = co_await options_.check_login(head, head.client_address);
  if (options_.observer && (refusal || (!head.user.empty() && head.user != self.observed_user))) {
    options_.observer->on_login(head, refusal ? &*refusal : nullptr);
    self.observed_user = head.user;
  }
  self.user = std::move(head.user);
  if (!refusal && !self.user.empty()) {
    self.has_logged_in = true;
    self.unproven_since.reset();
  }
  if (!refusal) co_return std::nullopt;
  response out = error_response(refusal->status, refusal->message);
  out.headers.insert(out.headers.end(), refusal->headers.begin(), refusal->headers.end());
  co_return out;
}

rt::task<std::optional<response>> server::decode_body(session& self, request& asked) {
  if (!options_.decode_body || asked.header("Content-Encoding").value_or("identity") == "identity")
    co_return std::nullopt;
  // The decoded size isn't known in advance, so only one body at a time may be outside the memory limit.
  while (is_decoding_) co_await decoded_.wait();
  is_decoding_ = true;
  auto decoded = co_await home_.offload([&] {
    const rt::time_point started = home_.now();
    auto body = options_.decode_body(asked, options_.max_body_bytes);
    asked.decode_time = home_.now() - started;
    return body;
  });
  is_decoding_ = false;
  decoded_.notify_all();
  if (!decoded) {
    co_return error_response(decoded.error().code == errc::message_too_large ? 413 : 400, decoded.error().message);
  }
  if (!self.request_memory.try_resize(self.request_memory.size_bytes() + decoded->size())) co_return busy_response();
  asked.body = *std::move(decoded);
  co_return std::nullopt;
}

std::optional<response> server::check_body(session& self, const request& asked, const body_rules& rules) {
  // The response to a change can't be refused later.
  const bool only_reads = asked.verb == method::get || asked.verb == method::head;
  if (!only_reads && response_bytes_ > options_.max_buffered_bytes) return busy_response();
  const values::json_shape shape = rules.is_json ? values::measure_json(asked.body) : values::json_shape();
  if (shape.depth > options_.max_json_depth) {
    return error_response(400,
                          fmt::format("the body's JSON is nested more than {} levels deep", options_.max_json_depth));
  }
  if (shape.values > options_.max_json_values) {
    return error_response(413, fmt::format("the body's JSON has more than {} values", options_.max_json_values));
  }
  const std::uint64_t read_bytes = std::max<std::uint64_t>(self.request_memory.size_bytes(), asked.body.size());
  if (!self.request_memory.try_resize(read_bytes + shape.values * options_.json_value_bytes)) return busy_response();
  return std::nullopt;
}

rt::task<response> server::answer(session& self, request& asked, target where) {
  self.unproven_since.reset();
  asked.path = where.path;
  auto match = router_.find(asked.verb, where.segments);
  if (match.allowed.empty()) co_return error_response(404, fmt::format("there is nothing at {}", where.path));
  if (match.found == nullptr) {
    auto refused = error_response(405, fmt::format("{} can't be done at {}", name(asked.verb), where.path));
    std::string allowed;
    for (const method each : match.allowed) allowed += fmt::format("{}{}", allowed.empty() ? "" : ", ", name(each));
    refused.headers.emplace_back("Allow", std::move(allowed));
    co_return refused;
  }
  if (auto refused = co_await decode_body(self, asked)) co_return *std::move(refused);
  if (auto refused = check_body(self, asked, *match.body)) co_return *std::move(refused);
  asked.query = std::move(where.query);
  asked.client_address = self.peer->remote().host;
  asked.user = std::exchange(self.user, {});
  asked.connection_marks = &self.marks;
  asked.parameters = std::move(match.parameters);
  response out;
  try {
    out = co_await (*match.found)(asked);
  } catch (const std::exception& thrown) {
    log_.error("{} {} from {} failed: {}", name(asked.verb), asked.path, self.peer->remote().to_string(),
               thrown.what());
    out = error_response(500, "the request failed, see the log");
  }
  if (options_.observer) options_.observer->on_response(asked, out);
  co_return out;
}

rt::task<bool> server::send(session& self, response what, bool keep) {
  const auto limit = self.close_after(home_, options_.transfer_timeout_ms);
  const bool has_body = self.verb != method::head;
  // A read can be repeated. The response to a change must report what was done.
  if (self.verb == method::get && !self.response_memory.try_resize(what.body.size())) what = busy_response();
  if (options_.on_response) options_.on_response(what.status, home_.now() - self.header_read_at.value_or(home_.now()));
  self.response_memory.resize(has_body ? what.body.size() : 0);
  std::vector<rt::chunk> chunks;
  chunks.emplace_back(to_bytes(format_head(what, self.is_http_1_0, keep)));
  if (has_body) chunks.emplace_back(to_bytes(what.body));
  std::string().swap(what.body);
  const auto sent = co_await self.peer->write(std::move(chunks));
  self.response_memory.resize(0);
  co_return sent.has_value();
}

rt::task<void> server::refuse(session& self, response refusal) {
  self.received.clear();
  self.release_request();
  if (!co_await send(self, std::move(refusal), false)) co_return;
  const auto limit = self.close_after(home_, options_.linger_timeout_ms);
  shared_bytes scratch = shared_bytes::allocate(4 * small_read_step);
  // Many clients send the whole body before they read the response.
  for (std::size_t thrown_away = 0; thrown_away < options_.max_body_bytes + max_lingering_bytes;) {
    const auto got = co_await self.peer->read_some(scratch.writable());
    if (!got || *got == 0) break;
    thrown_away += *got;
  }
}

response server::busy_response() const {
  response out = error_response(503, "too many large requests or responses are in progress; retry later");
  out.headers.emplace_back("Retry-After", "1");
  return out;
}

response server::error_response(int status, std::string_view sentence) const {
  if (options_.error_response) return options_.error_response(status, sentence);
  response plain;
  plain.status = status;
  plain.body = fmt::format("{}\n", sentence);
  return plain;
}

}  // namespace moldau::http
