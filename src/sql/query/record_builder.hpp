#pragma once

#include <deque>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "moldau/connect/record.hpp"
#include "sql/query/record_query.hpp"

namespace moldau::sql {

/// Gives a record the key, value, topic and timestamp that a query selects. The first two have schemas if the record's
/// value had one.
class record_builder {
 public:
  /// `query` must outlive the builder. With `marks_times`, computed times keep their types in a record without a
  /// schema.
  explicit record_builder(record_query& query, bool marks_times = false) : query_(query), marks_times_(marks_times) {}

  /// Errors: `invalid_record`; the record is then unchanged.
  [[nodiscard]] result<void> reshape(connect::record& one, const computed_row& row);

 private:
  struct output {
    std::string_view name;
    connect::typed_value content;
    /// A nested field is also null if its parent is.
    bool is_nested = false;
  };
  /// Converters cache their work by a schema's identity.
  struct cached_schema {
    connect::schema input;
    std::vector<connect::schema> fields;
    connect::schema made;
  };

  [[nodiscard]] result<output> select_field(const field_view& parent, std::span<const std::string> path);
  [[nodiscard]] result<void> add_star(const selected_item& star, const field_view& root, std::span<const output> cells);
  [[nodiscard]] result<connect::typed_value> make_value(const connect::schema& input);
  [[nodiscard]] connect::schema find_schema(const connect::schema& input);

  record_query& query_;
  bool marks_times_;
  std::vector<output> fields_;
  std::deque<cached_schema> schemas_;
};

}  // namespace moldau::sql
