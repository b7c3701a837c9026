#include "endpoint.hpp"

#include <algorithm>
#include <ctime>
#include <random>
#include <ranges>
#include <span>

#include "common/http/http_settings.hpp"
#include "core/values/backoff.hpp"
#include "core/values/base64.hpp"
#include "core/values/json.hpp"
#include "keys.hpp"

namespace moldau::connectors::http {
namespace {

using connect::settings;
using connect::detail::trim;

constexpr std::int64_t backoff_ms_max = 60'000;
constexpr std::int64_t retry_after_ms_max = 24LL * 3600 * 1000;

http_options client_options(const settings& with, const std::string& url, const std::function<bool()>& is_cancelled) {
  http_options out{.urls = {url},
                   .connect_timeout_ms = with.integer("http.connect.timeout.ms"),
                   .read_timeout_ms = 0,
                   .request_timeout_ms = with.integer("http.request.timeout.ms"),
                   .accepts_gzip = true,
                   .response_bytes_max = static_cast<std::size_t>(with.integer("http.response.max.bytes")),
                   .is_cancelled = is_cancelled};
  read_tls(with, "https.ssl.", out);
  read_proxy(with, "http.proxy.", "user", out);
  return out;
}

http_options with_login(http_options options, bool is_used, std::string_view user, std::string_view password) {
  if (is_used) {
    options.user = user;
    options.password = password;
  }
  return options;
}

/// The time until a used-up rate limit is reset; 0 if that is unknown. Nothing if the headers show no such limit.
std::optional<std::int64_t> rate_limit_wait_ms(const http_response& response) {
  for (const std::string prefix : {"x-ratelimit-", "x-rate-limit-", "ratelimit-"}) {
    if (response.header(prefix + "remaining") != "0") continue;
    double seconds = connect::detail::parse<double>(response.header(prefix + "reset")).value_or(0);
    // APIs give a time in milliseconds or in seconds, or a delay.
    if (seconds > 1e12) seconds /= 1000;
    if (seconds > 1e9) seconds -= static_cast<double>(std::time(nullptr));
    return seconds > 0 ? static_cast<std::int64_t>(std::min(seconds, 1e9) * 1000) : 0;
  }
  return std::nullopt;
}

}  // namespace

std::optional<status_set> status_set::parse(std::string_view text) {
  status_set out;
  for (const std::string& item : connect::detail::split(text)) {
    const std::size_t dash = item.find('-');
    const auto first = connect::detail::parse<int>(item.substr(0, dash));
    const auto last = item.ends_with('-') ? 599 : connect::detail::parse<int>(item.substr(dash + 1));
    if (!first || !last || *first < 300 || *last < *first || *last > 599) return std::nullopt;
    out.ranges_.emplace_back(*first, *last);
  }
  return out;
}

connect::config_key status_set::key(const char* name, const char* default_value, const char* doc) {
  connect::config_key out = text_key(name, default_value, doc);
  out.check = [](std::string_view text) -> std::string {
    return parse(text) ? "" : "Expected statuses from 300 to 599, such as 408,429,500-599";
  };
  return out;
}

bool status_set::contains(int status) const {
  return std::ranges::any_of(ranges_, [&](const auto& one) { return status >= one.first && status <= one.second; });
}

result<http_headers> parse_headers(std::string_view text, std::string_view separator) {
  http_headers out;
  for (const auto part : std::views::split(text, separator)) {
    const std::string_view line = trim({part.begin(), part.end()});
    if (line.empty()) continue;
    const std::size_t colon = line.find(':');
    const std::string_view name = trim(line.substr(0, colon));
    if (colon == std::string_view::npos || !is_http_token(name) || !is_header_value(line)) {
      return connect::fatal("Header " + std::to_string(out.size() + 1) + " isn't of the form Name: value");
    }
    for (const char* own : {"Content-Length", "Transfer-Encoding"}) {
      if (connect::detail::equals_without_case(name, own)) return connect::fatal(std::string(own) + " can't be set");
    }
    out.emplace_back(name, trim(line.substr(colon + 1)));
  }
  return out;
}

bool has_header(const http_headers& headers, std::string_view name) {
  return std::ranges::any_of(headers,
                             [&](const auto& one) { return connect::detail::equals_without_case(one.first, name); });
}

std::string describe(const http_response& response) {
  std::string out = "status " + std::to_string(response.status);
  if (response.status / 100 == 3) {
    const std::string_view location = response.header("location");
    return out + ", a redirect to " + std::string(location.substr(0, location.find('?'))) +
           "; redirects aren't followed";
  }
  std::string start(trim(std::string_view(response.body).substr(0, 300)));
  std::ranges::replace_if(start, [](unsigned char one) { return one < ' '; }, ' ');
  return start.empty() ? out : out + ": " + start;
}

void endpoint::define(connect::config_definition& to) {
  const connect::config_definition shared = {
      choice_key("auth.type", {"NONE", "BASIC", "BEARER", "OAUTH2"}, "The kind of authentication"),
      text_key("connection.user", "", "The user name for BASIC"),
      secret_key("connection.password", "The password for BASIC"),
      secret_key("bearer.token", "The token for BEARER"),
      text_key("oauth2.token.url", "", "The token endpoint for OAUTH2 client credentials"),
      text_key("oauth2.client.id", "", "The client's id"),
      secret_key("oauth2.client.secret", "The client's secret"),
      text_key("oauth2.client.scope", "", "The scope to ask for"),
      text_key("oauth2.client.audience", "", "The audience to ask for"),
      choice_key("oauth2.client.auth.mode", {"header", "url"}, "Send id and secret in a header, or in the form"),
      text_key("oauth2.token.property", "access_token", "The field of the response that has the token"),
      text_key("header.separator", "|", "The separator between headers"),
      number_key("http.connect.timeout.ms", "30000", 1, "The timeout for connecting"),
      number_key("http.request.timeout.ms", "30000", 1, "The timeout for a whole request"),
      number_key("http.response.max.bytes", "67108864", 1, "A larger response fails the task"),
      status_set::key("retry.on.status.codes", "408,425,429,500-", "The statuses that are retried"),
      number_key("retry.backoff.ms", "1000", 1, "The delay before the first retry; it doubles up to a minute"),
      number_key("max.retries", "-1", -1, "Retries in a row before the task fails; -1: no limit")};
  for (const connect::config_key& one : shared) to.emplace_back(one).group = "Connection";
  define_tls(to, "https.ssl.", "Connection");
  define_proxy(to, "http.proxy.", "user", "Connection");
}

void endpoint::check(const settings& with, const http_headers& headers, std::vector<connect::config_mistake>& out) {
  struct credential {
    std::string key;
    std::string type;
    bool is_required = true;
  };
  for (const credential& one : {credential{"connection.user", "BASIC"},
                                {"connection.password", "BASIC", false},
                                {"bearer.token", "BEARER"},
                                {"oauth2.token.url", "OAUTH2"},
                                {"oauth2.client.id", "OAUTH2"},
                                {"oauth2.client.secret", "OAUTH2"}}) {
    const bool is_set = !with.text(one.key).empty();
    const bool is_used = has_choice(with, "auth.type", one.type);
    if (is_used && !is_set && one.is_required) out.push_back({one.key, "auth.type=" + one.type + " needs " + one.key});
    if (!is_used && is_set) out.push_back({one.key, one.key + " needs auth.type=" + one.type});
  }
  const std::string token_url(with.text("oauth2.token.url"));
  if (!token_url.empty() && origin_of(token_url).empty()) {
    out.push_back({"oauth2.token.url", "oauth2.token.url is not a valid HTTP or HTTPS URL"});
  }
  if (!has_choice(with, "auth.type", "NONE") && has_header(headers, "Authorization")) {
    out.push_back({"auth.type", "An Authorization header needs auth.type=NONE"});
  }
  check_tls(with, "https.ssl.", out);
}

endpoint::endpoint(const settings& with, const std::string& url, const std::function<bool()>& is_cancelled)
    : settings_(with),
      server_(server_of(url)),
      client_(with_login(client_options(with, url, is_cancelled), has_choice(with, "auth.type", "BASIC"),
                         with.text("connection.user"), with.text("connection.password"))),
      retry_statuses_(status_set::parse(with.text("retry.on.status.codes")).value_or(status_set())),
      token_(trim(with.text("bearer.token"))) {
  if (!has_choice(with, "auth.type", "OAUTH2")) return;
  token_client_.emplace(client_options(with, std::string(with.text("oauth2.token.url")), is_cancelled));
}

result<http_response> endpoint::send(const http_request& request) {
  const bool has_old_token = token_client_ && !token_.empty() && std::chrono::steady_clock::now() < token_expiry_;
  if (token_client_ && !has_old_token) MOLDAU_TRY(fetch_token());
  auto response = send_authorized(request);
  if (!response || response->status != 401 || !has_old_token) return response;
  MOLDAU_TRY(fetch_token());
  return send_authorized(request);
}

result<http_response> endpoint::send_authorized(http_request request) {
  if (!token_.empty()) request.headers.emplace_back("Authorization", "Bearer " + token_);
  if (!has_header(request.headers, "User-Agent")) request.headers.emplace_back("User-Agent", "moldau-connect");
  return send_with(client_, request);
}

result<http_response> endpoint::send_with(http_client& client, const http_request& request) {
  is_throttled_ = false;
  auto response = client.send(request);
  if (!response) return response.error().retriable() ? retry_later(response.error().message) : response;
  auto retry_after_ms = response->retry_after_ms();
  if (!retry_after_ms && (response->status == 403 || response->status == 429))
    retry_after_ms = rate_limit_wait_ms(*response);
  // Some APIs report their rate limit as 403.
  is_throttled_ = response->status == 429 || (response->status == 403 && retry_after_ms);
  const bool is_expired_token = response->status == 401 && token_client_;
  if (!is_throttled_ && (is_expired_token || !retry_statuses_.contains(response->status))) return response;
  const std::string server = &client == &client_ ? server_ : "The OAuth2 token endpoint";
  return retry_later(server + " responded with " + describe(*response), retry_after_ms.value_or(0));
}

std::unexpected<error> endpoint::retry_later(const std::string& reason, std::int64_t at_least_ms) {
  const std::int64_t retries_max = settings_.integer("max.retries");
  if (retries_max >= 0 && failures_ >= retries_max && !is_throttled_) {
    return connect::fatal(reason + "; giving up after " + std::to_string(failures_) + " retries (max.retries)");
  }
  const std::int64_t first_ms = settings_.integer("retry.backoff.ms");
  const std::int64_t backoff_ms = std::max(first_ms, values::backoff_ms(first_ms, failures_++, backoff_ms_max));
  // Jitter keeps tasks from retrying all at once.
  static thread_local std::minstd_rand random{std::random_device()()};
  retry_delay_ms_ = std::max(std::uniform_int_distribution<std::int64_t>(backoff_ms, backoff_ms * 5 / 4)(random),
                             std::min(at_least_ms, retry_after_ms_max));
  return connect::retriable(reason + "; retrying in " + std::to_string(retry_delay_ms_) + " ms");
}

result<http_response> endpoint::request_token(const std::string& form) {
  http_request request{
      .method = "POST",
      .headers = {{"Content-Type", "application/x-www-form-urlencoded"}, {"Accept", "application/json"}},
      .body = {form}};
  if (has_choice(settings_, "oauth2.client.auth.mode", "header")) {
    const auto part = [&](const char* key) {
      return encodes_client_login_ ? url_part(settings_.text(key)) : std::string(settings_.text(key));
    };
    const std::string login = part("oauth2.client.id") + ":" + part("oauth2.client.secret");
    request.headers.emplace_back("Authorization", "Basic " + values::to_base64(std::as_bytes(std::span(login))));
  }
  return send_with(token_client_.value(), request);
}

result<void> endpoint::fetch_token() {
  token_.clear();
  std::string form = "grant_type=client_credentials";
  const auto add = [&](const char* name, const char* key) {
    if (!settings_.text(key).empty()) form.append("&").append(name).append("=" + url_part(settings_.text(key)));
  };
  add("scope", "oauth2.client.scope");
  add("audience", "oauth2.client.audience");
  if (has_choice(settings_, "oauth2.client.auth.mode", "url")) {
    add("client_id", "oauth2.client.id");
    add("client_secret", "oauth2.client.secret");
  }
  const auto asked_at = std::chrono::steady_clock::now();
  MOLDAU_TRY_ASSIGN(http_response response, request_token(form));
  const auto changes_by_encoding = [&](const char* key) {
    return url_part(settings_.text(key)) != settings_.text(key);
  };
  // RFC 6749 (2.3.1) requires the encoding, but some servers don't decode.
  if ((response.status == 400 || response.status == 401) &&
      has_choice(settings_, "oauth2.client.auth.mode", "header") &&
      (changes_by_encoding("oauth2.client.id") || changes_by_encoding("oauth2.client.secret"))) {
    encodes_client_login_ = !encodes_client_login_;
    MOLDAU_TRY_ASSIGN(response, request_token(form));
  }
  const connect::value reply = values::parse_json(response.body).value_or(connect::value());
  const std::string property(settings_.text("oauth2.token.property"));
  if (!response.is_success() || reply[property].text().empty()) {
    // The rest of the body may hold a token.
    const std::string code(reply["error"].text().substr(0, 100));
    return fail(errc::sasl_authentication_failed, "The OAuth2 token endpoint responded with status " +
                                                      std::to_string(response.status) + " and " +
                                                      (code.empty() ? "no " + property : "the error " + code));
  }
  token_ = reply[property].text();
  const connect::value& lifetime = reply["expires_in"];
  const double seconds = connect::detail::parse<double>(lifetime.text()).value_or(lifetime.number());
  // Without a lifetime, the token is used until the API refuses it.
  const double usable_ms = seconds > 0 && seconds < 1e8 ? seconds * 900 : 1e11;
  token_expiry_ = asked_at + std::chrono::milliseconds(static_cast<std::int64_t>(usable_ms));
  return {};
}

}  // namespace moldau::connectors::http
