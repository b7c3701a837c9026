#include "core/http/codec.hpp"

#include <algorithm>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/serializer.hpp>
#include <boost/beast/http/string_body.hpp>
#include <boost/beast/http/write.hpp>
#include <functional>
#include <sstream>
#include <utility>

namespace moldau::http {

namespace beast = boost::beast::http;

namespace {

/// A parsed header takes far more memory than the four bytes that it needs on the wire.
constexpr std::size_t header_count_max = 200;
constexpr std::size_t header_overhead_bytes = 128;

/// Whether `rest` of a chunked body has to wait: behind the line of a last chunk the parser asserts that it is given as
/// much as ends a body at the least ("0", two line ends), and more than that follows in any case.
bool too_short_for_last_chunk(bytes_view rest) {
  return rest.size() < 5 && as_text(rest).starts_with('0');
}

method to_method(beast::verb verb) {
  switch (verb) {
    case beast::verb::get:
      return method::get;
    case beast::verb::head:
      return method::head;
    case beast::verb::post:
      return method::post;
    case beast::verb::put:
      return method::put;
    case beast::verb::delete_:
      return method::del;
    case beast::verb::patch:
      return method::patch;
    case beast::verb::options:
      return method::options;
    default:
      return method::other;
  }
}

int status_of(const boost::system::error_code& failed) {
  if (failed == beast::error::header_limit) return 431;
  if (failed == beast::error::body_limit) return 413;
  if (failed == beast::error::bad_version) return 505;
  return 400;
}

}  // namespace

struct request_parser::state_data {
  /// What is wrong with `rest`, of which the parser could make nothing yet: it doesn't see everything by itself.
  [[nodiscard]] boost::system::error_code why_not_wait(bytes_view rest) const {
    // It misses a header's end that comes before the first line is whole.
    if (!parser.is_header_done() && as_text(rest).contains("\r\n\r\n")) return beast::error::partial_message;
    // What stands between chunks and behind the last one has no bound in it.
    if (parser.is_header_done() && rest.size() > header_bytes_max) return beast::error::header_limit;
    return {};
  }

  /// What stands behind a chunked body joins the parser's fields, where nobody may mistake it for a header.
  void keep_headers() {
    if (headers_kept || !parser.is_header_done()) return;
    headers_kept = true;
    for (const auto& field : parser.get()) {
      headers.emplace_back(std::string(field.name_string()), std::string(field.value()));
      // The parser has a copy.
      header_memory_bytes += header_overhead_bytes + 2 * (field.name_string().size() + field.value().size());
    }
  }

