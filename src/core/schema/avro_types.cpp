#include "core/schema/avro_types.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <set>
#include <utility>

#include "core/schema/avro_codec.hpp"
#include "core/schema/definitions.hpp"
#include "core/schema/limits.hpp"
#include "core/values/json.hpp"
#include "moldau/connect/decimal.hpp"

namespace moldau::schema::avro {

using connect::value;
using connect::value_kind;

namespace {

constexpr std::array<std::string_view, 14> kind_names = {"null",   "boolean", "int",    "long",   "float",
                                                         "double", "bytes",   "string", "record", "enum",
                                                         "fixed",  "array",   "map",    "union"};
/// Each name inside a namespace holds a copy of it.
constexpr std::size_t name_bytes_max = 1000;
constexpr std::size_t aliases_bytes_max = 4 * name_bytes_max;

std::optional<kind> primitive_named(std::string_view name) {
  const auto end = kind_names.begin() + static_cast<int>(kind::record);
  const auto found = std::find(kind_names.begin(), end, name);
  return found == end ? std::nullopt : std::optional(static_cast<kind>(found - kind_names.begin()));
}

std::string_view namespace_of(std::string_view full_name) {
  const std::size_t dot = full_name.rfind('.');
  return dot == std::string_view::npos ? std::string_view() : full_name.substr(0, dot);
}

std::string qualified(std::string_view name, std::string_view space) {
  if (name.starts_with('.')) return std::string(name.substr(1));
  return name.contains('.') || space.empty() ? std::string(name) : fmt::format("{}.{}", space, name);
}

value members_except(const value& json, std::initializer_list<std::string_view> names) {
  json_members rest;
  for (std::size_t i = 0; i < json.map_size(); ++i) {
    if (std::ranges::count(names, json.map_key(i).text()) == 0) rest.emplace_back(json.map_key(i), json.map_value(i));
  }
  return value::map(rest);
}

result<std::vector<std::string>> read_aliases(const value& json, std::string_view space) {
  std::vector<std::string> out;
  const value& given = json["aliases"];
  if (!given.is_null() && given.kind() != value_kind::array) return invalid_schema("\"aliases\" must be an array");
  if (given.items().size() * (space.size() + 1) > aliases_bytes_max)
    return invalid_schema("a name has too many aliases");
  for (const value& each : given.items()) {
    if (each.text().empty()) return invalid_schema("an alias must be a name");
    out.push_back(qualified(each.text(), space));
  }
  return out;
}

/// As the specification says, an invalid logical type is ignored. Connect's decimals may have any scale, so theirs is
/// also taken from the converter's properties.
void read_decimal(type& of) {
  const value& given = of.properties;
  const auto scale = given["scale"].is_null() ? 0 : read_count(given["scale"]);
  const auto precision = read_count(given["precision"]);
  if (given["logicalType"].text() == "decimal" && scale && precision > 0 && scale <= precision) {
    of.scale = scale;
    of.precision = *precision;
  } else if (given["connect.name"].text() == connect::decimal_name) {
    of.scale = connect::detail::parse<std::int32_t>(given["connect.parameters"]["scale"].text());
  }
  if (of.scale && std::abs(std::int64_t{*of.scale}) > connect::decimal_digits_max) of.scale.reset();
}

class type_printer {
 public:
  type_printer(bool normalize, bool resolves) : normalize_(normalize), resolves_(resolves) {}

  /// Only references can make a schema that deep.
  [[nodiscard]] bool is_too_deep() const { return budget_.is_exhausted(); }

  /// The definition of a named type, with other named types by their names only.
  static std::string print_alone(const type& of) {
    type_printer printer(true, true);
    printer.only_ = &of;
    return values::to_json(printer.print(of, {}));
  }

  value print(const type& of, std::string_view space) {
    const walk_budget::level level(budget_);
    if (is_too_deep()) return {};
    if (of.kind == kind::union_of) {
      std::vector<value> branches;
      for (const type* each : of.branches) branches.push_back(print(*each, space));
      return value::array(branches);
    }
    if (!of.name.empty()) return print_named(of, space);
    if (of.items == nullptr && of.properties.map_size() == 0) return of.label();
    json_members out = {{"type", of.label()}};
    if (of.items != nullptr) out.emplace_back(of.kind == kind::array ? "items" : "values", print(*of.items, space));
    add_properties(out, of.properties);
    return value::map(out);
  }

