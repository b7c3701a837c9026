#include "page_request.hpp"

#include <algorithm>
#include <ranges>
#include <utility>
#include <vector>

#include "common/assert.hpp"
#include "core/values/json.hpp"
#include "stored_link.hpp"

namespace moldau::connectors::http {
namespace {

constexpr std::string_view offset_placeholder = "${offset}";

std::string query_without_offset(std::string_view query) {
  std::string out;
  for (const auto part : std::views::split(query, '&')) {
    const std::string_view parameter(part.begin(), part.end());
    if (!parameter.ends_with("=${offset}")) out.append(out.empty() ? "" : "&").append(parameter);
  }
  return out;
}

/// Splits into strings, placeholders and single characters. Each token includes the white space before it.
std::vector<std::string_view> json_tokens(std::string_view json) {
  std::vector<std::string_view> out;
  while (!json.empty()) {
    std::size_t last = std::min(json.find_first_not_of(" \t\r\n"), json.size() - 1);
    if (json.substr(last).starts_with(offset_placeholder)) {
      last += offset_placeholder.size() - 1;
    } else if (json[last] == '"') {
      for (++last; last < json.size() && json[last] != '"'; ++last) last += json[last] == '\\' ? 1 : 0;
    }
    out.push_back(json.substr(0, last + 1));
    json.remove_prefix(out.back().size());
  }
  return out;
}

std::string json_without_offset(std::string_view json) {
  std::vector<std::string_view> tokens = json_tokens(json);
  const auto is = [&](std::ptrdiff_t index, std::string_view wanted) {
    return index >= 0 && index < std::ssize(tokens) &&
           connect::detail::trim(tokens[static_cast<std::size_t>(index)]) == wanted;
  };
  for (std::ptrdiff_t at = 0; at < std::ssize(tokens); ++at) {
    if (!is(at, offset_placeholder) && !is(at, R"("${offset}")")) continue;
    // Elasticsearch's search_after has the cursor in an array.
    const std::ptrdiff_t brackets = is(at - 1, "[") && is(at + 1, "]") ? 1 : 0;
    std::ptrdiff_t name = at - brackets - 2;
    std::ptrdiff_t end = at + brackets + 1;
    if (name < 1 || !is(name + 1, ":")) continue;
    if (is(end, ",")) {
      ++end;
    } else if (is(name - 1, ",")) {
      --name;
    }
    tokens.erase(tokens.begin() + name, tokens.begin() + end);
    at = name - 1;
  }
  std::string out;
  for (const std::string_view token : tokens) out += token;
  // Relay's cursor argument, inside the text of a GraphQL query.
  for (const char* argument : {R"(after:\"${offset}\")", R"(after: \"${offset}\")"}) {
    out = replace_all(std::move(out), argument, "after: null");
  }
  return out;
}

}  // namespace

std::string replace_all(std::string text, std::string_view wanted, std::string_view replacement) {
  MOLDAU_CONNECTOR_ASSERT(!wanted.empty());
  for (std::size_t at = text.find(wanted); at != std::string::npos; at = text.find(wanted, at + replacement.size())) {
    text.replace(at, wanted.size(), replacement);
  }
  return text;
}

std::string with_offset(std::string text, std::string_view offset) {
  return replace_all(std::move(text), offset_placeholder, offset);
}

std::string url_for(const source_options& options, const std::string& offset) {
  if (options.mode == paging::link && !offset.empty()) return from_stored_link(offset, options.url);
  const std::size_t mark = options.url.find('?');
  if (!offset.empty() || mark == std::string::npos) return with_offset(options.url, url_part(offset));
  const std::string query = query_without_offset(std::string_view(options.url).substr(mark + 1));
  return with_offset(options.url.substr(0, mark) + (query.empty() ? "" : "?") + query, "");
}

http_headers headers_for(const source_options& options, const std::string& offset) {
  http_headers out;
  for (const auto& [name, text] : options.headers) {
    if (!offset.empty() || text != offset_placeholder) out.emplace_back(name, with_offset(text, offset));
  }
  return out;
}

std::string body_for(const source_options& options, const std::string& offset) {
  if (!options.body.contains(offset_placeholder)) return options.body;
  const bool is_json = options.body.starts_with('{') || options.body.starts_with('[');
  if (offset.empty()) {
    if (is_json) return with_offset(json_without_offset(options.body), "");
    // Other text, such as XML or SQL, isn't a form.
    const bool is_form = options.body.find_first_of(" <") == std::string::npos;
    return with_offset(is_form ? query_without_offset(options.body) : options.body, "");
  }
  if (!is_json) return with_offset(options.body, url_part(offset));
  std::string quoted;
  values::append_json_string(quoted, offset);
  return with_offset(options.body, std::string_view(quoted).substr(1, quoted.size() - 2));
}

}  // namespace moldau::connectors::http
