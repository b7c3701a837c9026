#include "core/values/envelope.hpp"

#include <algorithm>
#include <utility>

#include "core/values/quick_json_reader.hpp"
#include "core/values/typed_json.hpp"

namespace moldau::values {

using connect::typed_value;
using connect::value;

namespace {

bool has_envelope_members(const value& json) {
  return json.map_size() == 2 && json.find("schema") != nullptr && json.find("payload") != nullptr;
}

}  // namespace

bool is_envelope(const value& json) {
  return has_envelope_members(json) && (json["schema"].is_null() || is_json_type_name(json["schema"]["type"].text()));
}

result<std::optional<typed_value>> envelope_reader::read(std::string_view text) {
  if (has_last_schema(text) && text.ends_with('}')) {
    const std::string_view payload = text.substr(last_beginning_.size(), text.size() - last_beginning_.size() - 1);
    if (auto got = quick_.read(last_type_, payload)) return typed_value{last_type_, *std::move(got)};
    if (const auto json = quick_json_reader({.fractions = json_fractions::decimal}).read(payload)) {
      MOLDAU_TRY_ASSIGN(value got, value_from_json(last_type_, *json, options_.replaces_null));
      return typed_value{last_type_, std::move(got)};
    }
  }
  MOLDAU_TRY_ASSIGN(const value json, parse_json(text, json_fractions::decimal));
  if (!has_envelope_members(json)) return std::nullopt;
  if (json["schema"].is_null()) {
    MOLDAU_TRY_ASSIGN(const value plain, quick_json_reader(options_.numbers).parse(text));
    return typed_value{{}, plain["payload"]};
  }
  MOLDAU_TRY_ASSIGN(const connect::schema type, schema_of(json["schema"]));
  MOLDAU_TRY_ASSIGN(value got, value_from_json(type, json["payload"], options_.replaces_null));
  remember_beginning(text, type);
  return typed_value{type, std::move(got)};
}

void envelope_reader::remember_beginning(std::string_view text, const connect::schema& type) {
  json_cursor in(text);
  if (!in.take_text(R"({"schema":)") || in.take_value().empty() || !in.take_text(R"(,"payload":)")) return;
  const std::size_t size = text.size() - in.rest().size();
  // A second member "schema" would override the first.
  if (in.take_value().empty() || !in.take('}')) return;
  last_beginning_ = text.substr(0, size);
  last_type_ = type;
}

result<connect::schema> envelope_reader::schema_of(const value& json) {
  std::string text = to_json(json);
  if (const auto found = schemas_.find(text); found != schemas_.end()) return found->second;
  MOLDAU_TRY_ASSIGN(connect::schema type, schema_from_json(json, options_.replaces_null));
  if (schemas_.size() >= std::max<std::size_t>(options_.cached_schemas_max, 1)) schemas_.clear();
  schemas_.emplace(std::move(text), type);
  return type;
}

}  // namespace moldau::values
