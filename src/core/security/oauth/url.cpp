#include "core/security/oauth/url.hpp"

#include <algorithm>
#include <utility>

#include "core/http/target.hpp"
#include "core/security/tls/https.hpp"

namespace moldau::security::oauth {
namespace {

constexpr std::uint64_t document_bytes_max = 1024 * 1024;

result<url> parse_file_url(std::string_view text) {
  std::string_view rest = text.substr(5);
  if (rest.starts_with("//localhost/")) rest.remove_prefix(11);
  if (rest.starts_with("///")) rest.remove_prefix(2);
  auto path = http::percent_decode(rest, false);
  if (rest.empty() || rest.starts_with("//") || !path) return fail(errc::invalid_config, "must be file:///path");
  return url{.path = *std::move(path), .shown = std::string(text)};
}

}  // namespace

result<url> parse_url(std::string_view text) {
  if (text.starts_with("file:")) return parse_file_url(text);
  const bool is_secure = text.starts_with("https://");
  if (!is_secure && !text.starts_with("http://")) {
    return fail(errc::invalid_config, "must begin with https://, http:// or file:");
  }
  if (std::ranges::any_of(text, [](char letter) { return letter <= ' ' || letter > '~'; })) {
    return fail(errc::invalid_config, "holds a space or another character that must be percent-encoded");
  }
  auto parsed = http::parse_url(text.substr(0, text.find('#')));
  if (!parsed) return fail(errc::invalid_config, "must have a valid host and port, and no user name or password");
  return url{.scheme = is_secure ? url_scheme::https : url_scheme::http,
             .server = std::move(parsed->server),
             .path = std::move(parsed->target),
             .shown = std::string(text.substr(0, text.find_first_of("?#")))};
}

rt::task<result<http::response>> fetch(rt::world& home, url from, http::outgoing_request request,
                                       http_settings settings) {
  if (from.scheme == url_scheme::file) {
    const auto read = [&] { return home.files().read_file(from.path, document_bytes_max); };
    const auto content = co_await home.offload(read);
    if (!content) co_return std::unexpected(content.error());
    http::response out;
    out.body = as_text(content->view());
    co_return out;
  }
  http::secure_layer secure;
  if (from.scheme == url_scheme::https) {
    MOLDAU_CO_TRY_ASSIGN(const tls::settings chosen, tls::read_settings(settings.ssl_properties));
    const auto load = [&] { return tls::context::load(home.files(), chosen, tls::side::client); };
    MOLDAU_CO_TRY_ASSIGN(auto context, co_await home.offload(load));
    secure = tls::https(std::move(context));
  }
  request.target = from.path;
  request.headers.emplace_back("Accept", "application/json");
  co_return co_await http::ask(home, from.server, std::move(request),
                               std::max(settings.connect_timeout_ms, settings.read_timeout_ms), std::move(secure));
}

}  // namespace moldau::security::oauth
