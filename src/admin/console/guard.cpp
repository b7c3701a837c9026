#include "admin/console/guard.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "admin/console/json.hpp"
#include "core/base/hosts.hpp"
#include "core/config/topic_rules.hpp"
#include "moldau/connect/config.hpp"

namespace moldau::console {
namespace {

using connect::detail::equals_without_case;

/// Any port is accepted, because it may be forwarded.
bool is_own_host(const access_options& rules, std::string_view host) {
  const auto name = base::dns_name_in_host_header(host);
  return !name ||
         std::ranges::any_of(rules.host_names, [&](std::string_view own) { return equals_without_case(own, *name); });
}

/// A proxy may add TLS in front of a console that has none.
bool is_own_origin(const access_options& rules, std::string_view origin, std::string_view host) {
  return equals_without_case(origin, fmt::format("https://{}", host)) ||
         (!rules.is_https && equals_without_case(origin, fmt::format("http://{}", host)));
}

}  // namespace

std::string_view path_within_cluster(std::string_view path) {
  if (!path.starts_with(clusters_path)) return path;
  const std::size_t end = path.find('/', clusters_path.size());
  return end == std::string_view::npos ? "/" : path.substr(end);
}

std::optional<http::response> check_access(const access_options& rules, const http::request& request) {
  const std::string_view host = request.header("Host").value_or("");
  if (!is_own_host(rules, host)) {
    return error_response(
        403, "forbidden",
        fmt::format("The host name '{}' is refused. If it is the console's, give --allow-host.", host));
  }
  // The browser's own verdict holds behind a proxy that drops the port from Host. It gives none over plain HTTP.
  const std::string_view site = request.header("Sec-Fetch-Site").value_or("none");
  const auto origin = request.header("Origin");
  if (origin && !is_own_origin(rules, *origin, host) &&
      !(site == "same-origin" && is_own_origin(rules, origin->substr(0, origin->rfind(':')), host))) {
    return error_response(403, "forbidden", fmt::format("Requests from the origin {} are refused.", *origin));
  }
  // Browsers send no Origin for another site's <img> or <script>. A link to the pages is fine.
  const std::string_view path = path_within_cluster(request.path);
  if (site != "none" && site != "same-origin" && path != "/" && path != oidc_callback_path) {
    return error_response(403, "forbidden", "Requests from other sites are refused.");
  }
  return std::nullopt;
}

bool has_json_body(const http::request& request) {
  const std::string_view type = request.header("Content-Type").value_or("");
  return equals_without_case(connect::detail::trim(type.substr(0, type.find(';'))), "application/json");
}

http::response json_body_needed() {
  return error_response(415, "bad_request", "The Content-Type must be application/json.");
}

result<http::response> respond_with(const result<json>& body) {
  if (!body) return std::unexpected(body.error());
  return http::response{.content_type = "application/json", .body = json_text(*body)};
}

http::response with_safety_headers(http::response response) {
  response.headers.insert(
      response.headers.end(),
      {{"Content-Security-Policy",
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; "
        "form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"},
       {"X-Content-Type-Options", "nosniff"},
       {"Referrer-Policy", "same-origin"},
       {"Cross-Origin-Resource-Policy", "same-origin"},
       {"Cache-Control", "no-store"}});
  return response;
}

http::response error_response(int status, std::string_view code, std::string_view message) {
  return with_safety_headers({.status = status,
                              .content_type = "application/json",
                              .body = json_text({{"error", {{"code", code}, {"message", message}}}})});
}

http::response error_response(const error& why) {
  const std::string_view message = why.message.empty() ? name(why.code) : std::string_view(why.message);
  if (config::is_rule_violation(why.code, message)) return error_response(403, "forbidden", message);
  switch (why.code) {
    case errc::invalid_argument:
    case errc::invalid_topic_exception:
    case errc::invalid_config:
    case errc::invalid_partitions:
    case errc::invalid_replication_factor:
    case errc::invalid_request:
    case errc::invalid_record:
    case errc::invalid_timestamp:
    case errc::message_too_large:
    case errc::policy_violation:
    case errc::security_disabled:
    case errc::unacceptable_credential:
      return error_response(400, "bad_request", message);
    case errc::operation_not_attempted:
      return error_response(400, "confirm", message);
    case errc::topic_authorization_failed:
    case errc::group_authorization_failed:
    case errc::cluster_authorization_failed:
      return error_response(403, "forbidden", message);
    case errc::not_found:
    case errc::unknown_topic_or_partition:
    case errc::unknown_topic_id:
    case errc::group_id_not_found:
      return error_response(404, "not_found", message);
    case errc::already_exists:
    case errc::topic_already_exists:
    case errc::non_empty_group:
    case errc::group_subscribed_to_topic:
    case errc::unknown_member_id:
      return error_response(409, "conflict", message);
    case errc::throttling_quota_exceeded:
      return error_response(429, "busy", message);
    case errc::would_block:
      return error_response(503, "starting", message);
    case errc::network_exception:
    case errc::timed_out:
    case errc::request_timed_out:
    case errc::broker_not_available:
    case errc::leader_not_available:
      return error_response(503, "unreachable", message);
    default:
      return error_response(502, "upstream", message);
  }
}

}  // namespace moldau::console
