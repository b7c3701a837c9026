#include "partitioner.hpp"

#include "common/calendar_types.hpp"
#include "core/values/calendar.hpp"
#include "core/values/field_path.hpp"
#include "core/values/iso_time.hpp"
#include "core/values/java_text.hpp"
#include "core/values/logical_types.hpp"
#include "core/values/unlikely_times.hpp"
#include "moldau/connect/connector.hpp"
#include "moldau/connect/utf8.hpp"
#include "object_names.hpp"

namespace moldau::connectors::s3 {
namespace {

/// The years 1 to 9999.
constexpr std::int64_t path_time_min_ms = -62'135'596'800'000;
constexpr std::int64_t path_time_max_ms = 253'402'300'799'999;

std::optional<std::int64_t> time_in(const connect::schema& type, const connect::value& field) {
  using enum connect::value_kind;
  if (is_calendar_type(type) && !field.is_null()) {
    auto time = values::read_time(values::logical_type_of(type), field);
    if (!time) return std::nullopt;
    time->nanoseconds -= time->nanoseconds % 1'000'000;
    return time->count(3);
  }
  // The worker describes Debezium's timestamps in this way for Parquet.
  if (const auto digits = type ? type.parameter("moldau.timestamp.digits") : std::nullopt; digits && !field.is_null()) {
    return values::floor_div(field.integer(), digits == "3" ? 1 : digits == "6" ? 1000 : 1'000'000);
  }
  if (field.kind() == int32 || field.kind() == int64 || field.kind() == timestamp) return field.integer();
  if (field.kind() == date) return field.integer() * values::ms_per_day;
  if (const auto number = connect::detail::parse<std::int64_t>(field.text())) return number;
  return values::parse_iso_time(connect::detail::trim(field.text())).transform([](values::iso_time time) {
    return time.ms;
  });
}

result<std::string> folder_text(const connect::value* field, const std::string& name) {
  using enum connect::value_kind;
  if (field == nullptr) return connect::bad_data("The record has no field " + name + " (partition.field.name)");
  if (field->kind() <= int64) return values::java_text(*field);
  if (field->kind() == date) return std::string(values::to_readable(connect::schema::date(), *field).text());
  if (field->kind() == string && connect::is_utf8(field->text())) return escape_folder(field->text());
  return connect::bad_data("The field " + name +
                           " (partition.field.name) isn't text, a whole number, a date or a boolean");
}

}  // namespace

void partitioner::define(connect::config_definition& to) {
  add_group(
      to, "Folders",
      {text_key("partitioner.class", "io.confluent.connect.storage.partitioner.DefaultPartitioner",
                "DefaultPartitioner, FieldPartitioner, TimeBasedPartitioner, HourlyPartitioner or DailyPartitioner"),
       {.name = "partition.field.name", .type = connect::config_type::list, .doc = "FieldPartitioner's fields"},
       number_key("partition.duration.ms", "-1", -1, large_number, "The period of one folder"),
       text_key("path.format", "", "The folder of a period, as a Joda-Time pattern"),
       text_key("locale", "", "The language of months' names, which must be English"),
       text_key("timezone", "", "The zone of folders and of scheduled rotation"),
       text_key("timestamp.extractor", "Wallclock", "A record's time: Wallclock, Record or RecordField"),
       text_key("timestamp.field", "timestamp", "RecordField's field")});
}

partitioner partitioner::read(const connect::settings& with, mistakes& out) {
  partitioner made;
  made.delimiter_ = with.text("directory.delim");
  const std::string name = class_of(with, "partitioner.class");
  if (name == "FieldPartitioner") {
    made.kind_ = kind::field;
    made.fields_ = with.list("partition.field.name");
    if (made.fields_.empty()) refuse(out, "partition.field.name", "is needed by FieldPartitioner");
  } else if (name == "TimeBasedPartitioner" || name == "HourlyPartitioner" || name == "DailyPartitioner") {
    made.kind_ = kind::time;
    made.read_times(with, name, out);
  } else if (name != "DefaultPartitioner") {
    refuse(out, "partitioner.class",
           "must be DefaultPartitioner, FieldPartitioner, TimeBasedPartitioner, HourlyPartitioner or DailyPartitioner");
  }

  std::string extractor = class_of(with, "timestamp.extractor");
  extractor = extractor.substr(extractor.rfind('$') + 1);
  extractor = extractor.substr(0, extractor.find("TimestampExtractor"));
  made.clock_ = extractor == "Record" ? clock::record : extractor == "RecordField" ? clock::field : clock::wall;
  if (made.uses_wall_clock() && extractor != "Wallclock") {
    refuse(out, "timestamp.extractor", "must be Wallclock, Record or RecordField");
  }
  made.time_field_ = trimmed(with, "timestamp.field");

  if (const std::string zone = trimmed(with, "timezone"); !zone.empty()) {
    const auto found = values::time_zone::find(zone);
    if (found) made.zone_ = *found;
    if (!found) refuse(out, "timezone", "is unknown: " + found.error().message);
  } else if (made.is_time_based() || with.integer("rotate.schedule.interval.ms") > 0) {
    refuse(out, "timezone", "is needed by time-based partitioners and by rotate.schedule.interval.ms; try UTC");
  }
  return made;
}

void partitioner::read_times(const connect::settings& with, const std::string& name, mistakes& out) {
  std::string format = trimmed(with, "path.format");
  duration_ms_ = with.integer("partition.duration.ms");
  if (name != "TimeBasedPartitioner") {
    const bool is_hourly = name == "HourlyPartitioner";
    format = "'year='YYYY'" + delimiter_ + "month='MM'" + delimiter_ + "day='dd";
    if (is_hourly) format += "'" + delimiter_ + "hour='HH";
    duration_ms_ = is_hourly ? 3'600'000 : values::ms_per_day;
  }
  if (duration_ms_ <= 0) refuse(out, "partition.duration.ms", "must be positive for TimeBasedPartitioner");
  while (format.ends_with('/')) format.pop_back();
  if (format.empty()) return refuse(out, "path.format", "is needed by TimeBasedPartitioner");
  auto compiled = joda_pattern::compile(format);
  if (!compiled) return refuse(out, "path.format", compiled.error().message);
  pattern_ = *std::move(compiled);
  const std::string sample = "/" + pattern_.format(0) + "/";
  if (sample.contains("//") || sample.contains("/./") || sample.contains("/../")) {
    refuse(out, "path.format", "must not begin with a slash, or have a folder that is empty, '.' or '..'");
  }
  const std::string locale = trimmed(with, "locale");
  if (pattern_.has_month_names() && !locale.empty() && !locale.starts_with("en") && locale != "US") {
    refuse(out, "locale", "must be English if path.format has the names of months");
  }
}

result<std::int64_t> partitioner::time_of(const connect::record& one, std::int64_t now_ms) const {
  if (clock_ == clock::wall) return now_ms;
  std::optional<std::int64_t> time_ms = one.timestamp_ms;
  if (clock_ == clock::field) {
    const connect::value* const field = values::find_field(one.value, time_field_);
    time_ms = field == nullptr ? std::nullopt : time_in(values::find_field_type(one.value_schema, time_field_), *field);
    if (!time_ms) {
      return connect::bad_data("The field " + time_field_ +
                               " (timestamp.field) is missing, or is neither milliseconds nor an ISO 8601 time");
    }
  }
  if (!time_ms) return connect::bad_data("The record has no timestamp (timestamp.extractor)");
  if (*time_ms < path_time_min_ms || *time_ms > path_time_max_ms) {
    return connect::bad_data("The record's time " + std::to_string(*time_ms) +
                             " isn't within the years 1 to 9999. Times must be in milliseconds");
  }
  return *time_ms;
}

std::string partitioner::describe_unlikely_time(const connect::record& one, std::int64_t time_ms) const {
  std::string out = clock_ == clock::field ? values::describe_unlikely_time(time_ms, 1'000'000, time_field_) : "";
  if (out.empty() || is_calendar_type(values::find_field_type(one.value_schema, time_field_))) return {};
  const connect::value* const field = values::find_field(one.value, time_field_);
  return field == nullptr || values::parse_iso_time(connect::detail::trim(field->text())) ? "" : out;
}

bool partitioner::can_produce(std::string_view folder, std::int32_t partition) const {
  if (kind_ == kind::partition) return folder == "partition=" + std::to_string(partition);
  if (kind_ == kind::time) return pattern_.matches(folder);
  for (const std::string& name : fields_) {
    const bool is_first = &name == fields_.data();
    const std::string label = (is_first ? "" : delimiter_) + name + "=";
    const std::size_t at = folder.find(label);
    // The previous field's value comes before the label, and has no slash.
    if (at == std::string_view::npos || (is_first && at > 0) || folder.substr(0, at).contains('/')) return false;
    folder.remove_prefix(at + label.size());
  }
  return !folder.contains('/');
}

result<void> partitioner::append_folder(std::string& to, const connect::record& one, std::int64_t time_ms) {
  if (kind_ == kind::partition) {
    to.append("partition=").append(std::to_string(one.original_partition));
  } else if (kind_ == kind::field) {
    for (const std::string& name : fields_) {
      MOLDAU_TRY_ASSIGN(const std::string text, folder_text(values::find_field(one.value, name), name));
      if (&name != fields_.data()) to += delimiter_;
      to.append(name).append("=").append(text);
    }
  } else {
    const std::int64_t local_ms = time_ms + zone_.offset_s(time_ms * 1000) * 1000;
    const std::int64_t period_ms = local_ms - values::floor_mod(local_ms, duration_ms_);
    if (period_ms_ != period_ms) period_folder_ = pattern_.format(period_ms);
    period_ms_ = period_ms;
    to += period_folder_;
  }
  return {};
}

}  // namespace moldau::connectors::s3
