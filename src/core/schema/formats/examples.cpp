#include "core/schema/formats/examples.hpp"

#include <algorithm>
#include <vector>

#include "core/schema/avro_types.hpp"
#include "core/schema/formats/json_document.hpp"
#include "core/schema/formats/protobuf_file.hpp"
#include "core/values/base64.hpp"
#include "core/values/json.hpp"

namespace moldau::schema {
namespace {

using connect::value;
using example_members = std::vector<value::entry>;

/// Ends an example at a type that contains itself, and after a screenful of values.
class example_walk {
 public:
  /// The result of `make`, or null if the example ends here.
  template <typename Make>
  value enter(const void* type, const Make& make) {
    constexpr std::size_t values_max = 1000;
    constexpr std::size_t depth_max = 32;
    if (++values_ > values_max || path_.size() == depth_max || std::ranges::count(path_, type) > 0) return {};
    path_.push_back(type);
    value out = make();
    path_.pop_back();
    return out;
  }

 private:
  std::vector<const void*> path_;
  std::size_t values_ = 0;
};

value example_list(const value& item) {
  return value::array(item.is_null() ? std::vector<value>() : std::vector<value>{item});
}

value avro_example(const avro::type& of, example_walk& walk);

value avro_union_example(const avro::type& of, example_walk& walk) {
  for (const avro::type* branch : of.branches) {
    value inner = avro_example(*branch, walk);
    if (!inner.is_null()) return of.is_simple_union() ? inner : value::map({{branch->label(), inner}});
  }
  return {};
}

value avro_example(const avro::type& of, example_walk& walk) {
  constexpr std::size_t fixed_bytes_max = 256;
  return walk.enter(&of, [&]() -> value {
    if (of.scale) return "0";
    example_members members;
    switch (of.kind) {
      case avro::kind::null:
        return {};
      case avro::kind::boolean:
        return false;
      case avro::kind::bytes:
      case avro::kind::string:
        return "";
      case avro::kind::fixed:
        return values::to_base64(as_bytes(std::string(std::min(of.size_bytes, fixed_bytes_max), '\0')));
      case avro::kind::enumeration:
        return of.symbols.empty() ? value() : value(of.symbols.front());
      case avro::kind::array:
        return example_list(avro_example(*of.items, walk));
      case avro::kind::union_of:
        return avro_union_example(of, walk);
      case avro::kind::record:
      case avro::kind::map:
        for (const avro::field& each : of.fields) members.emplace_back(each.name, avro_example(*each.type, walk));
        return value::map(members);
      default:
        return std::int32_t{0};
    }
  });
}

value json_schema_example(const json::document& in, const json::node& of, example_walk& walk) {
  return walk.enter(of.json, [&]() -> value {
    for (const std::string_view keyword : {"const", "default"}) {
      if (of.has(keyword)) return of[keyword];
    }
    if (!of["enum"].items().empty()) return of["enum"].items().front();
    if (of.has("$ref")) {
      const auto target = in.resolve(of);
      return target ? json_schema_example(in, *target, walk) : value();
    }
    const value& properties = of["properties"];
    example_members members;
    for (std::size_t i = 0; i < properties.map_size(); ++i) {
      const value inner = json_schema_example(in, of.at(properties.map_value(i)), walk);
      if (!inner.is_null()) members.emplace_back(properties.map_key(i), inner);
    }
    if (!members.empty()) return value::map(members);
    for (const std::string_view keyword : {"oneOf", "anyOf", "allOf"}) {
      for (const value& branch : of[keyword].items()) {
        if (value inner = json_schema_example(in, of.at(branch), walk); !inner.is_null()) return inner;
      }
    }
    const json::type_set types = json::allowed_types(of);
    if ((types & json::object_type) != 0) return value::map(members);
    if ((types & json::array_type) != 0) return example_list(json_schema_example(in, json::item_schema(of, 0), walk));
    if ((types & json::string_type) != 0) return "";
    if ((types & json::number_types) != 0) return of.has("minimum") ? of["minimum"] : value(std::int32_t{0});
    return (types & json::boolean_type) != 0 ? value(false) : value();
  });
}

value protobuf_example(const google::protobuf::Descriptor& of, example_walk& walk);

value protobuf_field_example(const google::protobuf::FieldDescriptor& of, example_walk& walk) {
  using field = google::protobuf::FieldDescriptor;
  if (of.is_map()) return value::map(example_members());
  if (of.message_type() != nullptr) return protobuf_example(*of.message_type(), walk);
  if (of.enum_type() != nullptr) return of.enum_type()->value(0)->name();
  if (of.cpp_type() == field::CPPTYPE_STRING) return "";
  return of.cpp_type() == field::CPPTYPE_BOOL ? value(false) : value(std::int32_t{0});
}

value protobuf_example(const google::protobuf::Descriptor& of, example_walk& walk) {
  return walk.enter(&of, [&]() -> value {
    // The library's own types have their own JSON.
    if (of.full_name() == "google.protobuf.Timestamp") return "1970-01-01T00:00:00Z";
    if (of.full_name() == "google.protobuf.Duration") return "0s";
    if (protobuf::is_wrapper(of)) return protobuf_field_example(*of.field(0), walk);
    if (of.file()->package() == "google.protobuf") return {};
    example_members members;
    for (int i = 0; i < of.field_count(); ++i) {
      const google::protobuf::FieldDescriptor& field = *of.field(i);
      if (field.containing_oneof() != nullptr && field.index_in_oneof() > 0) continue;
      const value inner = walk.enter(&field, [&] { return protobuf_field_example(field, walk); });
      if (inner.is_null()) continue;
      members.emplace_back(protobuf::without_aliases(field.name()),
                           field.is_repeated() && !field.is_map() ? example_list(inner) : inner);
    }
    return value::map(members);
  });
}

}  // namespace

std::string avro::example_json(const type& of) {
  example_walk walk;
  return values::to_json(avro_example(of, walk));
}

std::string json::example_json(const document& of) {
  example_walk walk;
  return values::to_json(json_schema_example(of, of.root(), walk));
}

std::string protobuf::example_json(const google::protobuf::Descriptor& of) {
  example_walk walk;
  return values::to_json(protobuf_example(of, walk));
}

}  // namespace moldau::schema
