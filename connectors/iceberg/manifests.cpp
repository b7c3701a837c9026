#include "manifests.hpp"

#include <cctype>

#include "avro_file.hpp"

namespace moldau::connectors::iceberg {
namespace {

constexpr std::int64_t status_added = 1;
constexpr std::int64_t content_equality_deletes = 2;

std::string required_field(const std::string& name, std::int32_t id, const std::string& type) {
  return R"({"name":")" + name + R"(","field-id":)" + std::to_string(id) + R"(,"type":)" + type + "}";
}

std::string optional_field(const std::string& name, std::int32_t id, const std::string& type) {
  return required_field(name, id, R"(["null",)" + type + R"(],"default":null)");
}

std::string record_type(const std::string& name, const std::vector<std::string>& fields) {
  std::string out = R"({"type":"record","name":")" + name + R"(","fields":[)";
  for (const std::string& one : fields) out.append(&one == fields.data() ? "" : ",").append(one);
  return out + "]}";
}

std::string array_type(std::int32_t element_id, const std::string& items) {
  return R"({"type":"array","element-id":)" + std::to_string(element_id) + R"(,"items":)" + items + "}";
}

/// A map by field id, whose key and value have the ids `key_id` and the next.
std::string metric_field(const std::string& name, std::int32_t id, std::int32_t key_id, const std::string& type) {
  const std::string entry =
      record_type("k" + std::to_string(key_id) + "_v" + std::to_string(key_id + 1),
                  {required_field("key", key_id, R"("int")"), required_field("value", key_id + 1, type)});
  return optional_field(name, id, R"({"type":"array","logicalType":"map","items":)" + entry + "}");
}

std::string partition_type(const field& of) {
  const auto fixed = [&](std::int32_t length, const std::string& more) {
    return R"({"type":"fixed","name":"fixed_)" + std::to_string(of.id) + R"(","size":)" + std::to_string(length) +
           more + "}";
  };
  switch (of.kind) {
    case type_kind::date:
      return R"({"type":"int","logicalType":"date"})";
    case type_kind::time:
      return R"({"type":"long","logicalType":"time-micros"})";
    case type_kind::timestamp:
      return R"({"type":"long","logicalType":"timestamp-micros","adjust-to-utc":false})";
    case type_kind::timestamptz:
      return R"({"type":"long","logicalType":"timestamp-micros","adjust-to-utc":true})";
    case type_kind::binary:
      return R"("bytes")";
    case type_kind::uuid:
      return fixed(of.length, R"(,"logicalType":"uuid")");
    case type_kind::fixed:
      return fixed(of.length, "");
    case type_kind::decimal:
      return fixed(decimal_length(of.precision), R"(,"logicalType":"decimal","precision":)" +
                                                     std::to_string(of.precision) + R"(,"scale":)" +
                                                     std::to_string(of.scale));
    default:
      return '"' + type_name(of) + '"';
  }
}

/// Avro's names have only ASCII letters, digits and underscores. Readers go by the field id.
std::string avro_name(const field& of) {
  std::string out;
  for (const char one : of.name) {
    const auto byte = static_cast<unsigned char>(one);
    if (out.empty() && std::isdigit(byte) != 0) out = "_";
    if (byte < 0x80 && (std::isalnum(byte) != 0 || one == '_')) {
      out += one;
    } else {
      out += {'_', 'x', "0123456789ABCDEF"[byte >> 4U], "0123456789ABCDEF"[byte & 15U]};
    }
  }
  return out;
}

std::string entry_schema(const partition_spec& spec) {
  const std::string int_type = R"("int")";
  const std::string long_type = R"("long")";
  const std::string bytes_type = R"("bytes")";
  std::vector<std::string> partition;
  for (const partition_field& one : spec.fields) {
    partition.push_back(optional_field(avro_name(one.output), one.output.id, partition_type(one.output)));
  }
  const std::string file = record_type(
      "r2",
      {required_field("content", 134, int_type), required_field("file_path", 100, R"("string")"),
       required_field("file_format", 101, R"("string")"),
       required_field("partition", 102, record_type("r102", partition)), required_field("record_count", 103, long_type),
       required_field("file_size_in_bytes", 104, long_type), metric_field("column_sizes", 108, 117, long_type),
       metric_field("value_counts", 109, 119, long_type), metric_field("null_value_counts", 110, 121, long_type),
       metric_field("nan_value_counts", 137, 138, long_type), metric_field("lower_bounds", 125, 126, bytes_type),
       metric_field("upper_bounds", 128, 129, bytes_type), optional_field("key_metadata", 131, bytes_type),
       optional_field("split_offsets", 132, array_type(133, long_type)),
       optional_field("equality_ids", 135, array_type(136, int_type)), optional_field("sort_order_id", 140, int_type)});
  return record_type("manifest_entry",
                     {required_field("status", 0, int_type), optional_field("snapshot_id", 1, long_type),
                      optional_field("sequence_number", 3, long_type),
                      optional_field("file_sequence_number", 4, long_type), required_field("data_file", 2, file)});
}

/// Writes the branch of a union with null, and returns its argument.
bool append_presence(std::string& to, bool is_present) {
  append_avro_long(to, is_present ? 1 : 0);
  return is_present;
}

void append_optional_bytes(std::string& to, const std::optional<std::string>& bytes) {
  append_presence(to, bytes.has_value());
  if (bytes) append_avro_bytes(to, *bytes);
}

void append_partition_value(std::string& to, const field& type, const scalar& one) {
  if (type.kind == type_kind::boolean || type.is_floating()) {
    append_scalar(to, type.kind, one);
  } else if (type.kind == type_kind::decimal) {
    to += big_endian(one.integer, decimal_length(type.precision));
  } else if (type.length > 0) {
    to += one.bytes;
  } else if (has_bytes(type.kind)) {
    append_avro_bytes(to, one.bytes);
  } else {
    append_avro_long(to, static_cast<std::int64_t>(one.integer));
  }
}

/// `get` returns a column's optional number or bytes.
void append_metric(std::string& to, const data_file& file, const auto& get) {
  std::string items;
  std::int64_t count = 0;
  for (const column_metrics& column : file.metrics) {
    const auto one = get(column);
    if (!one) continue;
    ++count;
    append_avro_long(items, column.field_id);
    if constexpr (requires { one->size(); }) {
      append_avro_bytes(items, *one);
    } else {
      append_avro_long(items, *one);
    }
  }
  if (!append_presence(to, count > 0)) return;
  append_avro_long(to, count);
  to.append(items).push_back('\0');
}

/// The fields that follow the partition.
void append_file_details(std::string& to, const data_file& file, std::span<const std::int32_t> equality_ids) {
  append_avro_long(to, file.record_count);
  append_avro_long(to, file.size_bytes);
  append_presence(to, false);
  append_metric(to, file, [&](const column_metrics&) { return std::optional(file.record_count); });
  append_metric(to, file, [](const column_metrics& one) { return std::optional(one.null_count); });
  append_metric(to, file, [](const column_metrics& one) { return one.nan_count; });
  append_metric(to, file, [](const column_metrics& one) { return one.lower_bound; });
  append_metric(to, file, [](const column_metrics& one) { return one.upper_bound; });
  append_presence(to, false);
  append_presence(to, false);
  if (append_presence(to, !equality_ids.empty())) {
    append_avro_long(to, std::ssize(equality_ids));
    for (const std::int32_t id : equality_ids) append_avro_long(to, id);
    append_avro_long(to, 0);
  }
  append_presence(to, false);
}

struct list_number {
  const char* name;
  std::int32_t id;
  const char* type;
  std::int64_t manifest_file::* member;
  /// Lists from before an upgrade to version 2 lack it.
  bool is_new = false;
};
constexpr list_number list_numbers[] = {
    {"manifest_length", 501, R"("long")", &manifest_file::size_bytes},
    {"partition_spec_id", 502, R"("int")", &manifest_file::spec_id},
    {"content", 517, R"("int")", &manifest_file::content, true},
    {"sequence_number", 515, R"("long")", &manifest_file::sequence_number, true},
    {"min_sequence_number", 516, R"("long")", &manifest_file::min_sequence_number, true},
    {"added_snapshot_id", 503, R"("long")", &manifest_file::added_snapshot_id},
    {"added_files_count", 504, R"("int")", &manifest_file::added_files},
    {"existing_files_count", 505, R"("int")", &manifest_file::existing_files},
    {"deleted_files_count", 506, R"("int")", &manifest_file::deleted_files},
    {"added_rows_count", 512, R"("long")", &manifest_file::added_rows},
    {"existing_rows_count", 513, R"("long")", &manifest_file::existing_rows},
    {"deleted_rows_count", 514, R"("long")", &manifest_file::deleted_rows}};
constexpr std::int32_t manifest_path_id = 500;
constexpr std::int32_t partitions_id = 507;
constexpr std::int32_t key_metadata_id = 519;

std::string list_schema() {
  const std::string summary = record_type(
      "r508",
      {required_field("contains_null", 509, R"("boolean")"), optional_field("contains_nan", 518, R"("boolean")"),
       optional_field("lower_bound", 510, R"("bytes")"), optional_field("upper_bound", 511, R"("bytes")")});
  std::vector<std::string> fields = {required_field("manifest_path", manifest_path_id, R"("string")")};
  for (const list_number& one : list_numbers) fields.push_back(required_field(one.name, one.id, one.type));
  fields.push_back(optional_field("partitions", partitions_id, array_type(508, summary)));
  fields.push_back(optional_field("key_metadata", key_metadata_id, R"("bytes")"));
  return record_type("manifest_file", fields);
}

void append_summaries(std::string& to, const std::vector<partition_summary>& summaries) {
  if (!summaries.empty()) append_avro_long(to, std::ssize(summaries));
  for (const partition_summary& one : summaries) {
    to.push_back(static_cast<char>(one.contains_null));
    if (append_presence(to, one.contains_nan.has_value())) to.push_back(static_cast<char>(one.contains_nan == true));
    append_optional_bytes(to, one.lower_bound);
    append_optional_bytes(to, one.upper_bound);
  }
  append_avro_long(to, 0);
}

std::optional<std::string> optional_bytes(const value& one) {
  return one.is_null() ? std::nullopt : std::optional(std::string(as_text(one.bytes())));
}

std::vector<partition_summary> decode_summaries(const value& list) {
  std::vector<partition_summary> out;
  for (const value& one : list.items()) {
    const value& nan = one["contains_nan"];
    out.push_back({one["contains_null"].boolean(), nan.is_null() ? std::nullopt : std::optional(nan.boolean()),
                   optional_bytes(one["lower_bound"]), optional_bytes(one["upper_bound"])});
  }
  return out;
}

}  // namespace

result<encoded_manifest> encode_manifest(const table_schema& columns, const partition_spec& spec,
                                         std::int64_t snapshot_id, std::span<const data_file> files,
                                         std::span<const std::int32_t> equality_ids) {
  const bool has_deletes = !equality_ids.empty();
  manifest_file out{.spec_id = spec.id,
                    .content = has_deletes ? 1 : 0,
                    .added_snapshot_id = snapshot_id,
                    .added_files = std::ssize(files)};
  std::vector<partition_summary> summaries(spec.fields.size());
  std::vector<value_range> ranges;
  for (const partition_field& one : spec.fields) ranges.emplace_back(one.output.kind);
  std::string body;
  for (const data_file& file : files) {
    out.added_rows += file.record_count;
    // Both sequence numbers are null.
    for (const std::int64_t number : std::initializer_list<std::int64_t>{status_added, 1, snapshot_id, 0, 0}) {
      append_avro_long(body, number);
    }
    append_avro_long(body, has_deletes ? content_equality_deletes : 0);
    append_avro_bytes(body, file.location);
    append_avro_bytes(body, "PARQUET");
    const char* from = file.partition.data();
    for (std::size_t i = 0; i < spec.fields.size(); ++i) {
      if (!append_presence(body, *from++ != '\0')) {
        summaries[i].contains_null = true;
        continue;
      }
      const scalar one = take_scalar(from, spec.fields[i].output.kind);
      append_partition_value(body, spec.fields[i].output, one);
      ranges[i].add(one);
    }
    append_file_details(body, file, equality_ids);
  }
  for (std::size_t i = 0; i < ranges.size(); ++i) {
    summaries[i] = {summaries[i].contains_null, ranges[i].nan_count() > 0, ranges[i].lower_bound(SIZE_MAX),
                    ranges[i].upper_bound(SIZE_MAX)};
  }
  // UUIDs have no bounds, and in a summary that would mean that all values are null.
  const auto is_uuid = [](const partition_field& one) { return one.output.kind == type_kind::uuid; };
  if (std::ranges::none_of(spec.fields, is_uuid)) out.partitions = std::move(summaries);
  connect::properties metadata = {{"avro.schema", entry_schema(spec)},
                                  {"schema-id", std::to_string(columns.id)},
                                  {"partition-spec-id", std::to_string(spec.id)},
                                  {"format-version", "2"},
                                  {"content", has_deletes ? "deletes" : "data"}};
  MOLDAU_TRY_ASSIGN(metadata["schema"], json_text(schema_json(columns)));
  MOLDAU_TRY_ASSIGN(metadata["partition-spec"], json_text(spec_json(spec)["fields"]));
  MOLDAU_TRY_ASSIGN(std::string bytes, write_avro_file(std::move(metadata), std::ssize(files), body));
  out.size_bytes = std::ssize(bytes);
  return encoded_manifest{std::move(bytes), std::move(out)};
}

result<std::string> encode_manifest_list(std::span<const manifest_file> manifests, connect::properties metadata) {
  std::string body;
  for (const manifest_file& one : manifests) {
    append_avro_bytes(body, one.location);
    for (const list_number& number : list_numbers) append_avro_long(body, one.*number.member);
    append_presence(body, one.partitions.has_value());
    if (one.partitions) append_summaries(body, *one.partitions);
    append_optional_bytes(body, one.key_metadata);
  }
  metadata["avro.schema"] = list_schema();
  metadata["format-version"] = "2";
  return write_avro_file(std::move(metadata), std::ssize(manifests), body);
}

result<std::vector<manifest_file>> decode_manifest_list(std::string_view bytes) {
  MOLDAU_TRY_ASSIGN(std::vector<avro_record> records, read_avro_file(bytes));
  std::vector<manifest_file> out;
  for (avro_record& record : records) {
    manifest_file& one = out.emplace_back();
    one.location = record[manifest_path_id].text();
    if (one.location.empty()) return fatal("an entry has no manifest_path");
    for (const list_number& number : list_numbers) {
      if (record[number.id].is_null() && !number.is_new) return fatal(std::string("an entry has no ") + number.name);
      one.*number.member = record[number.id].integer();
    }
    if (!record[partitions_id].is_null()) one.partitions = decode_summaries(record[partitions_id]);
    one.key_metadata = optional_bytes(record[key_metadata_id]);
  }
  return out;
}

}  // namespace moldau::connectors::iceberg
