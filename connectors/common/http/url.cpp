#include "common/http/url.hpp"

#include <curl/curl.h>

#include <algorithm>
#include <memory>

#include "core/values/letter_case.hpp"
#include "core/values/percent_encoding.hpp"
#include "moldau/connect/connector.hpp"

namespace moldau::connectors {

namespace {

using parsed_url = std::unique_ptr<CURLU, decltype(&curl_url_cleanup)>;

std::string part_of(const parsed_url& url, CURLUPart which, unsigned flags = 0) {
  char* text = nullptr;
  if (curl_url_get(url.get(), which, &text, flags) != CURLUE_OK) return {};
  std::string out = text;
  curl_free(text);
  return out;
}

}  // namespace

std::string server_of(std::string_view url) {
  const std::size_t scheme = url.find("://");
  const std::size_t start = scheme == std::string_view::npos ? 0 : scheme + 3;
  // A password may hold an unescaped '/' or '@', so the last '@' counts unless the URL is valid and has no user.
  const bool has_no_user =
      !url.substr(0, url.find_first_of("/?#", start)).contains('@') && !origin_of(std::string(url)).empty();
  const std::size_t user_end = has_no_user ? std::string_view::npos : url.rfind('@');
  const std::string_view rest = url.substr(user_end == std::string_view::npos ? start : user_end + 1);
  return std::string(url.substr(0, start)).append(rest.substr(0, rest.find_first_of("/?&#")));
}

std::string url_part(std::string_view name) {
  return values::percent_encode(name);
}

std::string url_path(std::string_view path) {
  return values::percent_encode(path, "-._~/");
}

std::string form_decoded(std::string_view text) {
  return values::percent_decode(text, true);
}

std::string url_query(std::vector<std::pair<std::string, std::string>> parameters) {
  for (auto& [name, value] : parameters) {
    name = url_part(name);
    value = url_part(value);
  }
  std::ranges::sort(parameters);
  std::string out;
  for (const auto& [name, value] : parameters) out.append(out.empty() ? "?" : "&").append(name + "=").append(value);
  return out;
}

std::string origin_of(const std::string& url) {
  const parsed_url parsed(curl_url(), curl_url_cleanup);
  if (url.contains('\0') || curl_url_set(parsed.get(), CURLUPART_URL, url.c_str(), 0) != CURLUE_OK) return {};
  const std::string scheme = part_of(parsed, CURLUPART_SCHEME);
  if (scheme != "http" && scheme != "https") return {};
  std::string host = values::lower_case(part_of(parsed, CURLUPART_HOST));
  return scheme + "://" + host + ":" + part_of(parsed, CURLUPART_PORT, CURLU_DEFAULT_PORT);
}

result<std::string> resolve_url(const std::string& base, const std::string& link) {
  const parsed_url parsed(curl_url(), curl_url_cleanup);
  if (link.contains('\0') || curl_url_set(parsed.get(), CURLUPART_URL, base.c_str(), 0) != CURLUE_OK ||
      curl_url_set(parsed.get(), CURLUPART_URL, link.c_str(), CURLU_ALLOW_SPACE) != CURLUE_OK) {
    return connect::fatal("The link is not a valid URL");
  }
  return part_of(parsed, CURLUPART_URL);
}

}  // namespace moldau::connectors
