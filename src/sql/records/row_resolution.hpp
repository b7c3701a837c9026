#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "sql/records/field_matching.hpp"

namespace moldau::records {

using other_versions = in_other_versions<std::shared_ptr<const schema::type_description>>;

/// Turns the values of one of a writer's types into those that the other versions expect.
struct value_conversion {
  enum class step : std::uint8_t { keep, rename_symbol, convert_items, make_list, convert_fields, make_union };

  struct target {
    /// The writer's field, and its position if that is a oneof.
    std::optional<std::size_t> index = {};
    std::optional<std::size_t> member = {};
    const value_conversion* conversion = nullptr;
    /// Protobuf doesn't write a zero value, so it is no member of a oneof and no item of a list.
    connect::value unwritten = {};
    /// Replaces a missing field, and a null.
    connect::value fallback = {};
    /// Only for a oneof.
    std::vector<target> members = {};
  };

  step kind = step::convert_fields;
  connect::schema shape = {};
  std::map<std::string, std::string, std::less<>> symbols = {};
  const value_conversion* items = nullptr;
  /// One for each field of `shape`.
  std::vector<target> fields = {};

  [[nodiscard]] connect::value apply(const connect::value& from) const;
};

/// Reads one writer's records by the rules of Avro or Protobuf for other versions of their schema:
/// - A renamed field has its value under each of its names.
/// - A field that the writer lacks has its default or zero value. It may be left out if that is null.
/// - No value is dropped or rounded, so the writer's types stay, and so do its removed fields.
///
/// Captured rows stay as they are, because a column's default doesn't say what the table's older rows hold.
class row_resolution {
 public:
  /// Errors: `invalid_record` if the versions are too complex.
  [[nodiscard]] static result<std::unique_ptr<const row_resolution>> make(const schema::type_description& writer,
                                                                          const other_versions& others);

  [[nodiscard]] const value_conversion& root() const { return *root_; }

 private:
  std::deque<value_conversion> conversions_;
  const value_conversion* root_ = nullptr;
};

/// The types in the other versions that are the same as the writer's record, also under other names.
[[nodiscard]] in_other_versions<const schema::described_type*> find_root_types(const schema::type_description& writer,
                                                                               const other_versions& others);

/// Whether it is the shape of a change event, or of a row that a transform has taken out of one.
[[nodiscard]] bool is_captured_shape(const connect::schema& shape);

}  // namespace moldau::records
