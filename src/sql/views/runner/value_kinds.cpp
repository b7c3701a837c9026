#include "sql/views/runner/value_kinds.hpp"

#include <algorithm>

#include "core/values/change_event.hpp"

namespace moldau::views {
namespace {

bool is_wrong_kind(const sql::column& type, const connect::value& one) {
  using enum sql::type_kind;
  const bool had_only_nulls = type.kind == text && type.content == sql::text_content::unknown;
  if (one.is_null() || type.kind == json || had_only_nulls) return false;
  switch (one.kind()) {
    case connect::value_kind::boolean:
      return type.kind != boolean;
    case connect::value_kind::string:
      return type.kind != text && type.kind != bytes;
    case connect::value_kind::array:
      return type.kind != list || std::ranges::any_of(one.items(), [&](const connect::value& item) {
               return is_wrong_kind(type.children.front(), item);
             });
    case connect::value_kind::map:
      return type.kind != structure || std::ranges::any_of(type.children, [&](const sql::column& child) {
               return is_wrong_kind(child, one[child.field]);
             });
    default:
      return type.kind != integer && type.kind != decimal && type.kind != float32 && type.kind != float64;
  }
}

}  // namespace

bool has_wrong_kind(const definition& of, std::string_view topic, const connect::typed_value& value) {
  if (value.schema || value.value.kind() != connect::value_kind::map || values::is_change_event(value.value))
    return false;
  for (std::size_t i = 0; i < of.inputs.size(); ++i) {
    if (of.inputs[i].name != topic) continue;
    const sql::topic_layout& layout = *of.inputs[i].layout;
    for (const std::size_t index : of.plan.inputs[i].columns) {
      const sql::column& type = layout.columns[index];
      if (layout.sources[index] == sql::column_source::field && is_wrong_kind(type, value.value[type.field]))
        return true;
    }
  }
  return false;
}

}  // namespace moldau::views
