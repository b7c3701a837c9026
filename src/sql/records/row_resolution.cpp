#include "sql/records/row_resolution.hpp"

#include <algorithm>
#include <set>
#include <utility>

#include "core/schema/formats/exact_values.hpp"
#include "core/schema/limits.hpp"
#include "core/values/logical_types.hpp"
#include "moldau/connect/connector.hpp"

namespace moldau::records {
namespace {

using schema::described_kind;
using schema::described_type;
using conversion_step = value_conversion::step;
using other_types = in_other_versions<const described_type*>;

/// Leaves out the types for which `convert` returns nothing.
template <typename T, typename Convert>
in_other_versions<T> map_versions(const other_types& from, const Convert& convert) {
  in_other_versions<T> out;
  for (const auto& [types, to] : {std::pair(&from.older, &out.older), std::pair(&from.newer, &out.newer)}) {
    for (const described_type* type : *types) {
      if (std::optional<T> one = convert(*type)) to->push_back(*std::move(one));
    }
  }
  return out;
}

bool has_kind(const other_types& types, described_kind kind) {
  return std::ranges::count(types.older, kind, &described_type::kind) > 0 ||
         std::ranges::count(types.newer, kind, &described_type::kind) > 0;
}

class conversion_planner {
 public:
  conversion_planner(std::deque<value_conversion>& to, const schema::type_description& writer)
      : to_(to),
        is_protobuf_(writer.is_protobuf),
        // Connect's converters number the fields by their position, so only the names stay.
        rule_(writer.is_protobuf && !writer.is_generated ? field_rule::numbers : field_rule::names),
        adds_null_fields_(schema::is_open_shape(writer.types.front().shape)) {}

  const value_conversion* plan(const described_type& type, const other_types& others) {
    const schema::walk_budget::level level(budget);
    const auto [known, is_new] = planned_.try_emplace({&type, others});
    if (!is_new) return known->second;
    value_conversion& out = to_.emplace_back();
    known->second = &out;
    if (budget.is_exhausted() || (others.older.empty() && others.newer.empty()) || type.label == "null") {
      out = {.kind = conversion_step::keep, .shape = type.shape};
    } else if (type.kind == described_kind::avro_union || has_kind(others, described_kind::avro_union)) {
      out = plan_branches(type, others);
    } else if (type.items != nullptr || (is_protobuf_ && has_kind(others, described_kind::list))) {
      out = plan_items(type, others);
    } else {
      out = type.kind == described_kind::record ? plan_record(type, others) : plan_scalar(type, others);
    }
    return &out;
  }

  schema::walk_budget budget{schema::check_steps_max};

 private:
  static bool is_unchanged(const value_conversion& how, const described_type& type) {
    return how.kind == conversion_step::keep && how.shape.is(type.shape);
  }

  [[nodiscard]] value_conversion plan_scalar(const described_type& type, const other_types& others) const {
    value_conversion out{.kind = conversion_step::keep, .shape = type.shape};
    for (const described_type* newer : others.newer) {
      // Avro lets a later version say that a number is a time.
      const bool is_number = type.label == "int" || type.label == "long";
      if (is_number && type.shape.name().empty() && (newer->label == type.label || newer->label == "long") &&
          values::logical_type_of(newer->shape).kind != values::logical_kind::none) {
        out.shape = newer->shape;
      }
      if (type.kind != described_kind::enumeration) continue;
      for (const auto& [number, name] : newer->symbols) {
        const auto own = type.symbols.find(number);
        out.symbols[own != type.symbols.end() ? own->second : std::to_string(number)] = name;
      }
    }
    std::erase_if(out.symbols, [](const auto& one) { return one.first == one.second; });
    if (!out.symbols.empty()) out.kind = conversion_step::rename_symbol;
    return out;
  }

  value_conversion plan_items(const described_type& type, const other_types& others) {
    const auto items_of = [&](const described_type& other) -> std::optional<const described_type*> {
      if (other.items != nullptr && (other.kind == type.kind || type.items == nullptr)) return other.items;
      // Protobuf reads a single value as a list of one.
      if (is_protobuf_ && other.items == nullptr && type.kind != described_kind::map) return &other;
      return std::nullopt;
    };
    const described_type& item = type.items != nullptr ? *type.items : type;
    const value_conversion* const items = plan(item, map_versions<const described_type*>(others, items_of));
    if (type.items == nullptr) {
      return {.kind = conversion_step::make_list, .shape = connect::schema::array(items->shape), .items = items};
    }
    if (is_unchanged(*items, item)) return {.kind = conversion_step::keep, .shape = type.shape};
    connect::schema_parts parts = type.shape.parts();
    parts.default_value.reset();
    if (parts.items) parts.items = items->shape;
    return {.kind = conversion_step::convert_items, .shape = connect::schema(parts), .items = items};
  }

