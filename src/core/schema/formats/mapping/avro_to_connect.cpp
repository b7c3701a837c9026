#include <algorithm>
#include <map>
#include <set>
#include <tuple>
#include <utility>

#include "core/schema/definitions.hpp"
#include "core/schema/formats/avro_connect.hpp"
#include "core/schema/formats/avro_decimals.hpp"
#include "core/schema/formats/exact_values.hpp"
#include "core/schema/formats/formats.hpp"
#include "core/schema/formats/text_budget.hpp"
#include "core/schema/original_names.hpp"
#include "core/values/logical_types.hpp"

namespace moldau::schema::avro {

using connect::schema_parts;
using connect::schema_type;
using connect::value;
using connect::value_kind;

namespace {

class connect_decoder {
 public:
  connect_decoder(input& from, bool replaces_null) : in_(from), replaces_null_(replaces_null) {}

  result<value> read(const connect_plan& plan) {
    const walk_budget::level level(in_.budget);
    MOLDAU_TRY(in_.check_budget());
    if (plan.avro->kind == kind::union_of) return read_union(plan);
    if (plan.avro->kind == kind::record) return read_record(plan);
    if (plan.avro->items != nullptr) return read_items(plan);
    MOLDAU_TRY_ASSIGN(const value scalar, in_.read_scalar(*plan.avro));
    return as_planned(plan, scalar);
  }

  static result<value> as_planned(const connect_plan& plan, const value& scalar) {
    if (scalar.kind() == plan.kind || scalar.is_null()) return scalar;
    if (plan.kind != value_kind::decimal) return integer_as(plan.kind, scalar.integer());
    if (scalar.bytes().empty()) return invalid_data("a decimal has no bytes");
    return value::decimal(scalar.bytes(), plan.scale);
  }

 private:
  /// A record that is being read, and those around it.
  struct open_record {
    const connect_plan* plan;
    const open_record* outer;
  };

  /// A recursive use of a record has the plan of the enclosing one.
  result<value> read_recursive(const type& record) {
    for (const open_record* each = open_; each != nullptr; each = each->outer) {
      if (each->plan->avro == &record) return read_record(*each->plan);
    }
    return invalid_data("a default refers to the record that it is part of");
  }

  result<value> read_union(const connect_plan& plan) {
    MOLDAU_TRY_ASSIGN(const std::size_t index, in_.read_index(plan.children.size()));
    if (plan.avro->branches[index]->kind == kind::null) {
      return replaces_null_ ? plan.shape.default_value().value_or(value()) : value();
    }
    if (plan.avro->is_simple_union()) return read(plan.children[index]);
    if (plan.kind == value_kind::decimal) {
      MOLDAU_TRY_ASSIGN(const value number, read(plan.children[index]));
      return rescaled(number, plan.scale);
    }
    // The struct has a field for each branch but null.
    const std::size_t position = index - (plan.avro->position_of("null").value_or(index) < index ? 1 : 0);
    in_.budget.spend(plan.children.size() / 8);
    std::vector<value> fields(position + 1);
    MOLDAU_TRY_ASSIGN(fields[position], read(plan.children[index]));
    return value::structure(plan.shape, fields);
  }

  result<value> read_record(const connect_plan& plan) {
    if (!plan.shape) return read_recursive(*plan.avro);
    const open_record here{&plan, open_};
    open_ = &here;
    auto out = read_fields(plan);
    open_ = here.outer;
    return out;
  }

  result<value> read_fields(const connect_plan& plan) {
    std::vector<value> fields;
    fields.reserve(plan.children.size());
    for (const connect_plan& each : plan.children) {
      // A sink that writes JSON repeats the name.
      in_.budget.spend(plan.avro->fields[fields.size()].name.text().size() / 32);
      auto got = read(each);
      if (!got) return in_field(plan.shape.field_name(fields.size()), got.error());
      fields.push_back(*std::move(got));
    }
    return value::structure(plan.shape, fields);
  }