  beast::request_parser<beast::string_body> parser;
  /// The bytes of the current chunk that are still to come.
  std::uint64_t chunk_rest_bytes = 0;
  /// The parser keeps a reference to it.
  std::function<void(std::uint64_t, boost::beast::string_view, boost::system::error_code&)> on_chunk =
      [this](std::uint64_t size, boost::beast::string_view, boost::system::error_code&) { chunk_rest_bytes = size; };
  std::vector<name_value> headers;
  bool headers_kept = false;
  std::size_t header_memory_bytes = 0;
  std::uint32_t header_bytes_max = 0;
  bool continue_asked = false;
  int error_status = 0;
  std::string error_sentence;
};

request_parser::request_parser(std::uint32_t max_header_bytes, std::uint64_t max_body_bytes)
    : data_(std::make_unique<state_data>()) {
  data_->header_bytes_max = max_header_bytes;
  data_->parser.header_limit(max_header_bytes);
  data_->parser.body_limit(max_body_bytes);
  // Not eager: it stops behind the header.
  data_->parser.eager(false);
  data_->parser.on_chunk_header(data_->on_chunk);
}

request_parser::~request_parser() = default;

request_parser::state request_parser::feed(bytes_view input, std::size_t& consumed) {
  return parse(input, consumed, false);
}

request_parser::state request_parser::feed_header(bytes_view input, std::size_t& consumed) {
  return parse(input, consumed, true);
}

request_parser::state request_parser::parse(bytes_view input, std::size_t& consumed, bool stops_at_body) {
  auto& parser = data_->parser;
  const auto is_finished = [&] { return stops_at_body ? parser.is_header_done() : parser.is_done(); };
  while (!is_finished()) {
    bytes_view rest = input.subspan(consumed);
    const bool is_between_chunks = parser.is_header_done() && parser.chunked() && data_->chunk_rest_bytes == 0;
    if (is_between_chunks && too_short_for_last_chunk(rest)) return state::need_more;
    const std::size_t body_bytes = parser.get().body().size();
    boost::system::error_code failed;
    const std::size_t took = parser.put(boost::asio::const_buffer(rest.data(), rest.size()), failed);
    consumed += took;
    rest = rest.subspan(took);
    data_->chunk_rest_bytes -=
        std::min<std::uint64_t>(data_->chunk_rest_bytes, parser.get().body().size() - body_bytes);
    data_->keep_headers();
    if (data_->headers.size() > header_count_max) failed = beast::error::header_limit;
    if (failed == beast::error::need_more) {
      failed = data_->why_not_wait(rest);
      if (!failed) return state::need_more;
    }
    if (failed) {
      data_->error_status = status_of(failed);
      data_->error_sentence = failed.message();
      return state::failed;
    }
    if (took == 0 || consumed == input.size()) break;
  }
  return is_finished() ? state::done : state::need_more;
}

request request_parser::head() const {
  request out;
  out.verb = to_method(data_->parser.get().method());
  out.headers = data_->headers;
  return out;
}

bool request_parser::is_done() const {
  return data_->parser.is_done();
}

std::uint64_t request_parser::memory_bytes() const {
  const auto& parser = data_->parser;
  const std::uint64_t announced = parser.is_header_done() ? parser.content_length().value_or(0) : 0;
  return parser.get().target().size() + data_->header_memory_bytes +
         std::max<std::uint64_t>(announced, parser.get().body().capacity());
}

bool request_parser::is_chunked() const {
  return data_->parser.chunked();
}

std::string request_parser::take_body_so_far() {
  data_->parser.body_limit(boost::none);
  return std::exchange(data_->parser.get().body(), {});
}

bool request_parser::take_continue() {
  const auto& parser = data_->parser;
  if (data_->continue_asked || !parser.is_header_done() || parser.is_done()) return false;
  const auto& message = parser.get();
  const auto expect = message.find(beast::field::expect);
  if (expect == message.end() || !boost::beast::iequals(expect->value(), "100-continue")) return false;
  data_->continue_asked = true;
  return true;
}

int request_parser::error_status() const {
  return data_->error_status;
}

const std::string& request_parser::error_sentence() const {
  return data_->error_sentence;
}

request request_parser::take() {
  auto& message = data_->parser.get();
  request out;
  out.verb = to_method(message.method());
  out.headers = std::move(data_->headers);
  out.body = std::move(message.body());
  return out;
}

std::string request_parser::target_text() const {
  return std::string(data_->parser.get().target());
}

bool request_parser::keep_alive() const {
  return data_->parser.get().keep_alive();
}

bool request_parser::is_http_1_0() const {
  return data_->parser.get().version() == 10;
}

struct response_parser::state_data {
  beast::response_parser<beast::string_body> parser;
};

response_parser::response_parser(std::uint64_t max_body_bytes) : data_(std::make_unique<state_data>()) {
  data_->parser.body_limit(max_body_bytes);
  data_->parser.eager(true);
}

response_parser::~response_parser() = default;

request_parser::state response_parser::feed(bytes_view input, std::size_t& consumed) {
  auto& parser = data_->parser;
  while (!parser.is_done() && consumed < input.size()) {
    const bytes_view rest = input.subspan(consumed);
    if (parser.is_header_done() && parser.chunked() && too_short_for_last_chunk(rest)) break;
    boost::system::error_code failed;
    const std::size_t took = parser.put(boost::asio::const_buffer(rest.data(), rest.size()), failed);
    consumed += took;
    if (failed == beast::error::need_more) break;
    if (failed) return request_parser::state::failed;
    if (took == 0) break;
  }
  return parser.is_done() ? request_parser::state::done : request_parser::state::need_more;
}

bool response_parser::end() {
  // Beast asserts that it has seen a byte.
  if (!data_->parser.got_some()) return false;
  boost::system::error_code failed;
  data_->parser.put_eof(failed);
  return !failed && data_->parser.is_done();
}

response response_parser::take() {
  auto& message = data_->parser.get();
  response out{.status = static_cast<int>(message.result_int()), .content_type = "", .body = std::move(message.body())};
  for (const auto& field : message) {
    if (field.name() == beast::field::content_type) {
      out.content_type = std::string(field.value());
    } else if (field.name() == beast::field::location) {
      out.headers.emplace_back(std::string(field.name_string()), std::string(field.value()));
    }
  }
  return out;
}

namespace {

std::string format_any_head(const response& answer, bool http_1_0, bool keep_alive, bool is_chunked) {
  beast::response<beast::string_body> message(static_cast<beast::status>(answer.status), http_1_0 ? 10 : 11);
  for (const auto& [name, value] : answer.headers) message.insert(name, value);
  if (!answer.content_type.empty()) message.set(beast::field::content_type, answer.content_type);
  // 1xx, 204 and 304 have no body, and 204 no length either.
  if (answer.status != 204 && answer.status != 304) message.content_length(answer.body.size());
  if (is_chunked) message.chunked(true);
  message.keep_alive(keep_alive);
  std::ostringstream out;
  out << message.base();
  return out.str();
}

}  // namespace

std::string format_head(const response& answer, bool http_1_0, bool keep_alive) {
  return format_any_head(answer, http_1_0, keep_alive, false);
}

std::string format_chunked_head(const response& answer, bool keep_alive) {
  return format_any_head(answer, false, keep_alive, true);
}

}  // namespace moldau::http
