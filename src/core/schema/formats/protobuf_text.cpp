#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <ranges>
#include <set>
#include <utility>

#include "core/schema/definitions.hpp"
#include "core/schema/formats/formats.hpp"
#include "core/schema/formats/protobuf_file.hpp"
#include "core/schema/formats/protobuf_successor.hpp"
#include "core/schema/formats/variants.hpp"
#include "core/schema/limits.hpp"

namespace moldau::schema {

using connect::schema_type;
using connect::value_kind;

namespace {

struct proto_scalar {
  std::string_view type;
  std::string_view wrapper;
};

/// By `value_kind`.
constexpr auto proto_scalars = std::to_array<proto_scalar>({{},
                                                            {"bool", "BoolValue"},
                                                            {"int32", "Int32Value"},
                                                            {"int32", "Int32Value"},
                                                            {"int32", "Int32Value"},
                                                            {"int64", "Int64Value"},
                                                            {"float", "FloatValue"},
                                                            {"double", "DoubleValue"},
                                                            {"string", "StringValue"},
                                                            {"bytes", "BytesValue"}});

const proto_scalar* proto_scalar_of(const connect::schema& shape) {
  const auto index = static_cast<std::size_t>(kind_of_values(shape));
  return index < proto_scalars.size() ? &proto_scalars[index] : nullptr;
}

std::string proto_literal(std::string_view text) {
  std::string out = "\"";
  for (const char letter : text) {
    const auto code = static_cast<unsigned char>(letter);
    out += code < ' ' || code > '~' || letter == '"' || letter == '\\' ? fmt::format("\\{:03o}", code)
                                                                       : std::string(1, letter);
  }
  return out + '"';
}

std::string wrapper_message(const proto_scalar& of) {
  return fmt::format("message {} {{\n{} value = 1;\n}}\n", of.wrapper, of.type);
}

constexpr std::string_view proto_syntax = "syntax = \"proto3\";\n";
constexpr std::string_view wrappers_package = "package google.protobuf;\n";

std::string all_wrappers_text() {
  constexpr proto_scalar in_order[] = {{"double", "DoubleValue"}, {"float", "FloatValue"},   {"int64", "Int64Value"},
                                       {"uint64", "UInt64Value"}, {"int32", "Int32Value"},   {"uint32", "UInt32Value"},
                                       {"bool", "BoolValue"},     {"string", "StringValue"}, {"bytes", "BytesValue"}};
  std::string out = fmt::format("{}{}", proto_syntax, wrappers_package);
  for (const proto_scalar& each : in_order) out += wrapper_message(each);
  return out;
}

bool is_builtin_package(std::string_view name) {
  return name == "google" || name == "confluent";
}

/// The front of a struct's name. The packages of the imports are avoided, because their messages have a meaning.
std::string package_for(std::string_view name) {
  if (!name.contains('.') || is_builtin_package(name.substr(0, name.find('.')))) return {};
  std::string out;
  for (const auto part : std::views::split(name.substr(0, name.rfind('.')), '.')) {
    out += (out.empty() ? "" : ".") + scrubbed_name({part.begin(), part.end()});
  }
  return out;
}

/// "line_items" becomes "LineItems"; a name without an underscore stays.
std::string upper_camel_case(std::string_view name) {
  if (!name.contains('_')) return std::string(name);
  std::string out;
  for (std::size_t i = 0; i < name.size(); ++i) {
    const auto letter = static_cast<unsigned char>(name[i]);
    const bool is_first = i == 0 || name[i - 1] == '_';
    if (letter != '_') out.push_back(static_cast<char>(is_first ? std::toupper(letter) : std::tolower(letter)));
  }
  return scrubbed_name(out);
}

/// The two layouts aren't compatible with each other, and subjects of both exist.
enum class proto_layout : std::uint8_t {
  /// A package, messages named like their structs, and maps as lists of entries.
  confluent,
  /// The schemas that earlier releases registered. Its text must never change.
  former,
};

/// Writes the .proto text for a struct. Fields are numbered by their position, as Confluent's converter does,
/// unless their message is in the `earlier` file.
class proto_text_writer {
 public:
  proto_text_writer(const connect_options& options, proto_layout layout,
                    const protobuf::pb::FileDescriptor* earlier = nullptr)
      : options_(options), is_former_(layout == proto_layout::former), earlier_(earlier) {}

  result<std::string> write_file(const connect::schema& shape) {
    std::string out(proto_syntax);
    message_scope top{.is_file = true};
    if (const std::string package = package_for(shape.name()); !is_former_ && !package.empty()) {
      out += fmt::format("package {};\n", package);
      top.path = "." + package;
    }
    MOLDAU_TRY(define_message(shape, top));
    for (const std::string_view path : imports_) out += fmt::format("import \"{}\";\n", path);
    return out + top.messages;
  }