 private:
  static value name_within(std::string_view name, std::string_view space) {
    if (namespace_of(name) == space) return name.substr(name.rfind('.') + 1);
    return name.contains('.') ? value(name) : value(fmt::format(".{}", name));
  }

  value print_named(const type& of, std::string_view space) {
    if ((of.is_imported && !resolves_) || (only_ != nullptr && &of != only_) || !printed_.insert(of.name).second) {
      // Other parsers know no leading dot; they fall back to the empty namespace, as ours does.
      return of.name.contains('.') ? name_within(of.name, space) : value(of.name);
    }
    const std::string_view own_space = namespace_of(of.name);
    json_members out = {{"type", kind_names[static_cast<std::size_t>(of.kind)]}, {"name", of.short_label()}};
    if (own_space != space) out.emplace_back("namespace", own_space);
    if (const value* const doc = of.properties.find("doc")) out.emplace_back("doc", *doc);
    std::vector<value> members(of.symbols.begin(), of.symbols.end());
    for (const field& each : of.fields) members.push_back(print_field(each, own_space));
    if (of.kind == kind::fixed) {
      out.emplace_back("size", static_cast<std::int64_t>(of.size_bytes));
    } else {
      out.emplace_back(of.kind == kind::record ? "fields" : "symbols", value::array(members));
    }
    add_properties(out, members_except(of.properties, {"doc"}));
    add_aliases(out, of.aliases, own_space);
    return value::map(out);
  }

  value print_field(const field& of, std::string_view space) {
    json_members out = {{"name", of.name}, {"type", print(*of.type, space)}};
    if (const value* const doc = of.properties.find("doc")) out.emplace_back("doc", *doc);
    if (of.default_json) out.emplace_back("default", *of.default_json);
    add_aliases(out, of.aliases, {});
    add_properties(out, members_except(of.properties, {"doc"}));
    return value::map(out);
  }

  void add_properties(json_members& to, const value& properties) const {
    const value ordered = normalize_ ? with_sorted_members(properties) : properties;
    for (std::size_t i = 0; i < ordered.map_size(); ++i) to.emplace_back(ordered.map_key(i), ordered.map_value(i));
  }

  void add_aliases(json_members& to, std::vector<std::string> aliases, std::string_view space) const {
    if (aliases.empty()) return;
    if (normalize_) std::ranges::sort(aliases);
    std::vector<value> names;
    for (const std::string& each : aliases) names.push_back(name_within(each, space));
    to.emplace_back("aliases", value::array(names));
  }

  bool normalize_;
  bool resolves_;
  walk_budget budget_{SIZE_MAX};
  const type* only_ = nullptr;
  std::set<std::string_view> printed_;
};

}  // namespace

std::string_view type::label() const {
  return name.empty() ? kind_names[static_cast<std::size_t>(kind)] : std::string_view(name);
}

std::string_view type::short_label() const {
  return label().substr(label().rfind('.') + 1);
}

std::optional<std::size_t> type::position_of(std::string_view member) const {
  const auto found = positions.find(member);
  return found == positions.end() ? std::nullopt : std::optional(found->second);
}

bool is_valid_name(std::string_view name) {
  // Java's library also takes letters beyond ASCII.
  const auto is_letter = [](unsigned char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_' || c >= 0x80;
  };
  return !name.empty() && is_letter(static_cast<unsigned char>(name[0])) &&
         std::ranges::all_of(name, [&](unsigned char c) { return is_letter(c) || (c >= '0' && c <= '9'); });
}

class type_tree::parser {
 public:
  explicit parser(std::deque<type>& types) : types_(types) {}

  /// A text may repeat a type of an earlier one, as two references do that both contain it. The definitions must agree.
  result<const type*> parse_text(const value& json) {
    own_names_.clear();
    repeated_.clear();
    MOLDAU_TRY_ASSIGN(const type* const root, parse(json, {}));
    for (const auto& [earlier, later] : repeated_) {
      if (type_printer::print_alone(*earlier) == type_printer::print_alone(*later)) continue;
      return invalid_schema(fmt::format("the type '{}' is defined twice, in different ways", later->name));
    }
    return root;
  }

