#include "rest_session.hpp"

#include <algorithm>
#include <functional>
#include <utility>
#include <vector>

#include "catalog.hpp"
#include "core/values/json.hpp"

namespace moldau::connectors::iceberg {
namespace {

constexpr std::string_view header_prefix = "header.";
/// A shorter header value is no secret, and masking it would garble messages.
constexpr std::size_t secret_header_bytes_min = 6;
constexpr std::int64_t token_seconds_max = 365 * 86'400;

std::string without_last_slashes(std::string_view url) {
  url = connect::detail::trim(url);
  while (url.ends_with('/')) url.remove_suffix(1);
  return std::string(url);
}

http_options with_url(http_options options, const std::string& url) {
  options.urls = {url};
  return options;
}

bool is_login_refused(const http_response& response) {
  return response.status == 401 || response.status == 419;
}

}  // namespace

rest_session::rest_session(connect::settings with, http_options http)
    : with_(std::move(with)),
      uri_(without_last_slashes(with_.text("uri"))),
      options_(std::move(http)),
      http_(std::in_place, with_url(options_, uri_)),
      token_(connect::detail::trim(with_.text("token"))) {}

std::string rest_session::without_secrets(std::string text) const {
  constexpr std::string_view mask = "[hidden]";
  const std::string_view credential = connect::detail::trim(with_.text("credential"));
  const std::string client_secret(credential.substr(credential.find(':') + 1));
  std::vector<std::string> secrets = {token_, table_token_, client_secret, url_part(client_secret)};
  for (const auto& [name, header] : with_.all()) {
    if (!name.starts_with(header_prefix)) continue;
    // The last word is the secret of "Bearer TOKEN".
    for (const std::string& one : {header, header.substr(header.rfind(' ') + 1)}) {
      if (one.size() >= secret_header_bytes_min) secrets.push_back(one);
    }
  }
  // One secret may be a part of another.
  std::ranges::sort(secrets, std::greater(), [](const std::string& one) { return one.size(); });
  for (const std::string& one : secrets) {
    if (one.empty()) continue;
    for (std::size_t at = text.find(one); at != std::string::npos; at = text.find(one, at + mask.size())) {
      text.replace(at, one.size(), mask);
    }
  }
  return text;
}

error rest_session::explain(const std::string& action, const http_response& response) const {
  const value body = values::parse_json(response.body).value_or(value());
  std::string message =
      "The catalog " + server_of(uri_) + " couldn't " + action + ": status " + std::to_string(response.status);
  for (const value& part : {body["error"], body["error_description"], body["error"]["message"]}) {
    if (!part.text().empty()) message.append(", ").append(without_secrets(std::string(part.text())).substr(0, 1000));
  }
  const int status = response.status;
  if (is_login_refused(response)) message += ". Check iceberg.catalog.credential or iceberg.catalog.token";
  // A proxy without its backend says 404 too. Taking that for a missing table would drop deletes.
  if (status == 404 && body["error"].kind() == value_kind::map) return {errc::not_found, message};
  if (status == 400 || status == 422) return {bad_request, message};
  if (status == 500) return {internal_error, message};
  if (status == 409) return {commit_conflict, message};
  const bool may_pass = status == 404 || status == 408 || status == 429 || (status >= 500 && status != 501);
  return (may_pass ? connect::retriable(message) : fatal(message)).error();
}

result<void> rest_session::fetch_token() {
  const std::string_view credential = connect::detail::trim(with_.text("credential"));
  const std::size_t colon = credential.find(':');
  std::vector<std::pair<std::string, std::string>> form = {
      {"grant_type", "client_credentials"},
      {"client_secret", std::string(credential.substr(colon + 1))},
      {"scope", std::string(with_.has("scope") ? with_.text("scope") : "catalog")}};
  if (colon != std::string_view::npos) form.emplace_back("client_id", credential.substr(0, colon));
  for (const char* const name : {"audience", "resource"}) {
    if (!with_.text(name).empty()) form.emplace_back(name, with_.text(name));
  }
  std::string url(connect::detail::trim(with_.text("oauth2-server-uri")));
  if (url.empty()) url = uri_ + "/v1/oauth/tokens";
  const std::string body = url_query(form).substr(1);
  http_request request{.method = "POST",
                       .target = url,
                       .headers = {{"Content-Type", "application/x-www-form-urlencoded"}},
                       .body = {body}};
  // The catalog's own endpoint may need its headers, for example to find the realm.
  for (const auto& [name, text] : with_.all()) {
    if (name.starts_with(header_prefix) && origin_of(url) == origin_of(uri_)) {
      request.headers.emplace_back(name.substr(header_prefix.size()), text);
    }
  }
  MOLDAU_TRY_ASSIGN(const http_response response, http_client(with_url(options_, url)).send(request));
  if (!response.is_success()) {
    const error why = explain("be reached with a token of " + server_of(url), response);
    return why.retriable() ? std::unexpected(why) : fatal(why.message);
  }
  const value granted = values::parse_json(response.body).value_or(value());
  token_ = granted["access_token"].text();
  if (token_.empty()) return fatal("The response of " + server_of(url) + " has no access_token");
  renewal_time_.reset();
  if (const std::int64_t seconds = std::min(granted["expires_in"].integer(), token_seconds_max); seconds > 0) {
    renewal_time_ = std::chrono::steady_clock::now() + std::chrono::milliseconds(seconds * 900);
  }
  return {};
}

void rest_session::follow_uri(std::string_view uri, const std::string& probe_path) {
  const std::string other = without_last_slashes(uri);
  const bool is_safe = other.starts_with("https://") || (other.starts_with("http://") && uri_.starts_with("http://"));
  if (other == uri_ || !is_safe) return;
  http_.emplace(with_url(options_, other));
  if (const auto response = send("GET", probe_path); !response || !response->is_success()) {
    http_.emplace(with_url(options_, uri_));
  }
}

result<http_response> rest_session::send(const char* method, const std::string& path, std::string_view body,
                                         const std::string& table_token) {
  table_token_ = table_token;
  const bool has_credential = !connect::detail::trim(with_.text("credential")).empty();
  bool renews =
      has_credential && (token_.empty() || (renewal_time_ && std::chrono::steady_clock::now() >= *renewal_time_));
  while (true) {
    if (renews) MOLDAU_TRY(fetch_token());
    http_request request{.method = method, .target = path, .headers = {{"Accept", "application/json"}}, .body = {body}};
    if (!body.empty()) request.headers.emplace_back("Content-Type", "application/json");
    const std::string& token = table_token.empty() ? token_ : table_token;
    if (!token.empty()) request.headers.emplace_back("Authorization", "Bearer " + token);
    for (const auto& [name, text] : with_.all()) {
      if (name.starts_with(header_prefix)) request.headers.emplace_back(name.substr(header_prefix.size()), text);
    }
    auto response = http_->send(request);
    if (response && is_login_refused(*response) && !table_token.empty()) return send(method, path, body);
    if (!response || !is_login_refused(*response) || !has_credential || renews) return response;
    renews = true;
  }
}

}  // namespace moldau::connectors::iceberg
