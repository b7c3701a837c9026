#include "sql/query/subject_encoder.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "core/schema/formats/schema_cache.hpp"
#include "core/values/json.hpp"
#include "core/values/logical_types.hpp"

namespace moldau::sql {
namespace {

std::string_view without_namespace(std::string_view name) {
  return name.substr(name.rfind('.') + 1);
}

/// The number that Avro stores for a date or a time in ISO 8601, unless that would drop digits.
std::optional<std::int64_t> count_avro_time(std::string_view logical, std::string text) {
  std::ranges::replace(text, ' ', 'T');
  if (logical.starts_with("time-")) text.insert(0, "1970-01-01T");
  const int digits = logical.ends_with("-millis") ? 3 : logical.ends_with("-micros") ? 6 : 9;
  for (const char* const suffix : {"", "Z", "T00:00:00Z"}) {
    const auto time = values::read_time({values::logical_kind::instant, 9}, text + suffix);
    if (!time) continue;
    if (logical != "date") return time->count(digits);
    constexpr std::int64_t day_ms = 86'400'000;
    const auto count = time->count(3);
    return count && *count % day_ms == 0 ? std::optional(*count / day_ms) : std::nullopt;
  }
  return std::nullopt;
}

}  // namespace

result<subject_encoder> subject_encoder::open(const schema::registry_client& registry, std::string subject) {
  MOLDAU_TRY_ASSIGN(const auto latest, registry.version_of(subject));
  subject_encoder out;
  out.subject_ = std::move(subject);
  out.id_ = latest.id;
  MOLDAU_TRY_ASSIGN(out.parsed_, schema::schema_cache(registry).by_id(out.id_));
  if (out.parsed_->type() == schema::format::avro) {
    MOLDAU_TRY_ASSIGN(out.avro_type_, values::parse_json(out.parsed_->text(false)));
    out.collect_avro_records(out.avro_type_);
  }
  return out;
}

void subject_encoder::collect_avro_records(const connect::value& type) {
  if (type["type"].text() == "record") avro_records_.emplace(without_namespace(type["name"].text()), type);
  for (const connect::value& item : type.items()) collect_avro_records(item);
  for (std::size_t i = 0; i < type.map_size(); ++i) collect_avro_records(type.map_value(i));
}

/// A result has times as text, and Avro has them as numbers.
connect::value subject_encoder::count_times(const connect::value& type, const connect::value& from) const {
  using connect::value;
  if (from.is_null()) return from;
  if (const auto named = avro_records_.find(without_namespace(type.text())); named != avro_records_.end())
    return count_times(named->second, from);
  for (const value& branch : type.items()) {
    if (value counted = count_times(branch, from); counted != from) return counted;
  }
  if (const std::string_view logical = type["logicalType"].text(); logical == "date" || logical.contains("time")) {
    const auto count = count_avro_time(logical, std::string(from.text()));
    return count ? value(*count) : from;
  }
  if (!type["items"].is_null() && from.kind() == connect::value_kind::array) {
    std::vector<value> items;
    for (const value& item : from.items()) items.push_back(count_times(type["items"], item));
    return value::array(items);
  }
  if (type.map_size() == 0 || from.map_size() == 0) return from;
  const auto fields = type["fields"].items();
  std::vector<value::entry> entries;
  for (std::size_t i = 0; i < from.map_size(); ++i) {
    const auto field = std::ranges::find(fields, from.map_key(i), [](const value& one) { return one["name"]; });
    entries.emplace_back(from.map_key(i),
                         count_times(field == fields.end() ? type["values"] : (*field)["type"], from.map_value(i)));
  }
  return value::map(entries);
}

result<std::string> subject_encoder::encode_value(const connect::value& from) const {
  std::string json;
  MOLDAU_TRY(values::append_json(json, count_times(avro_type_, from)));
  std::string out;
  schema::detail::append_schema_id(out, id_);
  const auto encoded = parsed_->from_json(json, "", out);
  if (encoded) return out;
  return fail(
      errc::invalid_request,
      fmt::format("a row doesn't fit the latest schema of the subject '{}': {}\n  select that schema's fields, or "
                  "register a version that has the result's",
                  subject_, encoded.error().message));
}

result<std::string> subject_encoder::encode(const connect::value& from) const {
  if (from.kind() != connect::value_kind::string) return encode_value(from);
  const auto parsed = values::parse_json(from.text());
  if (!parsed) return encode_value(from);
  const bool is_object = parsed->kind() == connect::value_kind::map;
  auto first = encode_value(is_object ? *parsed : from);
  if (first) return first;
  auto second = encode_value(is_object ? from : *parsed);
  return second ? second : first;
}

}  // namespace moldau::sql
