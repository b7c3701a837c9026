#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "moldau/connect/transform.hpp"

namespace moldau::sql {

/// A field of a structure or an entry of a map. It points into them.
struct field_view {
  std::string_view name;
  const connect::schema& schema;
  const connect::value& value;
};

/// A null with a structure's schema has that schema's fields, which are null.
[[nodiscard]] std::size_t count_fields(const field_view& parent);
[[nodiscard]] field_view field_at(const field_view& parent, std::size_t index);
/// As in SQL, the case of a name doesn't matter, unless it tells two fields apart.
[[nodiscard]] std::optional<field_view> find_field(const field_view& parent, std::string_view name);

/// A missing field counts as null, so a misspelt name would silently match nothing. This class notices such names.
class field_checker {
 public:
  /// With `refuses_missing`, a field that a record's schema lacks is an error.
  explicit field_checker(bool refuses_missing) : refuses_missing_(refuses_missing) {}

  /// `shown_name` must keep its address as long as the checker lives. Errors: `invalid_record`.
  [[nodiscard]] result<std::optional<field_view>> find(const field_view& parent, std::string_view name,
                                                       const std::string& shown_name);
  /// Warns once of each field that was looked for and never found.
  [[nodiscard]] std::vector<std::string> take_warnings();

 private:
  bool refuses_missing_;
  std::map<const std::string*, bool> is_found_or_reported_;
};

}  // namespace moldau::sql