 private:
  result<const type*> parse(const value& json, std::string_view space) {
    if (json.kind() == value_kind::string) return find(json.text(), space);
    if (json.kind() == value_kind::array) return parse_union(json, space);
    const std::string_view name = json["type"].text();
    if (name.empty()) return invalid_schema("a type must be a name, a union, or an object whose \"type\" is a name");
    if (name == "record" || name == "error") return parse_record(json, space);
    if (name == "enum") return parse_enum(json, space);
    if (name == "fixed") return parse_fixed(json, space);
    if (name == "array" || name == "map") {
      const std::string_view member = name == "array" ? "items" : "values";
      if (json[member].is_null()) return invalid_schema(fmt::format("the type {} needs \"{}\"", name, member));
      MOLDAU_TRY_ASSIGN(const type* const items, parse(json[member], space));
      return &types_.emplace_back(type{.kind = name == "array" ? kind::array : kind::map,
                                       .items = items,
                                       .properties = members_except(json, {"type", member})});
    }
    const auto primitive = primitive_named(name);
    if (!primitive) return find(name, space);
    type& out = types_.emplace_back(type{.kind = *primitive, .properties = members_except(json, {"type"})});
    if (out.kind == kind::bytes) read_decimal(out);
    return &out;
  }

  result<const type*> find(std::string_view name, std::string_view space) {
    if (const auto primitive = primitive_named(name)) return &types_.emplace_back(type{.kind = *primitive});
    auto found = named_.find(qualified(name, space));
    if (found == named_.end()) found = named_.find(name);
    if (found == named_.end()) return invalid_schema(fmt::format("the type '{}' isn't defined", name.substr(0, 200)));
    return found->second;
  }

  result<type*> define(kind as, const value& json, std::string_view space, std::string_view own_member) {
    const value& own_space = json["namespace"];
    type out{.kind = as,
             .name = qualified(json["name"].text(), own_space.kind() == value_kind::string ? own_space.text() : space),
             .properties = members_except(json, {"type", "name", "namespace", "aliases", own_member})};
    if (out.name.empty() || out.name.starts_with('.') || out.name.size() > name_bytes_max ||
        !is_valid_name(out.short_label()) || primitive_named(out.name)) {
      return invalid_schema(fmt::format("'{}' isn't a valid name for a type", out.name.substr(0, 200)));
    }
    if (!own_names_.insert(out.name).second)
      return invalid_schema(fmt::format("the type '{}' is defined twice", out.name));
    MOLDAU_TRY_ASSIGN(out.aliases, read_aliases(json, namespace_of(out.name)));
    MOLDAU_TRY(count_name(out.name));
    for (const std::string& alias : out.aliases) MOLDAU_TRY(count_name(alias));
    type& stored = types_.emplace_back(std::move(out));
    const type*& known = named_[stored.name];
    if (known != nullptr) repeated_.emplace_back(known, &stored);
    known = &stored;
    return &stored;
  }

  result<void> count_name(std::string_view full_name) {
    names_bytes_ += full_name.size();
    return names_bytes_ > full_names_bytes_max ? too_many_full_names() : result<void>();
  }

  static result<void> add_member(type& to, std::string_view name) {
    if (!is_valid_name(name)) {
      return invalid_schema(fmt::format("'{}' in {} isn't a valid name", name.substr(0, 200), to.name));
    }
    if (to.positions.emplace(name, to.positions.size()).second) return {};
    return invalid_schema(fmt::format("{} has '{}' twice", to.name, name.substr(0, 200)));
  }

