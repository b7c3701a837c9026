#pragma once

#include <optional>
#include <string_view>

#include "admin/console/json.hpp"
#include "admin/console/options.hpp"
#include "core/http/message.hpp"

/// Decides which requests the console serves, and builds its error responses.
namespace moldau::console {

/// The identity provider sends browsers here.
inline constexpr std::string_view oidc_callback_path = "/oidc/callback";

/// "/api/topics" for "/clusters/NAME/api/topics". Any other path stays as it is.
[[nodiscard]] std::string_view path_within_cluster(std::string_view path);

/// The response that refuses a request for its host name or its origin; nothing if it may be served.
[[nodiscard]] std::optional<http::response> check_access(const access_options& rules, const http::request& request);

/// Every POST needs it. Another site's form can't send this type, and its scripts would need a preflight.
[[nodiscard]] bool has_json_body(const http::request& request);
[[nodiscard]] http::response json_body_needed();

[[nodiscard]] result<http::response> respond_with(const result<json>& body);

/// Adds the Content-Security-Policy and the other headers that every response carries.
[[nodiscard]] http::response with_safety_headers(http::response response);

[[nodiscard]] http::response error_response(int status, std::string_view code, std::string_view message);
[[nodiscard]] http::response error_response(const error& why);

}  // namespace moldau::console
