#pragma once

#include "core/values/java_pattern.hpp"
#include "mongodb/client/setting_table.hpp"

namespace moldau::connectors::mongodb {

/// An entry of `field.exclude.list` or `field.renames`.
struct field_rule {
  values::java_pattern collections;
  /// Such as "address.street". Arrays on the way are entered.
  std::string path;
  /// Of the path's last field. Empty: the field is removed.
  std::string new_name;
  /// As the user has written it.
  std::string entry = {};

  /// Errors: `bad_data` if the new name is taken. `has_dotted_names` is for an update's fields, such as
  /// "items.0.price".
  [[nodiscard]] result<std::string> apply(const bson_view& document, bool has_dotted_names) const;
  /// The same for one such name; empty if the field is removed.
  [[nodiscard]] std::string apply_to_name(std::string_view dotted) const;
};

[[nodiscard]] result<std::vector<field_rule>> read_field_rules(const settings& with);

}  // namespace moldau::connectors::mongodb
