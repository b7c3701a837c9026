#include "evolution.hpp"

#include <algorithm>
#include <set>
#include <span>
#include <utility>

#include "conversion.hpp"
#include "core/values/copy_marks.hpp"
#include "core/values/inferred_types.hpp"
#include "core/values/marked_times.hpp"
#include "core/values/padded_decimals.hpp"
#include "core/values/wrapped_rows.hpp"
#include "members.hpp"
#include "moldau/connect/utf8.hpp"

namespace moldau::connectors::iceberg {
namespace {

using connect::schema_type;
using maybe_field = std::optional<field>;

constexpr int column_depth_max = 50;

result<field> primitive_column(value_kind kind, std::int32_t scale) {
  switch (kind) {
    case value_kind::boolean:
      return field{.kind = type_kind::boolean};
    case value_kind::int64:
      return field{.kind = type_kind::int64};
    case value_kind::float32:
      return field{.kind = type_kind::float32};
    case value_kind::float64:
      return field{.kind = type_kind::float64};
    case value_kind::string:
      return field{.kind = type_kind::string};
    case value_kind::bytes:
      return field{.kind = type_kind::binary};
    case value_kind::date:
      return field{.kind = type_kind::date};
    case value_kind::time:
      return field{.kind = type_kind::time};
    case value_kind::timestamp:
      return field{.kind = type_kind::timestamptz};
    case value_kind::decimal:
      if (scale == values::padded_decimal_scale) return field{.kind = type_kind::string};
      if (scale > decimal_precision_max) return bad_data("Iceberg has no decimal of scale " + std::to_string(scale));
      return field{.kind = type_kind::decimal, .precision = decimal_precision_max, .scale = std::max(scale, 0)};
    default:
      return field{.kind = type_kind::int32};
  }
}

value_kind kind_of_schema(const schema& type) {
  if (type.name() == connect::decimal_name) return value_kind::decimal;
  if (type.name() == connect::date_name) return value_kind::date;
  if (type.name() == connect::time_name) return value_kind::time;
  if (type.name() == connect::timestamp_name) return value_kind::timestamp;
  // Both enumerations have the same numbers.
  return static_cast<value_kind>(type.type());
}

class column_deriver {
 public:
  column_deriver(const schema_rules& rules, std::span<const std::int32_t> identifiers, const schema& row_type)
      : rules_(rules),
        identifiers_(identifiers),
        scale_min_(values::has_inferred_scales(row_type) ? values::inferred_decimal_scale : 0) {}

  result<maybe_field> infer(const schema& given, const value& one, int depth) {
    if (depth > column_depth_max) return bad_data("The record is nested too deeply for a table");
    const schema& type = given ? given : one.type();
    if (one.is_null() && (!type || rules_.defers_null_columns || type.parameter(values::unknown_type_parameter)))
      return std::nullopt;
    if (const auto named = logical_column_kind(type ? type : values::marked_time_type(one))) {
      return field{.kind = *named};
    }
    const value_kind kind = type ? kind_of_schema(type) : one.kind();
    if (!type && may_get_fractions(one)) return field{.kind = type_kind::float64};
    if (!type && kind == value_kind::decimal && values::is_declared_number(one)) {
      return primitive_column(kind, std::max(one.scale(), values::inferred_decimal_scale));
    }
    if (kind < value_kind::array || kind > value_kind::structure) {
      return primitive_column(kind, std::max(type ? type.scale() : one.scale(), scale_min_));
    }
    field out;
    if (kind == value_kind::array) {
      out.kind = type_kind::list;
      MOLDAU_TRY(add_part(out, "element", item_schema(type), one.items(), depth));
    } else if (kind == value_kind::map && (type || !members(type, one).is_valid())) {
      return infer_map(type, one, depth);
    } else if (type) {
      for (std::size_t i = 0; i < type.field_count(); ++i) {
        const value& member = one[type.field_name(i)];
        MOLDAU_TRY(add_part(out, type.field_name(i), type.field_type(i), {&member, 1}, depth));
      }
    } else {
      MOLDAU_TRY(merge_members(out, type, one, depth));
    }
    return out.children.empty() ? maybe_field() : out;
  }

  result<void> merge(field& column, const schema& type, const value& one, int depth) {
    if (one.is_null()) {
      make_optional(column);
    } else if (column.kind == type_kind::structure) {
      return merge_members(column, type, one, depth);
    } else if (column.kind == type_kind::list) {
      for (const value& item : one.items()) MOLDAU_TRY(merge(column.children[0], item_schema(type), item, depth + 1));
    } else if (column.kind == type_kind::map) {
      for (std::size_t i = 0; i < one.map_size(); ++i) {
        MOLDAU_TRY(merge(column.children[1], item_schema(type), one.map_value(i), depth + 1));
      }
    } else {
      widen(column, type, one);
    }
    return {};
  }