  result<const type*> parse_record(const value& json, std::string_view space) {
    MOLDAU_TRY_ASSIGN(type* const out, define(kind::record, json, space, "fields"));
    if (json["fields"].kind() != value_kind::array) return invalid_schema(out->name + " needs an array \"fields\"");
    for (const value& each : json["fields"].items()) {
      field made{.name = each["name"], .properties = members_except(each, {"name", "type", "default", "aliases"})};
      MOLDAU_TRY(add_member(*out, made.name.text()));
      const auto its_type = parse(each["type"], namespace_of(out->name));
      if (!its_type) return in_field(made.name.text(), its_type.error());
      made.type = *its_type;
      if (const value* const given = each.find("default")) made.default_json = *given;
      MOLDAU_TRY_ASSIGN(made.aliases, read_aliases(each, {}));
      out->fields.push_back(std::move(made));
    }
    return out;
  }

  result<const type*> parse_enum(const value& json, std::string_view space) {
    MOLDAU_TRY_ASSIGN(type* const out, define(kind::enumeration, json, space, "symbols"));
    if (json["symbols"].kind() != value_kind::array) return invalid_schema(out->name + " needs an array \"symbols\"");
    for (const value& each : json["symbols"].items()) {
      MOLDAU_TRY(add_member(*out, each.text()));
      out->symbols.emplace_back(each.text());
    }
    if (!json["default"].is_null() && !out->position_of(json["default"].text())) {
      return invalid_schema(fmt::format("the default of {} isn't one of its symbols", out->name));
    }
    return out;
  }

  result<const type*> parse_fixed(const value& json, std::string_view space) {
    MOLDAU_TRY_ASSIGN(type* const out, define(kind::fixed, json, space, "size"));
    const auto size = read_count(json["size"]);
    if (!size) return invalid_schema(out->name + " needs a \"size\" in bytes");
    out->size_bytes = static_cast<std::size_t>(*size);
    read_decimal(*out);
    return out;
  }

  result<const type*> parse_union(const value& json, std::string_view space) {
    type out{.kind = kind::union_of};
    for (const value& each : json.items()) {
      MOLDAU_TRY_ASSIGN(const type* const branch, parse(each, space));
      if (branch->kind == kind::union_of) return invalid_schema("a union can't hold a union");
      MOLDAU_TRY(count_name(branch->name));
      if (!out.positions.emplace(branch->label(), out.branches.size()).second) {
        return invalid_schema(fmt::format("a union has {} twice", branch->label()));
      }
      out.branches.push_back(branch);
    }
    return &types_.emplace_back(std::move(out));
  }

  std::deque<type>& types_;
  std::map<std::string, const type*, std::less<>> named_;
  /// Both are of the current text.
  std::set<std::string> own_names_;
  std::vector<std::pair<const type*, const type*>> repeated_;
  std::size_t names_bytes_ = 0;
};

result<std::unique_ptr<const type_tree>> type_tree::parse(std::string_view text,
                                                          std::span<const dependency> dependencies) {
  auto out = std::make_unique<type_tree>();
  parser names(out->types_);
  for (const dependency& each : dependencies) {
    MOLDAU_TRY_ASSIGN(const value json, parse_schema_json(each.text));
    if (const auto parsed = names.parse_text(json); !parsed) {
      return invalid_schema(fmt::format("the reference '{}': {}", each.name, parsed.error().message));
    }
  }
  for (type& each : out->types_) each.is_imported = true;
  MOLDAU_TRY_ASSIGN(const value json, parse_schema_json(text));
  MOLDAU_TRY_ASSIGN(out->root_, names.parse_text(json));
  return out;
}

std::string type_tree::print(bool normalize) const {
  return values::to_json(type_printer(normalize, false).print(*root_, {}));
}

result<std::string> type_tree::print_resolved(bool normalize) const {
  type_printer printer(normalize, true);
  const value json = printer.print(*root_, {});
  if (printer.is_too_deep()) return invalid_schema("the schema is nested too deeply with its references");
  return values::to_json(json);
}

result<void> type_tree::check_defaults() const {
  walk_budget budget(check_steps_max);
  for (const type& each : types_) {
    if (each.is_imported) continue;
    for (const field& member : each.fields) {
      if (!member.default_json) continue;
      if (const auto bytes = encode_default(*member.type, *member.default_json, budget); !bytes) {
        return invalid_schema(
            fmt::format("the default of {}.{} is invalid: {}", each.name, member.name.text(), bytes.error().message));
      }
    }
  }
  return {};
}

}  // namespace moldau::schema::avro
