#include "page_reader.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <ranges>
#include <utility>

#include "core/values/calendar.hpp"
#include "core/values/field_path.hpp"
#include "core/values/json.hpp"
#include "core/values/letter_case.hpp"
#include "core/values/written_numbers.hpp"
#include "moldau/connect/decimal.hpp"
#include "moldau/connect/utf8.hpp"
#include "stored_link.hpp"

namespace moldau::connectors::http {
namespace {

using connect::value;
using connect::value_kind;

/// The text of a string or a number, with all its digits; empty for anything else.
std::string scalar_text(const value* from) {
  if (from == nullptr) return {};
  if (from->kind() == value_kind::int64) return std::to_string(from->integer());
  if (from->kind() == value_kind::decimal) return connect::decimal_text(*from);
  if (from->kind() != value_kind::float64) return std::string(from->text());
  std::array<char, 400> text{};
  return {text.data(), std::to_chars(text.begin(), text.end(), from->number(), std::chars_format::fixed).ptr};
}

/// The pointer of the first list of objects near the top of `document`.
std::optional<std::string> find_list(const value& document, int depth = 3) {
  if (!document.items().empty() && document.items()[0].kind() == value_kind::map) return "";
  for (std::size_t i = 0; depth > 0 && i < document.map_size(); ++i) {
    if (const auto rest = find_list(document.map_value(i), depth - 1)) {
      return "/" + std::string(document.map_key(i).text()) + *rest;
    }
  }
  return std::nullopt;
}

/// Whether a link counts pages or records, as "?page=3", "?offset=200" and "/page/3" do.
bool is_numbered_link(std::string_view link) {
  const std::string url = replace_all(values::lower_case(link), "/page/", "&page=");
  for (std::size_t equals = url.find('='); equals != std::string::npos; equals = url.find('=', equals + 1)) {
    const std::size_t start = url.find_last_of("?&", equals) + 1;
    const std::string name = url.substr(start, equals - start);
    const std::string number = url.substr(equals + 1, url.find_first_of("&/?#", equals) - equals - 1);
    const auto has = [&](const char* word) { return name.contains(word); };
    const bool is_position = name == "p" || has("page") || has("offset") || has("skip") || has("start") || has("index");
    const bool is_size = has("size") || has("per") || has("limit") || has("len");
    if (is_position && !is_size && number.size() < 10 && connect::detail::parse<std::uint32_t>(number)) return true;
  }
  return false;
}

std::optional<long double> number_in(std::string_view text) {
  long double out = 0;
  const auto [end, problem] = std::from_chars(text.data(), text.data() + text.size(), out, std::chars_format::fixed);
  if (problem != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return out;
}

/// Seconds since 1970 for an ISO 8601 date, with or without a time and an offset.
std::optional<long double> seconds_in(std::string_view text) {
  const auto field = [&](std::string_view separators, std::size_t digits) -> std::optional<std::int64_t> {
    const std::size_t start = separators.empty() ? 0 : 1;
    if (text.size() < start + digits || (start > 0 && !separators.contains(text[0]))) return std::nullopt;
    const auto number = connect::detail::parse<std::uint32_t>(text.substr(start, digits));
    if (!number) return std::nullopt;
    text.remove_prefix(start + digits);
    return *number;
  };
  const auto year = field("", 4);
  const auto month = field("-/", 2);
  const auto day = field("-/", 2);
  if (!year || !month || !day) return std::nullopt;
  std::int64_t seconds = values::to_days(*year, *month, *day) * 86'400;
  seconds += field("Tt ", 2).value_or(0) * 3600;
  seconds += field(":", 2).value_or(0) * 60;
  seconds += field(":", 2).value_or(0);
  long double fraction = 0;
  if (text.starts_with('.') || text.starts_with(',')) {
    text.remove_prefix(1);
    for (long double unit = 0.1L; const auto digit = field("", 1); unit /= 10)
      fraction += unit * static_cast<long double>(*digit);
  }
  text = connect::detail::trim(text);
  const std::int64_t sign = text.starts_with('-') ? -1 : 1;
  if (const auto hours = field("+-", 2)) {
    seconds -= sign * (*hours * 3600 + field(text.starts_with(':') ? ":" : "", 2).value_or(0) * 60);
  }
  // A zone's name, such as "Z" or "UTC", is taken to be the same for all records.
  if (text.find_first_of("0123456789") != std::string_view::npos) return std::nullopt;
  return static_cast<long double>(seconds) + fraction;
}

/// True only where the order is known: for numbers, also in strings, and for times.
bool is_descending(std::string_view first, std::string_view second) {
  for (const auto read : {number_in, seconds_in}) {
    const auto left = read(first);
    const auto right = read(second);
    if (left && right) return *left > *right;
  }
  return false;
}

/// Overwrites the values that JSON's grammar allows but a record can't hold. Describes the first of them.
std::string blank_unreadable_values(std::string& json) {
  std::string first;
  const auto blank = [&](std::size_t at, std::size_t size, const std::string& cause) {
    if (first.empty()) first = cause + " at byte " + std::to_string(at + 1);
    json.replace(at, size, "0" + std::string(size - 1, ' '));
  };
  const auto escape_at = [&](std::size_t at) {
    unsigned code = 0;
    if (at + 6 <= json.size() && json[at] == '\\' && json[at + 1] == 'u')
      std::from_chars(&json[at + 2], json.data() + at + 6, code, 16);
    return code;
  };
  bool is_in_string = false;
  for (std::size_t at = 0; at < json.size(); ++at) {
    if (json[at] == '"') {
      is_in_string = !is_in_string;
    } else if (is_in_string && json[at] == '\\') {
      const unsigned code = escape_at(at);
      const bool is_pair = (code & 0xfc00U) == 0xd800U && (escape_at(at + 6) & 0xfc00U) == 0xdc00U;
      if (!is_pair && (code & 0xf800U) == 0xd800U) blank(at, 6, "the unpaired UTF-16 surrogate " + json.substr(at, 6));
      at += is_pair ? 11 : 1;
    } else if (!is_in_string && json[at] >= '0' && json[at] <= '9') {
      const std::size_t size = std::min(json.find_first_not_of("0123456789.eE+-", at), json.size()) - at;
      double number = 0;
      const bool is_tiny = std::string_view(json).substr(at, size).contains('-');
      if (std::from_chars(&json[at], json.data() + at + size, number).ec == std::errc::result_out_of_range &&
          !is_tiny) {
        blank(at, size, "a number above the range of a 64-bit float");
      }
      at += size - 1;
    }
  }
  return first;
}

/// A broken response is retried. One that is well-formed but can't be read would be the same again.
std::unexpected<error> refuse_body(endpoint& api, const std::string& server, const http_response& response,
                                   const error& why) {
  const std::string problem =
      "The response of " + server + " (" + std::string(response.header("content-type")) + ") can't be read: ";
  std::string repaired = response.body;
  const std::string cause = blank_unreadable_values(repaired);
  if (!cause.empty() && values::parse_json(repaired)) {
    return connect::fatal(problem + "it has " + cause +
                          ". Correct that record at the API, or set the connector's offset past it");
  }
  return api.retry_later(problem + why.message + (connect::is_utf8(response.body) ? "" : "; it isn't valid UTF-8"));
}

/// Some APIs, such as Slack's and GraphQL's, report errors with the status 200. Search engines flag incomplete results.
/// Returns the name of the top-level field that says so, or nothing.
std::string_view error_field(const value& document, std::string_view data_pointer) {
  for (std::size_t i = 0; i < document.map_size(); ++i) {
    const std::string_view name = document.map_key(i).text();
    const value& field = document.map_value(i);
    // An API may list errors as its records.
    if (data_pointer.empty() || data_pointer.substr(1, data_pointer.find('/', 1) - 1) == name) continue;
    const bool has_content = field.boolean() || !field.text().empty() || !field.items().empty() || field.map_size() > 0;
    if ((name == "error" || name == "errors") && has_content) return name;
    if ((name == "ok" || name == "success") && field == value(false)) return name;
    if (name == "status" && field.text() == "error") return name;
    if ((name == "timed_out" || name == "incomplete_results" || name == "incompleteSearch") && field.boolean()) {
      return name;
    }
    if (name == "_shards" && field["failed"].integer() > 0) return name;
  }
  return {};
}

result<void> read_items(std::span<const value> list, const source_options& options, page& to) {
  for (const value& one : list) {
    page_item item{.content = one, .content_hash = stable_hash(values::to_json(one)), .id = {}, .offset = {}};
    if (!options.id_pointer.empty()) {
      item.id = scalar_text(values::find_by_pointer(one, options.id_pointer));
      if (item.id.empty())
        return connect::fatal("A record has no id at " + options.id_pointer + " (http.record.id.json.pointer)");
    }
    if (options.mode == paging::chaining) {
      item.offset = scalar_text(values::find_by_pointer(one, options.offset_pointer));
      if (item.offset.empty()) {
        return connect::fatal("A record has no offset at " + options.offset_pointer + " (http.offset.json.pointer)");
      }
      if (!to.items.empty() && is_descending(to.items.back().offset, item.offset)) {
        return connect::fatal("CHAINING would skip records: they aren't in ascending order of " +
                              options.offset_pointer);
      }
    }
    to.items.push_back(std::move(item));
  }
  return {};
}

result<void> read_list(endpoint& api, const http_response& response, const value& document,
                       const source_options& options, page& to) {
  const value* const list = values::find_by_pointer(document, options.data_pointer);
  const auto other_list = [&] { return find_list(document).value_or("?"); };
  if (const std::string name(error_field(document, options.data_pointer)); !name.empty()) {
    if (list == nullptr || list->is_null()) {
      return api.retry_later("The response reports an error instead of records, with " + describe(response));
    }
    const std::string problem = "The response may lack records, according to its field '" + name + "'";
    if (!options.accepts_partial_responses) {
      return api.retry_later(problem + ": " + values::to_json(document[name]).substr(0, 300) +
                             ". behavior.on.partial.response=accept takes such pages");
    }
    to.warning = problem + ". It is accepted (behavior.on.partial.response)";
  }
  if (list == nullptr) {
    const std::string problem =
        "The response has nothing at " + options.data_pointer + " (http.response.data.json.pointer)";
    // An error report with the status 200 looks like this too, and may pass.
    if (find_list(document)) return api.retry_later(problem + ", but it has a list at '" + other_list() + "'");
    to.warning = problem + ", and counts as empty";
    // The values may differ in each response, which would repeat the warning.
    for (std::size_t i = 0; i < std::min<std::size_t>(document.map_size(), 10); ++i) {
      to.warning.append(i == 0 ? ". Its fields are " : ", ").append(document.map_key(i).text());
    }
    return {};
  }
  if (list->is_null()) return {};
  if (list->kind() == value_kind::array) return read_items(list->items(), options, to);
  if (options.mode == paging::none) return read_items({list, 1}, options, to);
  return connect::fatal("The response has no list at '" + options.data_pointer + "' (http.response.data.json.pointer)" +
                        (find_list(document) ? ", but it has one at " + other_list() : ""));
}

result<void> read_next(const http_response& response, const value& document, const source_options& options, page& to) {
  std::string next;
  if (!options.next_pointer.empty()) {
    const value* const found = values::find_by_pointer(document, options.next_pointer);
    next = scalar_text(found);
    if (found != nullptr && (found->kind() == value_kind::map || found->kind() == value_kind::array)) {
      return connect::fatal("The response has no text or number at " + options.next_pointer +
                            " (http.next.page.json.pointer)");
    }
    if (found == nullptr && to.offset == options.first_offset && to.warning.empty()) {
      to.warning = "The first page has nothing at " + options.next_pointer +
                   " (http.next.page.json.pointer), so it counts as the only page";
    }
  } else if (options.mode == paging::link || options.mode == paging::none) {
    for (const auto& [name, text] : response.headers) {
      if (name == "link" && next.empty()) next = next_link_in(text);
    }
    if (options.mode == paging::none && !next.empty()) {
      return connect::fatal("The response links to a next page. Set http.offset.mode=LINK");
    }
  } else if (to.is_numbered && !to.items.empty()) {
    const auto number = connect::detail::parse<std::uint64_t>(to.offset);
    if (!number) return connect::fatal("The stored offset is not a number");
    next = std::to_string(*number + (options.mode == paging::page_number ? 1 : to.items.size()));
  }
  if (options.mode == paging::link && !next.empty()) {
    const std::string url = url_for(options, to.offset);
    MOLDAU_TRY_ASSIGN(next, resolve_url(url, next));
    if (origin_of(next) != origin_of(url)) {
      return connect::fatal("The next page is on another server, " + origin_of(next) + ", which isn't contacted");
    }
    to.is_numbered = to.is_numbered || is_numbered_link(next);
    next = next == url ? "" : to_stored_link(next, options.url);
  }
  if (!next.empty() && next != to.offset) to.next = std::move(next);
  return {};
}

}  // namespace

std::uint64_t stable_hash(std::string_view bytes, std::uint64_t seed) {
  for (const char one : bytes) seed = (seed ^ static_cast<unsigned char>(one)) * 0x100000001b3U;
  return seed;
}

std::string next_link_in(std::string_view header) {
  while (true) {
    const std::size_t open = header.find('<');
    const std::size_t close = header.find('>', open);
    if (close == std::string_view::npos) return {};
    const std::string_view target = header.substr(open + 1, close - open - 1);
    header.remove_prefix(close);
    std::string parameters = values::lower_case(header.substr(0, header.find('<')));
    std::ranges::replace_if(parameters, [](char one) { return std::string_view("\"',=\t").contains(one); }, ' ');
    for (const auto part : std::views::split(parameters, ';')) {
      const std::string words = std::string(connect::detail::trim({part.begin(), part.end()})) + " ";
      if (words.starts_with("rel ") && words.contains(" next ")) return std::string(target);
    }
  }
}

result<page> read_page(endpoint& api, const source_options& options, const std::string& offset) {
  http_request request{
      .method = options.method, .target = url_for(options, offset), .headers = headers_for(options, offset)};
  const std::string body = body_for(options, offset);
  request.body = {body};
  MOLDAU_TRY_ASSIGN(const http_response response, api.send(request));

  page out{.offset = offset};
  const bool is_first = offset == options.first_offset;
  out.is_numbered = options.mode == paging::page_number || options.mode == paging::record_index ||
                    (options.mode == paging::link && !offset.empty() && is_numbered_link(request.target));
  // A page after the last one.
  if (out.is_numbered && !is_first && options.expired_statuses.contains(response.status)) return out;
  if (!response.is_success()) {
    const std::string message = server_of(request.target) + " responded with " + describe(response);
    if (response.status == 401 || response.status == 403) return fail(errc::sasl_authentication_failed, message);
    if (!is_first && options.expired_statuses.contains(response.status)) return fail(errc::not_found, message);
    return connect::fatal(message);
  }
  value document;
  if (!connect::detail::trim(response.body).empty()) {
    auto parsed = values::parse_record_json(response.body);
    if (!parsed) return refuse_body(api, server_of(request.target), response, parsed.error());
    document = *std::move(parsed);
    MOLDAU_TRY(read_list(api, response, document, options, out));
  }
  MOLDAU_TRY(read_next(response, document, options, out));
  if (out.is_numbered && options.id_pointer.empty()) {
    return connect::fatal("The links count pages, which shift when the list changes. Set http.record.id.json.pointer");
  }
  api.succeeded();
  return out;
}

}  // namespace moldau::connectors::http
