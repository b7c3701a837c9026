#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "sql/sink/sink_config.hpp"

namespace moldau::connectors::sql {

/// A column that a record has something for.
struct layout_field {
  enum class origin : std::uint8_t { topic, partition, offset, key, key_field, value, value_field, map_entry };

  std::string name;
  /// None: a null in a map, which has no type.
  connect::schema type = {};
  bool is_key = false;
  origin from = origin::value_field;
  std::size_t index = 0;
  /// `timestamp.fields.list` names it.
  bool is_timestamp = false;
  /// The record holds `unavailable.value.placeholder` here, so the column keeps its value.
  bool is_unavailable = false;
  /// The type is that of one value without a schema.
  bool is_inferred = false;
  /// The next record's decimal may have another scale.
  bool has_inferred_scale = false;
  /// A materialized view's column outside its key. The view may add such columns, or give them fractions.
  bool is_view_column = false;
  /// A part of a materialized view's key, which may be null as any group may.
  bool is_nullable_key = false;
  bool is_null_key = false;
  /// A member of JSON without a schema, whose text may be bytes in base64.
  bool is_json_member = false;
  /// The value of such a member outside the key.
  connect::value json = {};
  /// That value may be a date or a timestamp that JSON could write only as text.
  bool may_be_time = false;
  /// The record holds a time outside the day here, as MySQL's TIME may.
  bool is_long_time = false;
};

/// Whether the record upserts a view's row whose key has a null. No index finds that row, so it must be deleted first.
[[nodiscard]] bool upserts_null_key(const connect::record& one, const sink_options& options);

/// Which columns the records of a topic have, worked out once for a schema.
class record_layout {
 public:
  /// Errors: `bad_data`, when this record can't be a row.
  [[nodiscard]] static result<record_layout> of(const connect::record& one, const sink_options& options);

  /// Whether another record has the same columns.
  [[nodiscard]] bool fits(const connect::record& one, const sink_options& options) const;
  [[nodiscard]] const std::vector<layout_field>& fields() const { return fields_; }
  [[nodiscard]] bool is_delete() const { return is_delete_; }
  /// It deletes all rows, and has no fields.
  [[nodiscard]] bool is_truncation() const { return is_truncation_; }
  /// The sink would add the row, although its source has sent it before.
  [[nodiscard]] bool is_resent() const { return is_resent_; }
  /// The SQL source has read the row.
  [[nodiscard]] bool is_polled() const { return is_polled_; }
  /// Whether a field is unavailable.
  [[nodiscard]] bool is_partial() const { return is_partial_; }
  /// The record's value for the field with that index.
  [[nodiscard]] connect::value value_of(const connect::record& one, const sink_options& options,
                                        std::size_t index) const;

 private:
  result<void> add_keys(const connect::record& one, const sink_options& options);
  result<void> add_values(const connect::record& one, const sink_options& options);
  /// Notes the values on which a column's type depends.
  void note_values(const connect::record& one);

  connect::schema key_type_;
  connect::schema value_type_;
  bool is_delete_ = false;
  bool is_truncation_ = false;
  bool is_resent_ = false;
  bool is_polled_ = false;
  bool is_partial_ = false;
  /// The key and the value may lack a schema, or differ from it. The fields' indexes depend on these.
  connect::value_kind key_kind_ = connect::value_kind::null;
  connect::value_kind value_kind_ = connect::value_kind::null;
  connect::schema key_structure_;
  connect::schema value_structure_;
  std::vector<layout_field> fields_;
  /// The indexes of the fields for which a later record may hold such a time.
  std::vector<std::size_t> time_fields_;
};

}  // namespace moldau::connectors::sql