 private:
  struct message_scope {
    bool is_file = false;
    /// The absolute name.
    std::string path = {};
    std::string messages = {};
    std::string fields = {};
    /// Fields and messages share a namespace.
    std::set<std::string> field_names = {};
    std::set<std::string> message_names = {};
    std::vector<std::pair<connect::schema, std::string>> defined = {};
    int last_number = 0;
    /// The same message in the earlier file, and the numbers of its fields that remain.
    const protobuf::pb::Descriptor* earlier = nullptr;
    std::set<int> kept_numbers = {};
  };

  void find_earlier_message(const std::string& name, const message_scope& in, message_scope& own) const {
    if (earlier_ != nullptr && in.is_file) own.earlier = earlier_->FindMessageTypeByName(name);
    if (in.earlier != nullptr) own.earlier = in.earlier->FindNestedTypeByName(name);
    if (own.earlier == nullptr) return;
    for (int i = 0; i < own.earlier->field_count(); ++i) {
      own.last_number = std::max(own.last_number, own.earlier->field(i)->number());
    }
    for (int i = 0; i < own.earlier->reserved_range_count(); ++i) {
      own.last_number = std::max(own.last_number, own.earlier->reserved_range(i)->end - 1);
    }
  }

  /// A later field must not take a dropped field's number, and a registry refuses a version that lacks a message.
  void keep_dropped_parts(message_scope& own) {
    if (own.earlier == nullptr) return;
    std::set<std::pair<int, int>> reserved;
    for (int i = 0; i < own.earlier->reserved_range_count(); ++i) {
      reserved.emplace(own.earlier->reserved_range(i)->start, own.earlier->reserved_range(i)->end - 1);
    }
    for (int i = 0; i < own.earlier->field_count(); ++i) {
      const int number = own.earlier->field(i)->number();
      if (!own.kept_numbers.contains(number)) reserved.emplace(number, number);
    }
    for (const auto& [first, last] : reserved) own.fields += fmt::format("reserved {} to {};\n", first, last);
    for (int i = 0; i < own.earlier->nested_type_count(); ++i) {
      const protobuf::pb::Descriptor& nested = *own.earlier->nested_type(i);
      if (nested.options().map_entry() || own.message_names.contains(nested.name())) continue;
      own.messages += protobuf::without_aliases(nested.DebugString());
      for (int k = 0; k < earlier_->dependency_count(); ++k) imports_.insert(earlier_->dependency(k)->name());
    }
  }

  /// The part of a schema's metadata that an option holds.
  struct meta_choice {
    bool has_identity;
    bool has_parameters;
    bool marks_map;
  };

  std::string simple_name(const connect::schema& shape) {
    if (shape.name().empty()) return fmt::format("{}{}", protobuf::default_message_name, ++unnamed_);
    return scrubbed_name(shape.name().substr(shape.name().rfind('.') + 1));
  }

  std::string claim_name(const std::string& base, message_scope& in) const {
    // The former layout refers to a message by its bare name, which must not be a keyword.
    const bool needs_suffix = is_former_
                                  ? base[0] >= 'a' && base[0] <= 'z'
                                  : in.field_names.contains(base) || (in.path.empty() && is_builtin_package(base));
    std::string name = needs_suffix ? base + "Message" : base;
    for (int number = 2; in.field_names.contains(name) || !in.message_names.insert(name).second; ++number) {
      name = base + std::to_string(number);
    }
    return name;
  }

  [[nodiscard]] bool share_message(const connect::schema& a, const connect::schema& b) const {
    if (is_former_) return a == b;
    return !a.name().empty() && a.name() == b.name() && a.version() == b.version() &&
           a.parts().fields == b.parts().fields;
  }

  /// Returns the name by which fields refer to it.
  result<std::string> define_message(const connect::schema& shape, message_scope& in) {
    const walk_budget::level level(budget_);
    budget_.spend(shape.field_count());
    if (budget_.is_exhausted()) return too_complex_for_connect();
    for (const auto& [known, its_name] : in.defined) {
      if (share_message(known, shape)) return its_name;
    }
    const std::string name = claim_name(simple_name(shape), in);
    message_scope own{.path = in.path + "." + name};
    for (std::size_t i = 0; i < shape.field_count(); ++i) own.field_names.emplace(shape.field_name(i));
    find_earlier_message(name, in, own);
    MOLDAU_TRY(add_fields(shape, false, own));
    keep_dropped_parts(own);
    // Fields that share a message may differ in their parameters.
    const std::string meta =
        metadata(shape, {.has_identity = true, .has_parameters = is_former_ || in.is_file, .marks_map = false});
    in.messages += fmt::format("message {} {{\n{}{}{}}}\n", name,
                               meta.empty() ? "" : fmt::format("option (confluent.message_meta) = {};\n", meta),
                               own.messages, own.fields);
    return in.defined.emplace_back(shape, is_former_ ? name : own.path).second;
  }

