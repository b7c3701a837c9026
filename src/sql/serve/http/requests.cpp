#include "sql/serve/http/requests.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "core/base/hosts.hpp"
#include "core/values/base64.hpp"
#include "core/values/json.hpp"
#include "core/values/json_nesting.hpp"
#include "sql/serve/postgres/settings.hpp"
#include "sql/serve/query/literals.hpp"
#include "sql/serve/query/tokens.hpp"

namespace moldau::serve {

result<std::string> check_site(const http::request& head, std::span<const std::string> host_names,
                               std::span<const std::string> origins) {
  const auto contains = [](std::span<const std::string> all, std::string_view wanted) {
    return std::ranges::any_of(all, [&](const std::string& one) { return equals_folded(one, wanted); });
  };
  const std::string_view host = head.header("Host").value_or("");
  if (const auto name = base::dns_name_in_host_header(host); name && !contains(host_names, *name)) {
    return fail(errc::topic_authorization_failed,
                fmt::format("the host name '{}' is refused; if it is this service's, give --allow-host", host));
  }
  const auto origin = head.header("Origin");
  if (origin && contains(origins, *origin)) return std::string(*origin);
  // Browsers send no Origin for another site's <img> or <script>. A proxy may serve a page and this service together.
  const std::string_view site = head.header("Sec-Fetch-Site").value_or("none");
  const bool is_own = !origin || site == "same-origin" || equals_folded(*origin, fmt::format("http://{}", host)) ||
                      equals_folded(*origin, fmt::format("https://{}", host));
  if (is_own && (site == "none" || site == "same-origin")) return "";
  return fail(errc::topic_authorization_failed,
              fmt::format("other sites' pages are refused; --allow-origin {} lets one in", origin.value_or("ORIGIN")));
}

std::optional<std::pair<std::string, std::string>> read_basic_login(std::string_view header) {
  constexpr std::string_view scheme = "basic ";
  if (!equals_folded(header.substr(0, scheme.size()), scheme)) return std::nullopt;
  const std::string decoded = values::from_base64(header.substr(scheme.size())).value_or("");
  const std::size_t colon = decoded.find(':');
  if (colon == std::string::npos) return std::nullopt;
  return std::pair(decoded.substr(0, colon), decoded.substr(colon + 1));
}

result<query_request> read_query_body(std::string_view body) {
  constexpr std::size_t depth_max = 32;
  const std::size_t first = body.find_first_not_of(" \t\r\n");
  if (first == std::string_view::npos || body[first] != '{') return query_request{.text = std::string(body)};
  if (values::measure_json(body).depth > depth_max)
    return fail(errc::invalid_argument, "the body is nested too deeply");
  const auto json = values::parse_json(body, values::json_fractions::decimal);
  if (!json) return fail(errc::invalid_argument, "the body is no valid JSON: " + json.error().message);
  query_request out;
  for (std::size_t i = 0; i < json->map_size(); ++i) {
    const std::string_view name = json->map_key(i).text();
    const connect::value& given = json->map_value(i);
    if (name == "query" && given.kind() == connect::value_kind::string) {
      out.text = given.text();
    } else if (name == "wait" && given.kind() == connect::value_kind::boolean) {
      out.waits_for_writes = given.boolean();
    } else if (name == "time_zone" && given.kind() == connect::value_kind::string) {
      postgres::settings checked;
      if (const auto set = checked.set("timezone", std::string(given.text())); !set)
        return fail(errc::invalid_argument, set.error().message);
      out.time_zone = checked.time_zone_name();
    } else if (name == "parameters" && given.kind() == connect::value_kind::array) {
      for (const connect::value& item : given.items()) {
        MOLDAU_TRY_ASSIGN(out.arguments.emplace_back(), make_json_literal(item));
      }
    } else {
      return fail(errc::invalid_argument,
                  fmt::format(R"(the member '{}' is unknown or of a wrong type; send {{"query": "SELECT $1", )"
                              R"("parameters": [1], "wait": false, "time_zone": "UTC"}})",
                              name));
    }
  }
  return out;
}

result<std::vector<std::string>> read_key_parameter(const std::string& text, std::size_t part_count) {
  if (part_count == 1 || !text.starts_with('[')) return std::vector{text};
  const auto json = values::parse_json(text, values::json_fractions::decimal);
  if (!json || json->items().empty() || json->items().size() > part_count ||
      std::ranges::any_of(json->items(), &connect::value::is_null))
    return fail(errc::invalid_argument, fmt::format("each key must be a JSON array of up to {} values", part_count));
  std::vector<std::string> out;
  for (const connect::value& item : json->items())
    out.push_back(item.kind() == connect::value_kind::string ? std::string(item.text()) : values::to_json(item));
  return out;
}

void repeated_head::remember(std::string_view head) {
  const std::size_t end = head.starts_with("GET /") ? head.find(' ', 4) : std::string_view::npos;
  rest_ = end == std::string_view::npos ? "" : head.substr(end);
}

std::optional<repeated_head::match> repeated_head::find(std::string_view input) const {
  constexpr std::size_t target_bytes_max = 2048;
  if (rest_.empty() || !input.starts_with("GET /")) return std::nullopt;
  std::size_t end = 4;
  while (end < std::min(input.size(), target_bytes_max) && input[end] > ' ' && input[end] < 127) ++end;
  if (!input.substr(end).starts_with(rest_)) return std::nullopt;
  return match{input.substr(4, end - 4), end + rest_.size()};
}

}  // namespace moldau::serve
