#include "core/http/client.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <memory>
#include <utility>

#include "core/http/codec.hpp"

namespace moldau::http {
namespace {

constexpr std::uint64_t answer_bytes_max = 64ULL * 1024 * 1024;

std::string format_request(const rt::endpoint& server, const outgoing_request& what) {
  const bool is_address = server.host.find(':') != std::string::npos;
  std::string out = fmt::format("{} {} HTTP/1.1\r\nHost: {}:{}\r\nConnection: close\r\n", name(what.verb), what.target,
                                is_address ? "[" + server.host + "]" : server.host, server.port);
  for (const auto& [key, text] : what.headers) out += fmt::format("{}: {}\r\n", key, text);
  if (!what.body.empty() || what.verb != method::get) out += fmt::format("Content-Length: {}\r\n", what.body.size());
  return out + "\r\n" + what.body;
}

}  // namespace

result<url> parse_url(std::string_view text) {
  std::string_view rest = text;
  const auto refuse = [&] {
    return fail(errc::invalid_argument, fmt::format("'{}' isn't an http:// or https:// address", text));
  };
  const bool is_https = rest.starts_with("https://");
  if (!is_https && !rest.starts_with("http://")) return refuse();
  rest.remove_prefix(is_https ? 8 : 7);
  rest = rest.substr(0, rest.find('#'));
  std::string target(rest.substr(std::min(rest.find_first_of("/?"), rest.size())));
  rest.remove_suffix(target.size());
  if (rest.find('@') != std::string_view::npos) {
    return fail(errc::invalid_argument, "a user name and password can't be part of this address");
  }
  if (std::ranges::any_of(text, [](unsigned char each) { return each <= ' '; })) return refuse();
  if (!target.starts_with('/')) target.insert(0, "/");
  const auto colon = rest.rfind(':');
  const bool has_port = colon != std::string_view::npos && rest.find(']', colon) == std::string_view::npos;
  std::uint16_t port = is_https ? 443 : 80;
  if (has_port) {
    const std::string_view digits = rest.substr(colon + 1);
    const auto [end, failed] = std::from_chars(digits.data(), digits.data() + digits.size(), port);
    if (failed != std::errc() || end != digits.data() + digits.size()) return refuse();
    rest = rest.substr(0, colon);
  }
  if (rest.starts_with('[') && rest.ends_with(']')) rest = rest.substr(1, rest.size() - 2);
  if (rest.empty()) return refuse();
  return url{.server = {.host = std::string(rest), .port = port}, .is_https = is_https, .target = std::move(target)};
}

result<rt::endpoint> parse_server(std::string_view url) {
  if (!url.starts_with("http://"))
    return fail(errc::invalid_argument, fmt::format("'{}' isn't an http:// address", url));
  MOLDAU_TRY_ASSIGN(auto parsed, parse_url(url));
  return std::move(parsed.server);
}

rt::task<result<response>> ask(rt::world& home, rt::endpoint server, outgoing_request what, std::int64_t timeout_ms) {
  return ask(home, std::move(server), std::move(what), timeout_ms, nullptr);
}

rt::task<result<response>> ask(rt::world& home, rt::endpoint server, outgoing_request what, std::int64_t timeout_ms,
                               secure_layer secure) {
  MOLDAU_CO_TRY_ASSIGN(std::unique_ptr<rt::connection> line, co_await home.net().connect(server, timeout_ms));
  if (secure) {
    const auto secured = co_await secure(home, line, server.host, timeout_ms);
    if (!secured)
      co_return fail(secured.error().code, fmt::format("{}: {}", server.to_string(), secured.error().message));
  }
  bool is_late = false;
  const auto limit = home.post_at(home.now() + std::chrono::milliseconds(timeout_ms), [&] {
    is_late = true;
    line->close();
  });
  const auto failed = [&](const error& why) {
    if (is_late) return fail(errc::timed_out, fmt::format("{} didn't answer in {} ms", server.to_string(), timeout_ms));
    const errc code = why.code == errc::invalid_config ? why.code : errc::network_exception;
    return fail(code, fmt::format("{}: {}", server.to_string(), why.message));
  };
  std::vector<rt::chunk> chunks;
  chunks.emplace_back(shared_bytes::copy_of(as_bytes(format_request(server, what))));
  if (const auto written = co_await line->write(std::move(chunks)); !written) co_return failed(written.error());

  response_parser parser(answer_bytes_max);
  std::string pending;
  std::string buffer(16 * 1024, '\0');
  while (true) {
    const auto got = co_await line->read_some({reinterpret_cast<std::byte*>(buffer.data()), buffer.size()});
    if (!got) co_return failed(got.error());
    if (*got == 0) {
      if (parser.end()) co_return parser.take();
      co_return failed({errc::network_exception, "the connection ended in the middle of the answer"});
    }
    pending.append(buffer, 0, *got);
    std::size_t consumed = 0;
    const auto state = parser.feed(as_bytes(pending), consumed);
    pending.erase(0, consumed);
    if (state == request_parser::state::done) co_return parser.take();
    if (state == request_parser::state::failed) {
      co_return fail(errc::malformed, fmt::format("{} answered with something that isn't HTTP", server.to_string()));
    }
  }
}

}  // namespace moldau::http
