#include "admin/console/login.hpp"

#include <fmt/format.h>

#include <chrono>
#include <ranges>
#include <utility>

#include "admin/console/guard.hpp"
#include "admin/console/parameters.hpp"
#include "core/security/sasl/scram_keys.hpp"
#include "moldau/connect/config.hpp"

namespace moldau::console {
namespace {

constexpr std::string_view strict_cookie = "SameSite=Strict";
constexpr std::string_view expired_cookie = "Max-Age=0";
/// A provider that hangs must not take all of the port's connections.
constexpr std::size_t waiting_sign_ons_max = 16;

/// Browsers share cookies among the ports of a host, so each console's have the port in their names.
std::string cookie_name(const http::request& request, std::string_view kind) {
  const std::string_view host = request.header("Host").value_or("");
  const std::size_t colon = host.ends_with(']') ? std::string_view::npos : host.rfind(':');
  return fmt::format("moldau_{}{}", kind, colon == std::string_view::npos ? "" : host.substr(colon + 1));
}

std::string cookie_value(const http::request& request, std::string_view kind) {
  const std::string start = cookie_name(request, kind) + "=";
  for (const auto& [name, value] : request.headers) {
    if (!connect::detail::equals_without_case(name, "Cookie")) continue;
    for (const auto part : std::views::split(std::string_view(value), ';')) {
      const std::string_view pair = connect::detail::trim({part.begin(), part.end()});
      if (pair.starts_with(start)) return std::string(pair.substr(start.size()));
    }
  }
  return {};
}

/// The path that a proxy has removed; empty if it names none, or no plain path.
std::string_view forwarded_prefix(const http::request& request) {
  std::string_view prefix = request.header("X-Forwarded-Prefix").value_or("");
  if (prefix.ends_with('/')) prefix.remove_suffix(1);
  return prefix.starts_with('/') && prefix.find_first_of(";,?#\\ \t") == std::string_view::npos ? prefix : "";
}

http::response json_response(const json& body, std::vector<http::name_value> headers = {}) {
  return with_safety_headers(
      {.content_type = "application/json", .body = json_text(body), .headers = std::move(headers)});
}

/// A browser shows these responses itself.
http::response failed_sign_on(const error& why) {
  return with_safety_headers(
      {.status = why.code == errc::sasl_authentication_failed ? 403 : 502,
       .body = fmt::format("The single sign-on failed. {}\nOpen the console again to retry.\n", why.message)});
}

}  // namespace

std::string session_id_of(const http::request& request) {
  return cookie_value(request, "session");
}

login_routes::login_routes(rt::world& home, const options& chosen, sessions& users)
    : home_(home), options_(chosen), sessions_(users) {}

void login_routes::add_to(http::server& to) {
  const bool has_passwords = !options_.login.password_mechanisms.empty();
  const json methods = {{"password", has_passwords},
                        {"oidc", options_.login.oidc.has_value()},
                        {"cluster", or_null(options_.name)},
                        {"clusters", options_.cluster_names}};
  to.route(http::method::get, options_.path_of("/api/login"),
           [methods](const http::request&) -> rt::task<http::response> { co_return json_response(methods); });
  if (!options_.login.is_used()) return;
  to.route(http::method::post, options_.path_of("/api/logout"), std::bind_front(&login_routes::log_out, this));
  if (has_passwords) {
    to.route(http::method::post, options_.path_of("/api/login"),
             std::bind_front(&login_routes::log_in_with_password, this));
  }
  if (!options_.login.oidc) return;
  to.route(http::method::get, options_.path_of("/oidc/login"),
           std::bind_front(&login_routes::limit_sign_ons, this, &login_routes::begin_oidc));
  to.route(http::method::get, options_.path_of(oidc_callback_path),
           std::bind_front(&login_routes::limit_sign_ons, this, &login_routes::finish_oidc));
}

rt::task<std::optional<http::login_refusal>> login_routes::check(http::request& head) const {
  head.user = sessions_.user_of(session_id_of(head));
  // Each route of the API checks the session itself too.
  const std::string_view path = path_within_cluster(head.path);
  if (!head.user.empty() || !path.starts_with("/api/") || path == "/api/login") co_return std::nullopt;
  co_return http::login_refusal{.message = "You are not logged in."};
}

bool login_routes::is_https(const http::request& request) const {
  return options_.access.is_https || request.header("X-Forwarded-Proto") == "https" ||
         request.header("Origin").value_or("").starts_with("https:") ||
         (options_.login.oidc && options_.login.oidc->redirect_url.starts_with("https:"));
}

std::string login_routes::redirect_url(const http::request& request) const {
  if (const std::string& given = options_.login.oidc->redirect_url; !given.empty()) {
    return given.substr(0, given.size() - oidc_callback_path.size()) + options_.path_of(oidc_callback_path);
  }
  return fmt::format("{}://{}{}{}", is_https(request) ? "https" : "http", request.header("Host").value_or(""),
                     forwarded_prefix(request), options_.path_of(oidc_callback_path));
}

std::string login_routes::api_path(const http::request& request) const {
  const std::string url = redirect_url(request);
  const std::string_view root = std::string_view(url).substr(0, url.size() - oidc_callback_path.size());
  return fmt::format("{}/api", root.substr(std::min(root.find('/', root.find("//") + 2), root.size())));
}

http::name_value login_routes::cookie_header(const http::request& request, std::string_view kind,
                                             std::string_view value, std::string_view attributes) const {
  // Without a Path, a browser keeps the cookie for the folder of the URL that set it, with any prefix of a proxy.
  return {"Set-Cookie", fmt::format("{}={}; HttpOnly; {}{}", cookie_name(request, kind), value, attributes,
                                    is_https(request) ? "; Secure" : "")};
}

void login_routes::log_login(const http::request& request, const std::string& user,
                             const result<std::string>& outcome) const {
  constexpr std::size_t name_bytes_max = 300;
  // The name of a failed login may be a password in the wrong field.
  const std::string proven = outcome ? user : "";
  json line = {
      {"user", or_null(proven.substr(0, name_bytes_max))}, {"address", request.client_address}, {"action", "login"}};
  if (!options_.name.empty()) line["cluster"] = options_.name;
  if (!outcome) line["error"] = outcome.error().message;
  options_.log(json_text(line));
  options_.audit.login(request, proven, outcome ? "" : outcome.error().message);
}

rt::task<http::response> login_routes::log_in_with_password(const http::request& request) {
  if (!has_json_body(request)) co_return json_body_needed();
  const auto given = parameters::read(request, {"user", "password"});
  if (!given) co_return error_response(given.error());
  // One at a time, so that parallel guesses see each other's failures.
  while (is_checking_password_) co_await password_checked_.wait();
  if (const rt::duration delay = throttle_.delay(request.client_address, home_.now()); delay > rt::duration::zero()) {
    co_return error_response(429, "busy",
                             fmt::format("Too many logins from this address have failed. Retry in {} s.",
                                         std::chrono::ceil<std::chrono::seconds>(delay).count()));
  }
  const std::string user = given->text_or("user", "");
  is_checking_password_ = true;
  const auto id = co_await sessions_.log_in(user, given->text_or("password", ""));
  const bool is_wrong = !id && id.error().code == errc::sasl_authentication_failed;
  if (is_wrong) throttle_.record_failure(request.client_address, {}, home_.now());
  is_checking_password_ = false;
  password_checked_.notify_all();
  log_login(request, user, id);
  if (!id) co_return is_wrong ? error_response(401, "login", id.error().message) : error_response(id.error());
  sessions_.log_out(session_id_of(request));
  co_return json_response(json::object(), {cookie_header(request, "session", *id, strict_cookie)});
}

rt::task<http::response> login_routes::log_out(const http::request& request) {
  if (!has_json_body(request)) co_return json_body_needed();
  sessions_.log_out(session_id_of(request));
  co_return json_response(json::object(), {cookie_header(request, "session", "", expired_cookie)});
}

rt::task<http::response> login_routes::limit_sign_ons(
    rt::task<http::response> (login_routes::*handler)(const http::request&), const http::request& request) {
  if (waiting_sign_ons_ == waiting_sign_ons_max) {
    co_return failed_sign_on({errc::timed_out, "Too many logins are waiting for the identity provider."});
  }
  ++waiting_sign_ons_;
  http::response response = co_await (this->*handler)(request);
  --waiting_sign_ons_;
  co_return response;
}

rt::task<http::response> login_routes::begin_oidc(const http::request& request) {
  const oidc_attempt attempt{.verifier = security::sasl::random_text(home_) + security::sasl::random_text(home_),
                             .redirect_url = redirect_url(request)};
  const auto url = co_await authorization_url(home_, *options_.login.oidc, attempt);
  if (!url) co_return failed_sign_on(url.error());
  // The provider's redirect comes from another site, so this cookie can't be strict.
  co_return with_safety_headers(
      {.status = 303,
       .headers = {{"Location", *url}, cookie_header(request, "oidc", attempt.verifier, "SameSite=Lax; Max-Age=900")}});
}

rt::task<result<std::string>> login_routes::redeem_oidc_response(const http::request& request) {
  const oidc_attempt attempt{.verifier = cookie_value(request, "oidc"), .redirect_url = redirect_url(request)};
  if (attempt.verifier.empty() || request.query_value("state") != attempt.challenge()) {
    co_return fail(errc::sasl_authentication_failed, "It wasn't started in this browser, or has expired. Start again.");
  }
  const auto code = request.query_value("code");
  if (!code) {
    co_return fail(errc::sasl_authentication_failed,
                   fmt::format("The identity provider refused it: {} {}", request.query_value("error").value_or(""),
                               request.query_value("error_description").value_or("")));
  }
  MOLDAU_CO_TRY_ASSIGN(oidc_tokens tokens,
                       co_await redeem_code(home_, *options_.login.oidc, attempt, std::string(*code)));
  co_return co_await sessions_.log_in(std::move(tokens));
}

rt::task<http::response> login_routes::finish_oidc(const http::request& request) {
  const auto id = co_await redeem_oidc_response(request);
  log_login(request, id ? sessions_.user_of(*id) : "", id);
  if (!id) co_return failed_sign_on(id.error());
  const std::string attributes = fmt::format("Path={}; {}", api_path(request), strict_cookie);
  co_return with_safety_headers({.status = 303,
                                 .headers = {{"Location", "../"},
                                             cookie_header(request, "oidc", "", expired_cookie),
                                             cookie_header(request, "session", *id, attributes)}});
}

}  // namespace moldau::console
