#pragma once

#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>

#include "sql/query/column.hpp"
#include "sql/records/reader.hpp"

namespace moldau::sql {

/// The enums among the fields of the sampled rows, and among the items of their arrays.
class enum_census {
 public:
  /// Call it for each record before `add`.
  void note_headers(std::span<const header_view> headers);
  /// MySQL compares its enums as text, so only PostgreSQL's count, and those that a view passes on.
  void add(const connect::value& row, bool is_from_postgres);
  void describe(column& field) const;

 private:
  struct seen_enum {
    std::string type;
    std::string last_described;
    bool is_complete = true;
  };

  /// `described` is a captured enum's list of labels, or else an enum's type.
  void add_field(std::string_view name, const connect::value& content, std::string_view described, bool is_captured);

  std::map<std::string, seen_enum, std::less<>> enums_;
  /// An event that a transform has flattened names its database only in a header.
  bool has_postgres_header_ = false;
  /// Plain JSON has its labels in the header that names its types.
  std::string type_header_;
  connect::value header_enums_;
};

}  // namespace moldau::sql