  result<value> read_items(const connect_plan& plan) {
    std::vector<value> items;
    std::vector<value::entry> entries;
    while (true) {
      MOLDAU_TRY_ASSIGN(const std::uint64_t count, in_.read_block());
      if (count == 0) return plan.kind == value_kind::map ? value::map(entries) : value::array(items);
      for (std::uint64_t i = 0; i < count; ++i) {
        MOLDAU_TRY_ASSIGN(value first, plan.avro->kind == kind::map ? in_.read_string() : read(plan.children.front()));
        if (plan.kind == value_kind::array) {
          items.push_back(std::move(first));
          continue;
        }
        MOLDAU_TRY_ASSIGN(value second, read(plan.children.back()));
        entries.emplace_back(std::move(first), std::move(second));
      }
    }
  }

  input& in_;
  bool replaces_null_;
  const open_record* open_ = nullptr;
};

bool is_map_entry(const type& of) {
  const bool is_marked =
      of.name.starts_with(map_entry_name) || of.properties["connect.internal.type"].text() == "MapEntry";
  return is_marked && of.fields.size() == 2;
}

schema_type scalar_type(const type& of) {
  const std::string_view narrow = of.properties["connect.type"].text();
  switch (of.kind) {
    case kind::boolean:
      return schema_type::boolean;
    case kind::int32:
      return narrow == "int8" ? schema_type::int8 : narrow == "int16" ? schema_type::int16 : schema_type::int32;
    case kind::int64:
      return schema_type::int64;
    case kind::float32:
      return schema_type::float32;
    case kind::float64:
      return schema_type::float64;
    case kind::bytes:
    case kind::fixed:
      return schema_type::bytes;
    default:
      return schema_type::string;
  }
}

std::string_view logical_name(const type& of) {
  const std::string_view logical = of.properties["logicalType"].text();
  if (of.scale) return connect::decimal_name;
  if (of.kind == kind::int32 && logical == "date") return connect::date_name;
  if (of.kind == kind::int32 && logical == "time-millis") return connect::time_name;
  if (of.kind == kind::int64 && logical == "timestamp-millis") return connect::timestamp_name;
  return {};
}

/// Name, version, doc and parameters: from the `connect.*` properties, or else from Avro's own.
void describe_type(const type& of, schema_parts& into) {
  const value& given = of.properties;
  into.name = given["connect.name"].text();
  into.doc = given["connect.doc"].text();
  into.version = read_count(given["connect.version"]);
  read_parameters(given["connect.parameters"], into);
  if (into.name.empty() && !logical_name(of).empty()) {
    into.name = logical_name(of);
    into.version = 1;
  }
  if (into.name.empty() && !of.name.starts_with(default_record_name)) into.name = of.name;
  const auto add_missing = [&](std::string name, std::string text) {
    if (given["connect.parameters"].find(name) == nullptr)
      into.parameters.emplace_back(std::move(name), std::move(text));
  };
  constexpr std::int32_t default_precision = 64;
  if (of.scale) add_missing("scale", std::to_string(*of.scale));
  if (of.precision > 0 && of.precision != default_precision && given["connect.name"].is_null()) {
    add_missing(std::string(precision_parameter), std::to_string(of.precision));
  }
  if (of.kind == kind::fixed) add_missing(std::string(fixed_size_parameter), std::to_string(of.size_bytes));
  if (of.kind != kind::enumeration || given["connect.parameters"].find(enum_parameter) != nullptr) return;
  into.parameters.emplace_back(enum_parameter, of.name);
  for (const std::string& each : of.symbols)
    into.parameters.emplace_back(std::string(enum_parameter) + "." + each, each);
}

/// Names the times for which Connect has no type of its own.
void describe_exact_time(const type& of, schema_parts& into) {
  constexpr std::pair<std::string_view, std::string_view> names[] = {{"time-micros", "MicroTime"},
                                                                     {"timestamp-micros", "MicroTimestamp"},
                                                                     {"timestamp-nanos", "NanoTimestamp"},
                                                                     {"local-timestamp-millis", "Timestamp"},
                                                                     {"local-timestamp-micros", "MicroTimestamp"},
                                                                     {"local-timestamp-nanos", "NanoTimestamp"}};
  if (of.kind != kind::int64 || !into.name.empty()) return;
  for (const auto& [logical, name] : names) {
    if (logical != of.properties["logicalType"].text()) continue;
    into.name = "io.debezium.time." + std::string(name);
    if (logical.starts_with("timestamp")) into.parameters.emplace_back(values::utc_parameter, "true");
  }
}

decimal_size size_of_decimal(const type& of) {
  return {static_cast<std::int32_t>(of.precision), of.scale.value_or(-1)};
}

/// Whether it is a union of avro_decimals.hpp.
bool is_decimal_union(const type& of) {
  const auto is_added = [](const type* each) { return each->name.starts_with(added_decimal_prefix); };
  const auto fits = [](const type* each) { return each->kind == kind::null || size_of_decimal(*each).is_valid(); };
  return std::ranges::any_of(of.branches, is_added) && std::ranges::all_of(of.branches, fits);
}

class connect_planner {
 public:
  connect_planner(const connect_options& options, bool is_exact) : options_(options), is_exact_(is_exact) {}