  value_conversion plan_record(const described_type& type, const other_types& others) {
    const auto fields_of = [](const described_type& other) {
      return other.kind == described_kind::record ? std::optional(place_fields(other)) : std::nullopt;
    };
    return plan_fields(
        type, trace_fields(place_fields(type), map_versions<std::vector<placed_field>>(others, fields_of), rule_));
  }

  /// A type that another version has put into a union counts as a union of one branch.
  value_conversion plan_branches(const described_type& type, const other_types& others) {
    const auto branches_of = [&](const described_type& one) {
      if (one.kind == described_kind::avro_union) return std::optional(place_fields(one));
      only_branches_.push_back({.name = one.label, .type = &one, .aliases = one.aliases});
      return std::optional(std::vector<placed_field>{{.field = &only_branches_.back(), .shape = one.shape}});
    };
    const traced_fields traced = trace_fields(
        *branches_of(type), map_versions<std::vector<placed_field>>(others, branches_of), field_rule::branches);
    if (type.kind == described_kind::avro_union) return plan_fields(type, traced);
    value_conversion out = plan_fields({.shape = connect::schema::structure(schema::avro::union_struct_name)}, traced);
    out.kind = conversion_step::make_union;
    return out;
  }

  value_conversion plan_fields(const described_type& type, const traced_fields& traced) {
    value_conversion out;
    connect::schema_parts parts = type.shape.parts();
    parts.default_value.reset();
    parts.fields.clear();
    std::map<std::string_view, std::size_t> groups;
    std::map<std::size_t, connect::schema_parts> group_parts;
    bool is_changed = type.kind == described_kind::plain;
    for (std::size_t i = 0; i < traced.names.size(); ++i) {
      const traced_fields::name& name = traced.names[i];
      const traced_field& field = traced.fields[name.field];
      auto [target, shape] = plan_target(field, !name.group.empty());
      const bool is_own = i < traced.fields.size() && traced.fields[i].written;
      if (!is_own && !field.written && target.fallback.is_null() && !adds_null_fields_) continue;
      is_changed |= !is_own || name.field != i || !is_unchanged(*target.conversion, *field.written->field->type) ||
                    (!target.fallback.is_null() && may_be_unset(*field.written));
      if (name.group.empty()) {
        parts.fields.emplace_back(name.text, shape);
        out.fields.push_back(std::move(target));
        continue;
      }
      const auto [group, is_new] = groups.try_emplace(name.group, out.fields.size());
      if (is_new) {
        parts.fields.emplace_back(name.group, connect::schema());
        out.fields.emplace_back();
        group_parts[group->second] = {.type = connect::schema_type::structure, .is_optional = true};
      }
      group_parts[group->second].fields.emplace_back(name.text, shape);
      out.fields[group->second].members.push_back(std::move(target));
    }
    if (!is_changed) return {.kind = conversion_step::keep, .shape = type.shape};
    for (const auto& [index, group] : group_parts) parts.fields[index].second = connect::schema(group);
    out.shape = connect::schema(parts);
    return out;
  }

  static bool may_be_unset(const placed_field& one) {
    return one.field->when_absent.value_or(connect::value()).is_null();
  }

  std::pair<value_conversion::target, connect::schema> plan_target(const traced_field& from, bool is_in_oneof) {
    value_conversion::target out;
    if (from.fallback) out.fallback = from.fallback->field->when_absent.value_or(connect::value());
    if (!from.written) return {out, from.fallback ? from.fallback->shape : connect::schema()};
    const placed_field& written = *from.written;
    out.index = written.index;
    if (!written.group.empty()) out.member = written.member;
    out.conversion = plan(*written.field->type, from.types);
    if (is_in_oneof) out.fallback = {};
    if (is_in_oneof || out.conversion->kind == conversion_step::make_list)
      out.unwritten = written.field->when_absent.value_or(connect::value());
    return {out, written.shape ? out.conversion->shape : written.shape};
  }

