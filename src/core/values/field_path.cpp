#include "core/values/field_path.hpp"

#include <algorithm>
#include <optional>

#include "moldau/connect/config.hpp"

namespace moldau::values {

using connect::value;

namespace {

/// Takes a name that begins with a backtick, without the dot after it. A backtick ends the name only before a dot or
/// the end, and a backslash before such a backtick makes it part of the name.
std::optional<std::string> take_quoted_name(std::string_view& path) {
  std::string name;
  for (std::size_t i = 1; i < path.size(); ++i) {
    if (path[i] != '`' || (i + 1 < path.size() && path[i + 1] != '.')) {
      name.push_back(path[i]);
    } else if (name.ends_with('\\')) {
      name.back() = '`';
    } else {
      path.remove_prefix(i + 1);
      return name;
    }
  }
  return std::nullopt;
}

std::string take_bare_name(std::string_view& path) {
  std::string name(path.substr(0, path.find('.')));
  path.remove_prefix(name.size());
  return name;
}

std::string unescaped_pointer_step(std::string_view step) {
  std::string out;
  while (!step.empty()) {
    const bool is_slash = step.starts_with("~1");
    out.push_back(is_slash ? '/' : step.front());
    step.remove_prefix(is_slash || step.starts_with("~0") ? 2 : 1);
  }
  return out;
}

}  // namespace

std::string take_field_name(std::string_view& path) {
  auto name = path.starts_with('`') ? take_quoted_name(path) : std::nullopt;
  if (!name) name = take_bare_name(path);
  if (!path.empty()) path.remove_prefix(1);
  return *std::move(name);
}

result<std::vector<std::string>> split_field_path(std::string_view path) {
  std::vector<std::string> names;
  for (std::string_view rest = path;; rest.remove_prefix(1)) {
    auto name = rest.starts_with('`') ? take_quoted_name(rest) : take_bare_name(rest);
    if (!name) return fail(errc::invalid_argument, "Incomplete backtick pair in path: [" + std::string(path) + "]");
    names.push_back(*std::move(name));
    if (rest.empty()) return names;
  }
}

const value* find_field(const value& in, std::string_view path) {
  if (in.is_null()) return nullptr;
  return follow_field_path(&in, path,
                           [](const value* at, std::string_view name) { return at->is_null() ? at : at->find(name); });
}

const value* find_by_pointer(const value& in, std::string_view pointer) {
  const value* at = &in;
  while (at != nullptr && !pointer.empty()) {
    const std::string_view step = pointer.substr(1, pointer.find('/', 1) - 1);
    pointer.remove_prefix(step.size() + 1);
    if (at->kind() == connect::value_kind::array) {
      const std::size_t index = connect::detail::parse<std::size_t>(step).value_or(at->items().size());
      at = index < at->items().size() ? &at->items()[index] : nullptr;
    } else {
      at = at->find(unescaped_pointer_step(step));
    }
  }
  return at;
}

connect::schema find_field_type(const connect::schema& in, std::string_view path) {
  if (!in) return {};
  if (const auto whole = in.index_of(path)) return in.field_type(*whole);
  const auto index = in.index_of(take_field_name(path));
  if (!index && in.type() != connect::schema_type::map) return {};
  const connect::schema& child = index ? in.field_type(*index) : in.items();
  if (path.empty()) return child;
  // A map's key may be the whole path.
  const connect::schema inner = find_field_type(child, path);
  return inner || index ? inner : child;
}

}  // namespace moldau::values
