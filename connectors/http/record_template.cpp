#include "record_template.hpp"

#include <algorithm>

#include "common/http/http_client.hpp"
#include "core/values/field_path.hpp"
#include "core/values/json.hpp"

namespace moldau::connectors::http {
namespace {

using connect::bad_data;
using connect::value;
using connect::value_kind;

bool is_placeholder(std::string_view name) {
  return name == "topic" || name == "partition" || name == "offset" || name == "timestamp" || name == "key" ||
         name.starts_with("key.") || name.starts_with("value.") || name.starts_with("header.");
}

value placeholder_value(std::string_view name, const connect::record& from) {
  if (name == "topic") return from.topic;
  if (name == "partition") return from.original_partition;
  if (name == "offset") return from.original_offset;
  if (name == "timestamp") return from.timestamp_ms ? value(*from.timestamp_ms) : value();
  if (name == "key") return from.key;
  const std::string_view rest = name.substr(name.find('.') + 1);
  if (!name.starts_with("header.")) {
    const value* const field = values::find_field(name.starts_with("key.") ? from.key : from.value, rest);
    return field != nullptr ? *field : value();
  }
  const auto last =
      std::find_if(from.headers.rbegin(), from.headers.rend(), [&](const auto& one) { return one.name == rest; });
  return last == from.headers.rend() ? value() : last->value;
}

result<std::string> placeholder_text(const std::string& name, const connect::record& from) {
  const value found = placeholder_value(name, from);
  if (found.is_null()) return bad_data("the record has no value for ${" + name + "}");
  if (found.kind() == value_kind::string || found.kind() == value_kind::bytes)
    return std::string(as_text(found.bytes()));
  std::string json;
  MOLDAU_TRY(values::append_json(json, found));
  return json;
}

}  // namespace

result<record_template> record_template::parse(std::string_view text) {
  record_template out;
  for (std::size_t open = text.find("${"); open != std::string_view::npos; open = text.find("${")) {
    const std::size_t close = text.find('}', open);
    if (close == std::string_view::npos || !is_placeholder(text.substr(open + 2, close - open - 2))) {
      return connect::fatal(
          "The placeholders are ${topic}, ${partition}, ${offset}, ${timestamp}, ${key}, ${key.FIELD}, ${value.FIELD} "
          "and ${header.NAME}");
    }
    out.pieces_.emplace_back(text.substr(0, open));
    out.pieces_.emplace_back(text.substr(open + 2, close - open - 2));
    text.remove_prefix(close + 1);
  }
  out.pieces_.emplace_back(text);
  return out;
}

bool record_template::depends_on_record() const {
  for (std::size_t i = 1; i < pieces_.size(); i += 2) {
    if (pieces_[i] != "topic" && pieces_[i] != "partition") return true;
  }
  return false;
}

result<std::string> record_template::to_url(const connect::record& from) const {
  std::string out = prefix();
  for (std::size_t i = 1; i < pieces_.size(); i += 2) {
    MOLDAU_TRY_ASSIGN(const std::string text, placeholder_text(pieces_[i], from));
    // Servers resolve these even if they are percent-encoded: DELETE /users/ is not DELETE /users/7.
    if (!out.contains('?') && (text.empty() || text == "." || text == "..")) {
      return bad_data("${" + pieces_[i] + "} is '" + text + "', which would address another resource");
    }
    out.append(url_part(text)).append(pieces_[i + 1]);
  }
  if (out.size() > 65'536) return bad_data("the URL would be longer than 65536 bytes");
  return out;
}

result<std::string> record_template::to_header(const connect::record& from) const {
  std::string out = prefix();
  for (std::size_t i = 1; i < pieces_.size(); i += 2) {
    MOLDAU_TRY_ASSIGN(const std::string text, placeholder_text(pieces_[i], from));
    out.append(text).append(pieces_[i + 1]);
  }
  if (!is_header_value(out) || connect::detail::trim(out) != out || out.size() > 65'536) {
    return bad_data("a header would have a control character, a space at its start or end, or more than 65536 bytes");
  }
  return out;
}

}  // namespace moldau::connectors::http