  std::deque<value_conversion>& to_;
  bool is_protobuf_;
  field_rule rule_;
  /// Inside a recursive part, only the values tell a table which fields there are.
  bool adds_null_fields_;
  std::map<std::pair<const described_type*, other_types>, const value_conversion*> planned_;
  std::deque<schema::described_field> only_branches_;
};

/// The versions of an Avro record. A topic may also hold records of other types.
std::vector<const described_type*> find_same_records(
    const described_type& record, std::span<const std::shared_ptr<const schema::type_description>> versions) {
  std::set<std::string> labels(record.aliases.begin(), record.aliases.end());
  labels.insert(record.label);
  const auto is_same = [&](const described_type& other) {
    return other.kind == described_kind::record &&
           (labels.contains(other.label) ||
            std::ranges::any_of(other.aliases, [&](const std::string& alias) { return labels.contains(alias); }));
  };
  std::vector<const described_type*> out;
  for (const auto& version : versions) {
    const described_type* other = &version->types.front();
    if (other->kind == described_kind::avro_union) {
      const auto branch = std::ranges::find_if(other->fields, [&](const auto& one) { return is_same(*one.type); });
      if (branch != other->fields.end()) other = branch->type;
    }
    if (!is_same(*other)) continue;
    out.push_back(other);
    labels.insert(other->label);
    labels.insert(other->aliases.begin(), other->aliases.end());
  }
  return out;
}

connect::value convert_field(const value_conversion::target& how, std::span<const connect::value> fields) {
  if (!how.index) return how.fallback;
  const connect::value& outer = fields[*how.index];
  const connect::value& own = how.member && !outer.is_null() ? outer.items()[*how.member] : outer;
  return own.is_null() || own == how.unwritten ? how.fallback : how.conversion->apply(own);
}

}  // namespace

connect::value value_conversion::apply(const connect::value& from) const {
  if (kind == step::keep || from.is_null()) return from;
  if (kind == step::make_list) return connect::value::array({items->apply(from)});
  if (kind == step::rename_symbol) {
    const auto renamed = symbols.find(from.text());
    return renamed != symbols.end() ? connect::value(renamed->second) : from;
  }
  if (kind == step::convert_items && from.kind() == connect::value_kind::map) {
    std::vector<connect::value::entry> entries(from.map_size());
    for (std::size_t i = 0; i < entries.size(); ++i) entries[i] = {from.map_key(i), items->apply(from.map_value(i))};
    return connect::value::map(entries);
  }
  std::vector<connect::value> out;
  out.reserve(kind == step::convert_items ? from.items().size() : fields.size());
  if (kind == step::convert_items) {
    for (const connect::value& item : from.items()) out.push_back(items->apply(item));
    return connect::value::array(out);
  }
  const std::span<const connect::value> written = kind == step::make_union ? std::span(&from, 1) : from.items();
  for (const target& field : fields) {
    std::vector<connect::value> members;
    members.reserve(field.members.size());
    for (const target& member : field.members) members.push_back(convert_field(member, written));
    out.push_back(std::ranges::all_of(members, &connect::value::is_null)
                      ? convert_field(field, written)
                      : connect::value::structure(shape.field_type(out.size()), members));
  }
  return connect::value::structure(shape, out);
}

other_types find_root_types(const schema::type_description& writer, const other_versions& others) {
  const described_type& root = writer.types.front();
  // People may call a type Value too.
  if (is_captured_shape(root.shape) && (writer.is_generated || !root.shape.name().ends_with(".Value"))) return {};
  if (!writer.is_protobuf && root.kind != described_kind::avro_union) {
    if (root.kind != described_kind::record) return {};
    return {find_same_records(root, others.older), find_same_records(root, others.newer)};
  }
  other_types out;
  for (const auto& version : others.older) out.older.push_back(&version->types.front());
  for (const auto& version : others.newer) out.newer.push_back(&version->types.front());
  return out;
}

result<std::unique_ptr<const row_resolution>> row_resolution::make(const schema::type_description& writer,
                                                                   const other_versions& others) {
  auto out = std::make_unique<row_resolution>();
  conversion_planner planner(out->conversions_, writer);
  out->root_ = planner.plan(writer.types.front(), find_root_types(writer, others));
  if (planner.budget.is_exhausted()) return connect::bad_data("the versions of the schema are too complex to compare");
  return out;
}

bool is_captured_shape(const connect::schema& shape) {
  if (!shape) return false;
  const auto source = shape.index_of("source");
  const bool is_event =
      shape.index_of("op") && source && shape.field_type(*source) && shape.field_type(*source).index_of("connector");
  return is_event || shape.index_of("__deleted") || shape.name().ends_with(".Value");
}

}  // namespace moldau::records