 private:
  /// A number beyond 32 bits is mostly an id or a time, and its successors may be too large for a double.
  [[nodiscard]] bool may_get_fractions(const value& one) const {
    if (one.kind() != value_kind::int64 || values::is_declared_number(one)) return false;
    const auto is_own = [&](const std::string& name) { return is_same_name(name, name_, rules_.ignores_case); };
    return std::in_range<std::int32_t>(one.integer()) && !values::is_id_name(name_) &&
           std::ranges::none_of(rules_.id_names, is_own);
  }

  result<maybe_field> infer_map(const schema& type, const value& one, int depth) {
    std::vector<value> keys;
    std::vector<value> values;
    for (std::size_t i = 0; i < one.map_size(); ++i) {
      keys.push_back(one.map_key(i));
      values.push_back(one.map_value(i));
    }
    field out{.kind = type_kind::map};
    MOLDAU_TRY(add_part(out, "key", key_schema(type), keys, depth));
    MOLDAU_TRY(add_part(out, "value", item_schema(type), values, depth));
    if (out.children.size() < 2) return std::nullopt;
    out.children[0].is_required = true;
    return out;
  }

  /// Adds a child that fits all `samples`, unless nothing shows its type.
  result<void> add_part(field& parent, std::string_view name, const schema& type, std::span<const value> samples,
                        int depth) {
    if (depth == 0 && rules_.has_deleted_marker && name == deleted_marker) return {};
    if (parent.kind != type_kind::list) name_ = name;
    maybe_field part;
    for (std::size_t i = 0; !part && i < std::max<std::size_t>(samples.size(), 1); ++i) {
      MOLDAU_TRY_ASSIGN(part, infer(type, i < samples.size() ? samples[i] : value(), depth + 1));
    }
    if (!part) return {};
    if (name.empty() || !connect::is_utf8(name)) return bad_data("A field's name is empty or isn't UTF-8");
    if (find_child(parent, name, rules_.ignores_case) != nullptr) {
      return bad_data("Two fields have the name " + std::string(name));
    }
    if (!type || rules_.defers_null_columns) {
      for (const value& one : samples) MOLDAU_TRY(merge(*part, type, one, depth + 1));
    }
    part->name = name;
    part->is_required = type && !type.is_optional() && !rules_.forces_optional;
    parent.children.push_back(*std::move(part));
    return {};
  }

  result<void> merge_members(field& column, const schema& type, const value& one, int depth) {
    const members given(type, one);
    if (!given.is_valid()) return {};
    // The next MongoDB document may have decimals of other scales.
    if (!type && one.kind() == value_kind::map && one.find("_id") != nullptr)
      scale_min_ = values::inferred_decimal_scale;
    std::set<std::size_t> seen;
    for (std::size_t i = 0; i < given.size(); ++i) {
      if (const field* const child = find_child(column, given.name(i), rules_.ignores_case)) {
        const auto index = static_cast<std::size_t>(child - column.children.data());
        seen.insert(index);
        MOLDAU_TRY(merge(column.children[index], given.type(i), given.at(i), depth + 1));
      } else {
        MOLDAU_TRY(add_part(column, given.name(i), given.type(i), {&given.at(i), 1}, depth));
      }
    }
    // This includes the new columns, which earlier rows lack.
    for (std::size_t i = 0; i < column.children.size(); ++i) {
      if (!seen.contains(i)) make_optional(column.children[i]);
    }
    return {};
  }

  void make_optional(field& column) const {
    const auto holds = [&](std::int32_t id) { return column.id == id || find_by_id(column, id) != nullptr; };
    if (std::ranges::none_of(identifiers_, holds)) column.is_required = false;
  }

  static void widen(field& column, const schema& type, const value& one) {
    std::string scratch;
    if (to_scalar(column, type, one, scratch)) return;
    field wider = column;
    if (column.kind == type_kind::int32) wider.kind = type_kind::int64;
    if (column.kind == type_kind::decimal) wider.precision = decimal_precision_max;
    // A new column may still change freely, as for the list [1, 2.5].
    if (column.kind == type_kind::float32 || (column.kind == type_kind::int64 && column.id == 0)) {
      wider.kind = type_kind::float64;
    }
    if (to_scalar(wider, type, one, scratch)) column = wider;
  }

  const schema_rules& rules_;
  std::span<const std::int32_t> identifiers_;
  std::int32_t scale_min_;
  /// Of the field whose type is being inferred, or of its list.
  std::string_view name_;
};

}  // namespace

result<std::optional<field>> infer_column(const schema& type, const value& one, const schema_rules& rules) {
  return column_deriver(rules, {}, type).infer(type, one, 0);
}

result<void> evolve_schema(table_schema& table, const schema& type, const value& row, const schema_rules& rules) {
  return column_deriver(rules, table.identifier_ids, type).merge(table.root, type, row, 0);
}

}  // namespace moldau::connectors::iceberg
