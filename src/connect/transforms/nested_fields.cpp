#include "connect/transforms/nested_fields.hpp"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "connect/transforms/part.hpp"

namespace moldau::connect {
namespace {

/// The rest of a path that begins with this field; empty if it ends there. A field's own name may have dots.
std::optional<std::string_view> path_below(std::string_view name, std::string_view path) {
  if (path == name) return std::string_view();
  if (path.size() <= name.size() + 1 || !path.starts_with(name) || path[name.size()] != '.') return std::nullopt;
  return path.substr(name.size() + 1);
}

path_match match_member(std::string_view name, const schema& type, const value& one, std::string_view path) {
  const std::string_view start = path.substr(0, name.size());
  const auto rest = path_below(start, path);
  if (!rest || !detail::equals_without_case(name, start)) return path_match::none;
  const path_match best = name == start ? path_match::exact : path_match::other_case;
  return rest->empty() ? best : std::min(best, match_path(type, one, *rest));
}

}  // namespace

path_match match_path(const schema& type, const value& one, std::string_view path) {
  if (type ? type.type() == schema_type::string : one.text().starts_with('{')) return path_match::inside_text;
  if (type && type.type() == schema_type::array) return match_path(type.items(), {}, path);
  // Any record may have that key.
  if (type && type.type() == schema_type::map) return path_match::exact;
  path_match out = path_match::none;
  for (std::size_t i = 0; type && i < type.field_count(); ++i) {
    out = std::max(out, match_member(type.field_name(i), type.field_type(i), {}, path));
  }
  if (type) return out;
  for (const value& item : one.items()) out = std::max(out, match_path(item.type(), item, path));
  for (std::size_t i = 0; i < one.map_size(); ++i) {
    out = std::max(out, match_member(one.map_key(i).text(), one.map_value(i).type(), one.map_value(i), path));
  }
  return out;
}

result<value> replace_at_path(const value& one, std::string_view path,
                              const std::function<result<value>(const value&)>& replace) {
  if (one.is_null()) return one;
  if (path.empty()) return replace(one);
  if (one.kind() == value_kind::map) {
    std::vector<value::entry> entries = entries_of(one);
    for (auto& [name, member] : entries) {
      const auto rest = path_below(name.text(), path);
      if (!rest) continue;
      MOLDAU_TRY_ASSIGN(member, replace_at_path(member, *rest, replace));
    }
    return value::map(entries);
  }
  const bool is_list = one.kind() == value_kind::array;
  if (!is_list && one.kind() != value_kind::structure) return one;
  std::vector<value> items(one.items().begin(), one.items().end());
  for (std::size_t i = 0; i < items.size(); ++i) {
    const auto rest = is_list ? path : path_below(one.type().field_name(i), path);
    if (!rest) continue;
    MOLDAU_TRY_ASSIGN(items[i], replace_at_path(items[i], *rest, replace));
  }
  return is_list ? value::array(items) : value::structure(one.type(), items);
}

schema remove_at_path(const schema& type, std::string_view path) {
  if (type.type() < schema_type::array) return type;
  schema_parts parts = type.parts();
  parts.default_value.reset();
  if (type.type() == schema_type::array) parts.items = remove_at_path(parts.items, path);
  std::erase_if(parts.fields, [&](const auto& field) { return field.first == path; });
  for (auto& [name, field] : parts.fields) {
    if (const auto rest = path_below(name, path)) field = remove_at_path(field, *rest);
  }
  return schema(parts);
}

value remove_at_path(const schema& remaining, const value& one, std::string_view path) {
  if (one.kind() == value_kind::map) {
    std::vector<value::entry> entries = entries_of(one);
    std::erase_if(entries, [&](const value::entry& entry) { return entry.first.text() == path; });
    for (auto& [name, member] : entries) {
      if (const auto rest = path_below(name.text(), path)) member = remove_at_path({}, member, *rest);
    }
    return value::map(entries);
  }
  std::vector<value> items;
  if (one.kind() == value_kind::array) {
    const schema item_type = remaining ? remaining.items() : schema();
    for (const value& item : one.items()) items.push_back(remove_at_path(item_type, item, path));
    return value::array(items);
  }
  if (one.kind() != value_kind::structure) return one;
  const schema type = remaining ? remaining : remove_at_path(one.type(), path);
  for (std::size_t i = 0; i < type.field_count(); ++i) {
    const value& member = one[type.field_name(i)];
    const auto rest = path_below(type.field_name(i), path);
    items.push_back(rest ? remove_at_path(type.field_type(i), member, *rest) : member);
  }
  return value::structure(type, items);
}

}  // namespace moldau::connect