  /// `field_default` is the default of the field that has this type, if any.
  result<connect_plan> plan(const type& of, bool is_optional, const value* field_default = nullptr) {
    const walk_budget::level level(budget_);
    budget_.spend((of.symbols.size() + of.properties["connect.parameters"].map_size()) / 16);
    if (budget_.is_exhausted()) return too_complex_for_connect();
    if (of.kind == kind::union_of && of.is_simple_union()) return plan_optional(of, field_default);
    if (is_decimal_union(of)) return plan_decimals(of);
    connect_plan out{.avro = &of};
    if (is_exact_ && of.kind == kind::record && !open_records_.insert(&of).second) return out;
    schema_parts parts{.type = scalar_type(of), .is_optional = is_optional || of.kind == kind::null};
    describe_type(of, parts);
    if (is_exact_) describe_exact_time(of, parts);
    MOLDAU_TRY(of.kind == kind::union_of ? add_branches(out, parts) : add_members(out, parts));
    open_records_.erase(&of);
    MOLDAU_TRY_ASSIGN(out.shape, checked_shape(parts));
    out.kind = kind_of_values(out.shape);
    if (out.kind == value_kind::decimal) out.scale = of.scale.value_or(out.shape.scale());
    const auto [shared, is_new] = shapes_.try_emplace({&of, is_optional, field_default});
    if (is_new) {
      const value* const own_default = of.properties.find("connect.default");
      if (const value* const json = own_default != nullptr ? own_default : field_default) add_default(out, *json);
      shared->second = out.shape;
    }
    out.shape = shared->second;
    texts_.spend(parts);
    texts_.spend(out.shape.default_value().value_or(value()));
    MOLDAU_TRY(texts_.check_schema());
    return out;
  }

 private:
  result<connect_plan> plan_optional(const type& of, const value* field_default) {
    connect_plan out{.avro = &of, .shape = connect::schema::string().optional()};
    for (const type* each : of.branches) {
      MOLDAU_TRY_ASSIGN(out.children.emplace_back(), plan(*each, of.branches.size() == 2, field_default));
      if (each->kind != kind::null) out.shape = out.children.back().shape;
    }
    return out;
  }

  result<connect_plan> plan_decimals(const type& of) {
    connect_plan out{.avro = &of, .kind = value_kind::decimal};
    decimal_size widest;
    std::string sizes;
    for (const type* each : of.branches) {
      MOLDAU_TRY_ASSIGN(out.children.emplace_back(), plan(*each, true));
      if (each->kind == kind::null) continue;
      widest = widest.joined(size_of_decimal(*each));
      sizes += (sizes.empty() ? "" : ",") + size_of_decimal(*each).text();
    }
    out.scale = widest.scale;
    out.shape = widest.to_schema().parameter(read_sizes_parameter, sizes).optional(of.position_of("null").has_value());
    return out;
  }

  result<void> add_branches(connect_plan& to, schema_parts& parts) {
    parts.type = schema_type::structure;
    parts.name = union_struct_name;
    parts.is_optional = to.avro->position_of("null").has_value();
    std::map<std::string_view, int> uses;
    for (const type* each : to.avro->branches) ++uses[each->short_label()];
    for (const type* each : to.avro->branches) {
      MOLDAU_TRY_ASSIGN(to.children.emplace_back(), plan(*each, true));
      if (each->kind == kind::null) continue;
      const bool needs_full_name = options_.is_enhanced || uses[each->short_label()] > 1;
      parts.fields.emplace_back(needs_full_name ? each->label() : each->short_label(), to.children.back().shape);
    }
    return {};
  }

