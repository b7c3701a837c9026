#include "sql/query/topic_writer.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "core/base/nearest.hpp"
#include "core/schema/formats/id_headers.hpp"
#include "core/values/json.hpp"
#include "core/values/logical_types.hpp"
#include "sql/query/topic_catalog.hpp"

namespace moldau::sql {
namespace {

/// Text and bytes stay as they are, and any other value becomes JSON.
result<connect::value> to_record_part(const connect::value& from) {
  if (from.is_null() || from.kind() == connect::value_kind::string || from.kind() == connect::value_kind::bytes)
    return from;
  std::string json;
  MOLDAU_TRY(values::append_json(json, from));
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
    const auto time = values::read_time({values::logical_kind::instant, 9}, text + suffix);
    if (time && time->infinity == 0 && time->seconds >= 0)
      return (time->seconds * 1000) + (time->nanoseconds / 1'000'000);
  }
  return fail(errc::invalid_request, fmt::format("the column _timestamp needs a TIMESTAMP from 1970 on, and has {}; "
                                                 "convert text with strptime, and milliseconds with epoch_ms",
                                                 values::to_json(from)));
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

topic_writer::topic_writer(write_options options, topic_catalog& sources, std::function<void(std::string_view)> warn)
    : options_(std::move(options)), sources_(sources), warn_(std::move(warn)) {
  options_.producer.stop_at_failure = options_.producer.idempotence;
  options_.producer.on_delivery = [this](const client::delivery_report& report) {
    const std::scoped_lock lock(mutex_);
    if (report.error == nullptr) ++acknowledged_;
    if (report.error != nullptr && deliveries_) deliveries_ = std::unexpected(*report.error);
  };
}

result<std::vector<std::size_t>> topic_writer::choose_columns(std::span<const column_origin> columns) {
  MOLDAU_TRY_ASSIGN(columns_, choose_into_columns(columns, [&](const std::string& table) {
                      return sources_.is_read_as(options_.topic, table);
                    }));
  has_chosen_columns_ = true;
  if (std::ranges::any_of(columns_->chosen, [&](std::size_t i) { return columns[i].column == record_column_name; }))
    sources_.show_records(!columns_->value.stored);
  return columns_->chosen;
}

result<void> topic_writer::begin(const std::vector<std::string>& names) {
  if (!has_chosen_columns_) {
    std::vector<column_origin> columns;
    columns.reserve(names.size());
    for (const std::string& name : names) columns.push_back({.name = name});
    MOLDAU_TRY_ASSIGN(columns_, choose_into_columns(columns, [](const std::string&) { return false; }));
  }
  MOLDAU_TRY_ASSIGN(is_new_topic_, sources_.lacks_topic(options_.topic));
  MOLDAU_TRY_ASSIGN(producer_, client::producer::make(options_.producer));
  return {};
}

const connect::value& topic_writer::cell(row_view row, into_columns::place place) const {
  static const connect::value none;
  return place ? row[has_chosen_columns_ ? *place : columns_->chosen[*place]] : none;
}

result<connect::value> topic_writer::encode(const connect::value& from, bool is_key) {
  if (from.is_null() || from.kind() == connect::value_kind::bytes || !options_.registry) return to_record_part(from);
  auto& encoder = encoders_[is_key ? 1 : 0];
  if (!encoder) {
    const char* const part = is_key ? "key" : "value";
    auto opened = subject_encoder::open(*options_.registry, fmt::format("{}-{}", options_.topic, part));
    if (!opened && opened.error().code == errc::network_exception) {
      if (options_.expects_registry)
        warn_(fmt::format(
            "the records are written without a schema, because the registry didn't say whether '{}' has one: {}",
            options_.topic, opened.error().message));
      options_.registry.reset();
    } else if (!opened && opened.error().code != errc::not_found) {
      return fail(errc::invalid_request,
                  fmt::format("the {} schema of '{}' can't be used: {}", part, options_.topic, opened.error().message));
    }
    encoder.emplace(opened ? std::optional(*std::move(opened)) : std::nullopt);
  }
  if (!*encoder) return to_record_part(from);
  MOLDAU_TRY_ASSIGN(const std::string bytes, (*encoder)->encode(from));
  return connect::value::bytes(as_bytes(bytes));
}

result<connect::value> topic_writer::make_value(row_view row) {
  const into_columns& from = *columns_;
  if (from.value.stored) {
    if (!cell(row, from.value.stored).is_null()) return cell(row, from.value.stored)["value"];
    return fail(errc::invalid_request, "a row of the outer join has no record to copy; add WHERE _offset IS NOT NULL");
  }
  const connect::value& value = cell(row, from.value.column);
  const bool is_tombstone = from.value.column && value.is_null() && !cell(row, from.presence).is_null();
  if (from.fields.empty() || is_tombstone) return encode(value, false);
  std::vector<connect::value::entry> object;
  for (const auto& [name, place] : from.fields) object.emplace_back(name, cell(row, place));
  const bool has_key = !cell(row, from.key.column).is_null() || !cell(row, from.key.stored)["key"].is_null();
  if (has_key && !from.value.column &&
      std::ranges::all_of(object, [](const auto& field) { return field.second.is_null(); }))
    ++possible_tombstones_;
  return encode(connect::value::map(object), false);
}

/// A header that names a schema belongs to the bytes of its key or value.
result<std::vector<connect::value>> topic_writer::make_headers(row_view row) const {
  const into_columns& from = *columns_;
  const auto stored = cell(row, from.headers.stored)["headers"].items();
  std::vector<connect::value> out(stored.begin(), stored.end());
  if (!from.headers.stored) {
    MOLDAU_TRY_ASSIGN(out, to_header_list(cell(row, from.headers.column)));
  }
  for (const bool is_key : {true, false}) {
    const into_columns::part& part = is_key ? from.key : from.value;
    const bool has_own_bytes =
        cell(row, part.column).kind() == connect::value_kind::bytes && (is_key || from.fields.empty());
    if (has_own_bytes || (part.stored && part.stored == from.headers.stored)) continue;
    const auto names_schema = [&](const connect::value& name) {
      return as_text(name.bytes()) == schema::id_header_name(is_key);
    };
    for (std::size_t i = out.size(); i >= 2; i -= 2) {
      const auto entry = out.begin() + static_cast<std::ptrdiff_t>(i);
      if (names_schema(out[i - 2])) out.erase(entry - 2, entry);
    }
    const auto own = cell(row, part.stored)["headers"].items();
    for (std::size_t i = 0; i + 1 < own.size(); i += 2) {
      if (names_schema(own[i])) out.insert(out.end(), {own[i], own[i + 1]});
    }
  }
  return out;
}

result<void> topic_writer::write(std::span<const connect::value> row) {
  MOLDAU_TRY(check_deliveries());
  const into_columns& from = *columns_;
  MOLDAU_TRY_ASSIGN(const auto key,
                    from.key.stored ? cell(row, from.key.stored)["key"] : encode(cell(row, from.key.column), true));
  MOLDAU_TRY_ASSIGN(const auto value, make_value(row));
  MOLDAU_TRY_ASSIGN(const auto headers, make_headers(row));
  std::vector<header_view> views;
  for (std::size_t i = 0; i + 1 < headers.size(); i += 2)
    views.push_back({as_text(headers[i].bytes()), view_of_part(headers[i + 1])});
  client::outgoing_record record{
      .topic = options_.topic, .key = view_of_part(key), .value = view_of_part(value), .headers = views};
  MOLDAU_TRY_ASSIGN(record.timestamp_ms, to_timestamp_ms(cell(row, from.timestamp.column)));
  if (const connect::value& time = cell(row, from.timestamp.stored)["timestamp"];
      !time.is_null() && time.integer() >= 0)
    record.timestamp_ms = time.integer();
  if (record.timestamp_ms && options_.check_timestamp)
    MOLDAU_TRY(explain_refusal(options_.check_timestamp(*producer_, *record.timestamp_ms)));
  if (const connect::value& place = cell(row, from.partition); !place.is_null())
    record.partition = partition_id(static_cast<std::int32_t>(place["partition"].integer()));
  if (record.key && !record.value && !record.partition) ++hashed_tombstones_;
  return explain_refusal(producer_->send(record, 0));
}

/// A user who may write to no topic gets no producer id either, and the broker's answer to that names the cluster.
result<void> topic_writer::explain_refusal(result<void> done) const {
  if (done || (done.error().code != errc::cluster_authorization_failed &&
               done.error().code != errc::topic_authorization_failed))
    return done;
  return fail(errc::topic_authorization_failed,
              is_new_topic_
                  ? fmt::format("there is no topic '{}', and writing it needs the rights Create and Write on it",
                                options_.topic)
                  : fmt::format("writing to '{}' needs the right Write on that topic", options_.topic));
}

void topic_writer::report_new_topic() {
  if (!is_new_topic_ || acknowledged_records() == 0) return;
  const std::vector<std::string> names = sources_.list_tables().value_or(std::vector<std::string>());
  std::vector<std::string_view> others(names.begin(), names.end());
  std::erase_if(others, [&](std::string_view name) {
    return name == options_.topic || sources_.count_read_partitions(std::string(name)) > 0;
  });
  const std::string_view meant = base::nearest(options_.topic, others);
  warn_(fmt::format("created the topic '{}' with the broker's defaults{}", options_.topic,
                    meant.empty() ? "" : fmt::format("; '{}' has a similar name", meant)));
}

void topic_writer::warn_of_tombstones() const {
  if (possible_tombstones_ > 0 && sources_.has_read_tombstone()) {
    warn_(
        fmt::format("the query read tombstones, and wrote only null fields in {} of its records, which deletes no key; "
                    "select * to keep tombstones, or drop them with WHERE _value IS NOT NULL",
                    possible_tombstones_));
  }
  if (hashed_tombstones_ > 0 && !options_.has_partitioner && sources_.count_read_partitions(options_.topic) > 1) {
    warn_(
        "the tombstones went to the partitions that Java's producer chooses for their keys; if another client wrote "
        "those keys, select the topic's own _key, or name that client's --partitioner");
  }
}

result<void> topic_writer::finish() {
  const result<void> flushed = producer_ ? producer_->flush().get() : result<void>();
  MOLDAU_TRY(check_deliveries());
  return explain_refusal(flushed);
}

result<void> topic_writer::check_deliveries() {
  const std::scoped_lock lock(mutex_);
  return explain_refusal(deliveries_);
}

std::uint64_t topic_writer::acknowledged_records() {
  const std::scoped_lock lock(mutex_);
  return acknowledged_;
}

}  // namespace moldau::sql
