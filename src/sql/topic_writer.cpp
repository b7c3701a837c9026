#include "sql/topic_writer.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "data/json.hpp"
#include "data/logical_types.hpp"
#include "sql/names.hpp"
#include "sql/topic_catalog.hpp"

namespace moldau::sql {
namespace {

/// Text and bytes stay as they are, and any other value becomes JSON.
result<connect::value> to_record_part(const connect::value& from) {
  if (from.is_null() || from.kind() == connect::value_kind::string || from.kind() == connect::value_kind::bytes)
    return from;
  std::string json;
  MOLDAU_TRY(data::append_json(json, from));
  return json;
}

std::optional<bytes_view> view_of_part(const connect::value& part) {
  return part.is_null() ? std::nullopt : std::optional(part.bytes());
}

result<std::optional<std::int64_t>> to_timestamp_ms(const connect::value& from) {
  if (from.is_null()) return std::nullopt;
  std::string text(from.text());
  std::ranges::replace(text, ' ', 'T');
  // A timestamp without a zone is in UTC, and a date is its midnight.
  for (const char* const suffix : {"", "Z", "T00:00:00Z"}) {
    const auto time = data::read_time({data::logical_kind::instant, 9}, text + suffix);
    if (time && time->infinity == 0 && time->seconds >= 0)
      return (time->seconds * 1000) + (time->nanoseconds / 1'000'000);
  }
  return fail(errc::invalid_request, fmt::format("the column _timestamp needs a TIMESTAMP from 1970 on, and has {}; "
                                                 "convert text with strptime, and milliseconds with epoch_ms",
                                                 data::to_json(from)));
}

/// Names and values alternate.
result<std::vector<connect::value>> to_header_list(const connect::value& from) {
  if (!from.is_null() && from.kind() != connect::value_kind::map) {
    return fail(errc::invalid_request, "the column _headers must be a map, such as MAP {'source': 'import'}");
  }
  std::vector<connect::value> out;
  for (std::size_t i = 0; i < from.map_size(); ++i) {
    MOLDAU_TRY_ASSIGN(out.emplace_back(), to_record_part(from.map_key(i)));
    MOLDAU_TRY_ASSIGN(out.emplace_back(), to_record_part(from.map_value(i)));
  }
  return out;
}

}  // namespace

topic_writer::topic_writer(client::producer_options options, std::string topic, statement query,
                           const topic_catalog& sources)
    : options_(std::move(options)), topic_(std::move(topic)), query_(std::move(query)), sources_(sources) {
  options_.stop_at_failure = options_.idempotence;
  options_.on_delivery = [this](const client::delivery_report& report) {
    const std::scoped_lock lock(mutex_);
    if (report.error == nullptr) ++acknowledged_;
    if (report.error != nullptr && deliveries_) deliveries_ = std::unexpected(*report.error);
  };
}

/// A column that the query names wins over those of stars, and otherwise the first table's does.
result<void> topic_writer::add_part(const std::string& name, std::size_t index) {
  if (parts_.emplace(name, index).second) return {};
  star_position position = star_position::between;
  if (const auto& named = query_.named_columns)
    position = named->contains(name) ? named->at(name) : star_position::before;
  if (position == star_position::after) parts_[name] = index;
  if (position != star_position::between) return {};
  return fail(errc::invalid_request,
              fmt::format("the result has several columns {0}; rename the others, or write * EXCLUDE ({0})", name));
}

result<void> topic_writer::begin(const std::vector<std::string>& names) {
  unique_names field_names;
  for (std::size_t i = 0; i < names.size(); ++i) {
    const std::string name = fold_case(names[i]);
    if (name == "_key" || name == "_value" || name == "_headers" || name == "_timestamp") {
      MOLDAU_TRY(add_part(name, i));
    } else if (name == "_partition" || name == "_offset") {
      parts_.emplace(name, i);
    } else {
      fields_.emplace_back(field_names.add(names[i]), i);
    }
  }
  const bool is_value_redundant = !query_.may_name_value && parts_.contains("_offset") && sources_.has_field_columns();
  if (parts_.contains("_value") && !fields_.empty() && !is_value_redundant) {
    return fail(
        errc::invalid_request,
        fmt::format("the result has both _value and fields such as {}; select only one of them, for example with "
                    "* EXCLUDE (_value)",
                    quote_name(fields_.front().first.text())));
  }
  if (!parts_.contains("_value") && fields_.empty()) {
    return fail(errc::invalid_request,
                "the result has no column for the records' values; NULL AS _value writes tombstones");
  }
  MOLDAU_TRY_ASSIGN(producer_, client::producer::make(options_));
  return {};
}

result<void> topic_writer::write(std::span<const connect::value> row) {
  if (query_.selects_whole_rows || query_.changes_only_key) {
    const connect::value& record = row.front();
    const std::int64_t time_ms = record["timestamp"].integer();
    MOLDAU_TRY_ASSIGN(const auto key, to_record_part(query_.changes_only_key ? row.back() : record["key"]));
    return send(key, record["value"], record["headers"].items(), time_ms < 0 ? std::nullopt : std::optional(time_ms));
  }
  const auto part = [&](std::string_view name) {
    const auto found = parts_.find(name);
    return found == parts_.end() ? connect::value() : row[found->second];
  };
  std::vector<connect::value::entry> object;
  // The missing side of an outer join has no offset.
  const bool is_tombstone = parts_.contains("_value") && part("_value").is_null() && !part("_offset").is_null();
  if (!is_tombstone) {
    for (const auto& [name, index] : fields_) object.emplace_back(name, row[index]);
  }
  if (std::ranges::all_of(object, [](const auto& field) { return field.second.is_null(); }) &&
      !parts_.contains("_value") && !part("_key").is_null()) {
    ++possible_tombstones_;
  }
  MOLDAU_TRY_ASSIGN(const auto key, to_record_part(part("_key")));
  MOLDAU_TRY_ASSIGN(const auto value, to_record_part(object.empty() ? part("_value") : connect::value::map(object)));
  MOLDAU_TRY_ASSIGN(const auto headers, to_header_list(part("_headers")));
  MOLDAU_TRY_ASSIGN(const auto timestamp_ms, to_timestamp_ms(part("_timestamp")));
  return send(key, value, headers, timestamp_ms);
}

result<void> topic_writer::send(const connect::value& key, const connect::value& value,
                                std::span<const connect::value> headers, std::optional<std::int64_t> timestamp_ms) {
  MOLDAU_TRY(check_deliveries());
  std::vector<header_view> views;
  for (std::size_t i = 0; i + 1 < headers.size(); i += 2)
    views.push_back({as_text(headers[i].bytes()), view_of_part(headers[i + 1])});
  return producer_->send({.topic = topic_,
                          .key = view_of_part(key),
                          .value = view_of_part(value),
                          .headers = views,
                          .timestamp_ms = timestamp_ms},
                         0);
}

result<void> topic_writer::finish() {
  const result<void> flushed = producer_ ? producer_->flush().get() : result<void>();
  MOLDAU_TRY(check_deliveries());
  return flushed;
}

result<void> topic_writer::check_deliveries() {
  const std::scoped_lock lock(mutex_);
  return deliveries_;
}

std::uint64_t topic_writer::acknowledged_records() {
  const std::scoped_lock lock(mutex_);
  return acknowledged_;
}

}  // namespace moldau::sql