  result<void> add_members(connect_plan& to, schema_parts& parts) {
    const type& of = *to.avro;
    const bool has_entries = of.kind == kind::array && is_map_entry(*of.items);
    for (const field& each : has_entries ? of.items->fields : of.fields) {
      const value* const given = has_entries || !each.default_json ? nullptr : &*each.default_json;
      MOLDAU_TRY_ASSIGN(to.children.emplace_back(), plan(*each.type, false, given));
      if (has_entries) continue;
      const connect::schema& shape = to.children.back().shape;
      // A record that contains itself has no shape yet.
      const auto original = shape ? shape.parameter(original_name_parameter) : std::nullopt;
      // A transform may have renamed the field since.
      const bool is_scrubbed = original && scrubbed_name(*original) == each.name.text();
      parts.fields.emplace_back(is_scrubbed ? *original : each.name.text(), shape);
    }
    if (of.kind == kind::record) parts.type = schema_type::structure;
    if (of.items == nullptr) return {};
    if (!has_entries) {
      MOLDAU_TRY_ASSIGN(to.children.emplace_back(), plan(*of.items, false));
    }
    parts.type = has_entries || of.kind == kind::map ? schema_type::map : schema_type::array;
    parts.items = to.children.back().shape;
    if (parts.type == schema_type::map)
      parts.keys = has_entries ? to.children.front().shape : connect::schema::string();
    return {};
  }

  /// A default that doesn't fit its type is left out, as Avro's own readers do until they need it.
  void add_default(connect_plan& to, const value& json) {
    if (json.is_null()) return;
    const auto bytes = encode_default(*to.avro, json, defaults_budget_);
    if (!bytes) return;
    input from(as_bytes(*bytes));
    const auto instead = connect_decoder(from, false).read(to);
    if (instead && !instead->is_null()) to.shape = to.shape.with_default(*instead);
  }

  const connect_options& options_;
  bool is_exact_;
  std::set<const type*> open_records_;
  /// Equal uses of a type share one schema. Defaults hold their schemas, so comparing copies takes exponential time.
  std::map<std::tuple<const type*, bool, const value*>, connect::schema> shapes_;
  walk_budget budget_{connect_types_max};
  text_budget texts_;
  walk_budget defaults_budget_{check_steps_max};
};

}  // namespace

result<connect_plan> make_connect_plan(const type& root, const connect_options& options) {
  return connect_planner(options, false).plan(root, false);
}

result<value> decode_for_connect(const connect_plan& plan, bytes_view payload, const connect_options& options) {
  if (plan.avro->kind == kind::bytes) return connect_decoder::as_planned(plan, value::bytes(payload));
  input from(payload);
  MOLDAU_TRY_ASSIGN(value out, connect_decoder(from, options.replaces_null).read(plan));
  MOLDAU_TRY(from.check_end());
  return out;
}

value from_anything(const value& record) {
  if (const value& list = record["array"]; !list.is_null()) {
    std::vector<value> items;
    for (const value& each : list.items()) items.push_back(from_anything(each));
    return value::array(items);
  }
  if (const value& list = record["map"]; !list.is_null()) {
    std::vector<value::entry> entries;
    for (const value& each : list.items())
      entries.emplace_back(from_anything(each["key"]), from_anything(each["value"]));
    return value::map(entries);
  }
  for (std::size_t i = 0; i < record.map_size(); ++i) {
    if (!record.map_value(i).is_null()) return record.map_value(i);
  }
  return {};
}

}  // namespace moldau::schema::avro

namespace moldau::schema {

result<avro::connect_plan> make_exact_avro_plan(const avro::type& root) {
  // This record stands for data without a schema.
  if (root.name == avro::anything_name) return too_complex_for_connect();
  return avro::connect_planner({}, true).plan(root, false);
}

}  // namespace moldau::schema
