#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "moldau/connect/value.hpp"
#include "moldau/core/result.hpp"

/// Paths to nested fields, such as `customer.address.city`. Backticks enclose a name with dots (KIP-821).
namespace moldau::values {

/// Removes the first name and its dot from `path`, and returns the name. An unpaired backtick is part of the name.
[[nodiscard]] std::string take_field_name(std::string_view& path);

/// All names of a path. Errors: `invalid_argument` for an unpaired backtick.
[[nodiscard]] result<std::vector<std::string>> split_field_path(std::string_view path);

/// Follows a path through any kind of tree. `child(node, name)` returns a node that is false if there is no such child.
/// At each level, a child whose name is the whole rest of the path comes first.
template <typename Node, typename Child>
[[nodiscard]] Node follow_field_path(Node node, std::string_view path, const Child& child) {
  do {
    if (Node whole = child(node, path)) return whole;
    const bool ends_with_dot = path.ends_with('.');
    node = child(node, take_field_name(path));
    if (node && path.empty() && ends_with_dot) return child(node, path);
  } while (node && !path.empty());
  return node;
}

/// Follows a path through structures and maps. Returns no pointer if a field is missing, and a null value if a field on
/// the way is null.
[[nodiscard]] const connect::value* find_field(const connect::value& in, std::string_view path);

/// Follows a JSON pointer (RFC 6901), such as `/items/0/id`. Returns no pointer if there is nothing.
[[nodiscard]] const connect::value* find_by_pointer(const connect::value& in, std::string_view pointer);

/// The schema of the field at a path; none if the field is missing or `in` is none.
[[nodiscard]] connect::schema find_field_type(const connect::schema& in, std::string_view path);

}  // namespace moldau::values
