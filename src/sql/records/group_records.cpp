#include "sql/records/group_records.hpp"

#include <string>
#include <vector>

#include "core/values/json.hpp"
#include "moldau/connect/connector.hpp"
#include "server/offline/describe.hpp"

namespace moldau::records {
namespace {

class group_row {
 public:
  result<void> add(const result<offline::described>& part) {
    if (!part) return connect::bad_data("the data is no record of a group: " + part.error().message);
    if (values_.empty()) add_field("type", kind_of(part->type));
    MOLDAU_TRY_ASSIGN(const connect::value fields, values::parse_json(part->fields.empty() ? "{}" : part->fields));
    for (std::size_t i = 0; i < fields.map_size(); ++i) add_field(fields.map_key(i).text(), fields.map_value(i));
    return {};
  }

  [[nodiscard]] connect::typed_value finish() const {
    const connect::schema shape(parts_);
    return {shape, connect::value::structure(shape, values_)};
  }

 private:
  /// Both layouts of an offset's key name the same offset.
  static std::string_view kind_of(std::string_view key_type) {
    if (key_type.starts_with("legacy_")) key_type.remove_prefix(std::string_view("legacy_").size());
    return key_type.substr(0, key_type.rfind("_key"));
  }

  void add_field(std::string_view name, const connect::value& content) {
    static const auto instant = connect::schema::timestamp().optional();
    const bool is_time = name.ends_with("_timestamp");
    // SQL reserves these two words, and the newer kinds of records say `group_id`.
    parts_.fields.emplace_back(name == "group"    ? "group_id"
                               : name == "offset" ? "committed_offset"
                                                  : name,
                               is_time ? instant : connect::schema());
    values_.push_back(!is_time                ? content
                      : content.integer() < 0 ? connect::value()
                                              : connect::value::timestamp(content.integer()));
  }

  connect::schema_parts parts_{.type = connect::schema_type::structure};
  std::vector<connect::value> values_;
};

}  // namespace

result<connect::typed_value> read_group_record(const record_view& record, bool is_key) {
  constexpr auto topic = offline::coordinator_topic::groups;
  wire::reader key(record.key.value_or(bytes_view()));
  const std::int16_t type = key.i16();
  if (!key.ok() || type < 0) return connect::bad_data("the data is no record of a group: its key has no type");
  group_row row;
  MOLDAU_TRY(row.add(offline::describe_coordinator_key(topic, static_cast<std::uint32_t>(type), 0, key)));
  if (is_key) return row.finish();
  wire::reader content(record.value.value_or(bytes_view()));
  const std::int16_t version = content.i16();
  MOLDAU_TRY(row.add(offline::describe_coordinator_value(topic, static_cast<std::uint32_t>(type), version, content)));
  return row.finish();
}

}  // namespace moldau::records