  /// Returns the absolute name of the message for a map's entries.
  result<std::string> define_entry(const connect::schema& map, message_scope& in) {
    const walk_budget::level level(budget_);
    if (budget_.is_exhausted()) return too_complex_for_connect();
    if (map.keys().type() == schema_type::array || map.keys().type() == schema_type::map) {
      return invalid_schema("Protobuf has no lists or maps as keys of maps");
    }
    const std::string name = claim_name(upper_camel_case(simple_name(map)) + "Entry", in);
    message_scope own{.path = in.path + "." + name, .field_names = {"key", "value"}};
    MOLDAU_TRY(add_field("key", map.keys(), false, own));
    MOLDAU_TRY(add_field("value", map.items(), false, own));
    in.messages += fmt::format("message {} {{\n{}{}}}\n", name, own.messages, own.fields);
    return own.path;
  }

  result<void> add_fields(const connect::schema& shape, bool is_oneof, message_scope& to) {
    for (std::size_t i = 0; i < shape.field_count(); ++i) {
      const connect::schema& its = shape.field_type(i);
      if (!is_oneof && its.type() == schema_type::structure && its.name().starts_with(protobuf::oneof_struct_prefix)) {
        to.fields +=
            fmt::format("oneof {} {{\n", scrubbed_name(its.name().substr(protobuf::oneof_struct_prefix.size())));
        MOLDAU_TRY(add_fields(its, true, to));
        to.fields += "}\n";
      } else if (const auto added = add_field(shape.field_name(i), its, is_oneof, to); !added) {
        return in_field(shape.field_name(i), added.error());
      }
    }
    return {};
  }

  result<void> add_field(std::string_view name, const connect::schema& shape, bool is_in_oneof, message_scope& to) {
    if (!options_.scrubs_names && scrubbed_name(name) != name) {
      return invalid_schema("that isn't a valid name in Protobuf; set scrub.invalid.names=true");
    }
    if (shape.type() == schema_type::map && !is_former_) {
      MOLDAU_TRY_ASSIGN(const std::string entry, define_entry(shape, to));
      // Readers know the entries of unnamed maps by their name.
      const bool needs_mark = !shape.name().empty() || !entry.ends_with("Entry");
      append_field("repeated " + entry, name,
                   metadata(shape, {.has_identity = true, .has_parameters = true, .marks_map = needs_mark}), to);
      return {};
    }
    const bool is_container = shape.type() == schema_type::array || shape.type() == schema_type::map;
    const connect::schema& single = is_container ? shape.items() : shape;
    MOLDAU_TRY_ASSIGN(std::string type, type_name(single, to));
    if (shape.type() == schema_type::array) {
      type.insert(0, "repeated ");
    } else if (shape.type() == schema_type::map) {
      MOLDAU_TRY_ASSIGN(const std::string key, type_name(shape.keys(), to));
      type = fmt::format("map<{}, {}>", key, type);
    } else if (const proto_scalar* const scalar = proto_scalar_of(shape);
               scalar && shape.is_optional() && !is_in_oneof) {
      if (options_.wraps_optional) {
        type = imported("google/protobuf/wrappers.proto", fmt::format(".google.protobuf.{}", scalar->wrapper));
      } else if (options_.marks_optional) {
        type.insert(0, "optional ");
      }
    }
    const bool is_message = single.type() == schema_type::structure;
    append_field(
        type, name,
        metadata(single,
                 {.has_identity = !is_message, .has_parameters = !is_message || !is_former_, .marks_map = false}),
        to);
    return {};
  }

  static void append_field(std::string_view type, std::string_view name, std::string_view meta, message_scope& to) {
    const auto* const known = to.earlier != nullptr ? protobuf::find_field(*to.earlier, scrubbed_name(name)) : nullptr;
    if (known != nullptr) to.kept_numbers.insert(known->number());
    to.fields +=
        fmt::format("{} {} = {}{};\n", type, scrubbed_name(name), known != nullptr ? known->number() : ++to.last_number,
                    meta.empty() ? "" : fmt::format(" [(confluent.field_meta) = {}]", meta));
  }

