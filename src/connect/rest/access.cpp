#include "connect/rest/access.hpp"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include <algorithm>
#include <ctime>
#include <utility>

#include "connect/rest/answers.hpp"
#include "core/base/hosts.hpp"

namespace moldau::connect {
namespace {

/// Splits at commas outside double quotes, and drops the quotes.
std::vector<std::string> split_quoted(std::string_view text) {
  std::vector<std::string> out(1);
  bool is_quoted = false;
  for (const char one : text) {
    if (one == '"') {
      is_quoted = !is_quoted;
    } else if (one == ',' && !is_quoted) {
      out.emplace_back();
    } else {
      out.back().push_back(one);
    }
  }
  std::erase_if(out, [](const std::string& one) { return detail::trim(one).empty(); });
  return out;
}

/// `pattern` may have one '*', as in "https://*.example.org".
bool origin_matches(std::string_view pattern, std::string_view origin) {
  const auto star = pattern.find('*');
  if (star == std::string_view::npos) return detail::equals_without_case(pattern, origin);
  return origin.size() >= pattern.size() - 1 && origin.starts_with(pattern.substr(0, star)) &&
         origin.ends_with(pattern.substr(star + 1));
}

/// True behind a reverse proxy that also serves a user interface.
bool is_same_origin(const http::request& request, std::string_view origin) {
  const auto scheme = origin.find("://");
  const auto host = request.header("Host");
  return host && scheme != std::string_view::npos && detail::equals_without_case(origin.substr(scheme + 3), *host);
}

}  // namespace

result<rest_access::header_rule> rest_access::parse_rule(std::string_view text) {
  text = detail::trim(text);
  const auto refuse = [&](std::string_view why) {
    return fail(errc::invalid_argument, fmt::format("response.http.headers.config: '{}' {}", text, why));
  };
  const auto blank = text.find(' ');
  const auto colon = text.find(':');
  if (colon == std::string_view::npos || blank > colon || text.find_first_of("\r\n") != std::string_view::npos) {
    return refuse("should look like 'add Header-Name: value'");
  }
  const auto is = [&](std::string_view action) { return detail::equals_without_case(text.substr(0, blank), action); };
  if (!is("set") && !is("add") && !is("setDate") && !is("addDate")) {
    return refuse("must begin with set, add, setDate or addDate");
  }
  header_rule out{.replaces = is("set") || is("setDate"),
                  .is_date = is("setDate") || is("addDate"),
                  .name = std::string(detail::trim(text.substr(blank, colon - blank))),
                  .value = std::string(detail::trim(text.substr(colon + 1)))};
  if (out.name.empty() || out.name.contains(' ')) return refuse("has no valid header name");
  for (const std::string_view own : {"Content-Length", "Content-Type", "Connection", "Transfer-Encoding"}) {
    if (detail::equals_without_case(out.name, own)) return refuse("names a header that the server writes");
  }
  const auto from_now_ms = detail::parse<std::int64_t>(out.value);
  constexpr std::int64_t century_ms = 100LL * 365 * 24 * 3600 * 1000;
  if (out.is_date && (!from_now_ms || *from_now_ms > century_ms || *from_now_ms < -century_ms)) {
    return refuse("needs a number of milliseconds from now");
  }
  return out;
}

result<rest_access> rest_access::make(rt::world& home, const worker_config& config) {
  rest_access out(home);
  out.origins_ = detail::split(config.text("access.control.allow.origin"));
  out.advertised_host_ = detail::trim(config.text("rest.advertised.host.name"));
  out.methods_ = detail::trim(config.text("access.control.allow.methods"));
  if (out.methods_.empty()) out.methods_ = "GET,POST,HEAD";
  for (const std::string& one : split_quoted(config.text("response.http.headers.config"))) {
    MOLDAU_TRY_ASSIGN(header_rule rule, parse_rule(one));
    out.rules_.push_back(std::move(rule));
  }
  return out;
}

bool rest_access::allows(std::string_view origin) const {
  return std::ranges::any_of(origins_, [&](const std::string& one) { return origin_matches(one, origin); });
}

std::optional<http::response> rest_access::check_host(const http::request& head, std::string_view machine) const {
  const std::string_view host = head.header("Host").value_or("");
  const auto name = base::dns_name_in_host_header(host);
  // Browsers always send a Host.
  if (host.empty() || !name || detail::equals_without_case(*name, machine) ||
      detail::equals_without_case(*name, advertised_host_) || allows(fmt::format("http://{}", host)) ||
      allows(fmt::format("https://{}", host))) {
    return std::nullopt;
  }
  const std::string why = fmt::format(
      "The host name {0:?} is refused. If it is this worker's, add http://{0} to access.control.allow.origin", host);
  http::response out = json_response(403, {{"error_code", 403}, {"message", why}});
  add_headers(out);
  return out;
}

void rest_access::add_headers(http::response& to) const {
  for (const header_rule& rule : rules_) {
    if (rule.replaces) {
      std::erase_if(to.headers,
                    [&](const http::name_value& one) { return detail::equals_without_case(one.first, rule.name); });
    }
    std::string text = rule.value;
    if (rule.is_date) {
      const std::int64_t at_ms = home_->wall_ms() + detail::parse<std::int64_t>(rule.value).value_or(0);
      text = fmt::format("{:%a, %d %b %Y %H:%M:%S} GMT", fmt::gmtime(static_cast<std::time_t>(at_ms / 1000)));
    }
    to.headers.emplace_back(rule.name, std::move(text));
  }
}

void rest_access::route(http::server& to, http::method verb, std::string_view path, http::handler handler) const {
  to.route(verb, path,
           [this, handler = std::move(handler)](const http::request& request) { return serve(request, handler); });
  if (origins_.empty()) return;
  const http::handler answer = [this](const http::request& request) { return preflight(request); };
  to.route(http::method::options, path,
           [this, answer](const http::request& request) { return serve(request, answer); });
}

rt::task<http::response> rest_access::preflight(const http::request& request) const {
  http::response out = empty_response(200);
  out.headers.emplace_back("Access-Control-Allow-Methods", methods_);
  if (const auto headers = request.header("Access-Control-Request-Headers")) {
    out.headers.emplace_back("Access-Control-Allow-Headers", *headers);
  }
  co_return out;
}

rt::task<http::response> rest_access::serve(const http::request& request, const http::handler& handler) const {
  const auto origin = request.header("Origin");
  const bool is_allowed = origin && allows(*origin);
  // Without CORS headers a browser keeps the response from the page.
  const bool only_reads = request.verb == http::method::get || request.verb == http::method::head;
  http::response out;
  if (!origin || is_allowed || only_reads || is_same_origin(request, *origin)) {
    out = co_await handler(request);
  } else {
    const std::string why = fmt::format(
        "Requests from the origin {} are refused: the worker's access.control.allow.origin doesn't list it", *origin);
    out = json_response(403, {{"error_code", 403}, {"message", why}});
  }
  if (is_allowed) {
    out.headers.emplace_back("Access-Control-Allow-Origin", *origin);
    out.headers.emplace_back("Vary", "Origin");
  }
  add_headers(out);
  co_return out;
}

}  // namespace moldau::connect