  result<std::string> type_name(const connect::schema& shape, message_scope& in) {
    if (const proto_scalar* const scalar = proto_scalar_of(shape)) return std::string(scalar->type);
    switch (kind_of_values(shape)) {
      case value_kind::decimal:
        return imported("confluent/type/decimal.proto", ".confluent.type.Decimal");
      case value_kind::date:
        return imported("google/type/date.proto", ".google.type.Date");
      case value_kind::time:
        return imported("google/type/timeofday.proto", ".google.type.TimeOfDay");
      case value_kind::timestamp:
        return imported("google/protobuf/timestamp.proto", ".google.protobuf.Timestamp");
      case value_kind::structure:
        return define_message(shape, in);
      default:
        return invalid_schema(is_former_ ? "Protobuf has no lists or maps inside lists or maps"
                                         : "Protobuf has no lists or maps inside lists");
    }
  }

  std::string imported(std::string_view path, std::string type) {
    imports_.insert(path);
    return type;
  }

  /// The value of a `confluent.Meta` option; empty if there is nothing to say.
  std::string metadata(const connect::schema& shape, const meta_choice& choice) {
    std::string params;
    const auto add = [&](std::string_view name, std::string_view text) {
      params +=
          fmt::format("{}{{key: {}, value: {}}}", params.empty() ? "" : ", ", proto_literal(name), proto_literal(text));
    };
    if (shape.type() == schema_type::int8) add("connect.type", "int8");
    if (shape.type() == schema_type::int16) add("connect.type", "int16");
    if (choice.marks_map) add("connect.type", "map");
    const bool is_plain = kind_of_values(shape) == static_cast<value_kind>(shape.type());
    if (options_.has_metadata && is_plain && choice.has_identity) {
      if (!shape.name().empty()) add("connect.name", shape.name());
      if (shape.version()) add("connect.version", std::to_string(*shape.version()));
    }
    const bool is_decimal = kind_of_values(shape) == value_kind::decimal;
    for (const auto& each : shape.parameters()) {
      std::string_view name = connect::detail::view(each.name);
      if (is_decimal && !is_former_ && name == precision_parameter) name = "precision";
      const bool is_needed = is_former_ ? !is_plain : is_decimal && (name == "precision" || name == "scale");
      if (choice.has_parameters && (options_.has_metadata || is_needed)) add(name, connect::detail::view(each.value));
    }
    return params.empty() ? "" : imported("confluent/meta.proto", fmt::format("{{params: [{}]}}", params));
  }

  const connect_options& options_;
  const bool is_former_;
  const protobuf::pb::FileDescriptor* const earlier_;
  walk_budget budget_{connect_types_max};
  std::set<std::string_view> imports_;
  int unnamed_ = 0;
};

}  // namespace

result<std::string> protobuf_text_for(const connect::schema& shape, const connect_options& options) {
  if (!shape) return invalid_schema("data needs a schema to become Protobuf");
  if (const proto_scalar* const scalar = proto_scalar_of(shape)) {
    return fmt::format("{}{}{}", proto_syntax, wrappers_package, wrapper_message(*scalar));
  }
  if (shape.type() != schema_type::structure) return invalid_schema("Protobuf needs a struct, a number, text or bytes");
  return proto_text_writer(options, proto_layout::confluent).write_file(shape);
}

std::optional<definition> alternative_protobuf_definition(const connect::schema& shape,
                                                          const connect_options& options) {
  if (shape && proto_scalar_of(shape) != nullptr)
    return definition{.type = format::protobuf, .text = all_wrappers_text()};
  if (!shape || shape.type() != schema_type::structure) return std::nullopt;
  auto text = proto_text_writer(options, proto_layout::former).write_file(shape);
  if (!text) return std::nullopt;
  return definition{.type = format::protobuf, .text = *std::move(text)};
}

std::optional<definition> protobuf_successor(const definition& latest, const connect::schema& shape,
                                             const connect_options& options) {
  if (!shape || shape.type() != schema_type::structure || latest.type != format::protobuf) return std::nullopt;
  const auto earlier = protobuf::file::parse(latest.text, {});
  if (!earlier) return std::nullopt;
  auto text = proto_text_writer(options, proto_layout::confluent, &(*earlier)->descriptor()).write_file(shape);
  if (!text) return std::nullopt;
  return definition{.type = format::protobuf, .text = *std::move(text)};
}

std::string_view protobuf::wrapper_name(value_kind kind) {
  const auto index = static_cast<std::size_t>(kind);
  return index < proto_scalars.size() ? proto_scalars[index].wrapper : std::string_view();
}

}  // namespace moldau::schema
