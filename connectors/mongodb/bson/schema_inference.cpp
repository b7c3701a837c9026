#include "mongodb/bson/schema_inference.hpp"

#include "core/values/copy_marks.hpp"
#include "core/values/inferred_types.hpp"
#include "core/values/logical_types.hpp"
#include "moldau/connect/utf8.hpp"
#include "mongodb/bson/scalars.hpp"

namespace moldau::connectors::mongodb {
namespace {

/// A schema takes some fifty times the bytes of its signature.
constexpr std::size_t cached_signature_bytes_max = 256U << 10U;

/// The types that a place in a document has had. Types that map to one schema share a `bson_type`.
struct shape {
  /// Null while only nulls were seen.
  bson_type type = bson_type::null;
  std::int32_t scale = 0;
  bool is_mixed = false;
  bool has_wide_integer = false;
  std::string_view name = {};
  /// A document's fields, or the one shape of an array's items.
  std::vector<shape> children = {};
};

std::int32_t decimal128_scale(std::string_view bytes) {
  constexpr std::int32_t exponent_bias = 6176;
  const auto high = load_number<std::uint64_t>(bytes.substr(8));
  const unsigned shift = (high >> 61U & 3U) == 3 ? 47 : 49;
  return exponent_bias - static_cast<std::int32_t>(high >> shift & 0x3fffU);
}

bson_type inferred_type(bson_type type, inference_rules rules) {
  switch (type) {
    case bson_type::timestamp:
      return bson_type::date;
    case bson_type::decimal128:
      return rules.style == inference_style::mongodb || rules.keeps_types ? type : bson_type::string;
    case bson_type::regex:
      return rules.style == inference_style::debezium ? type : bson_type::string;
    case bson_type::float64:
    case bson_type::document:
    case bson_type::array:
    case bson_type::binary:
    case bson_type::boolean:
    case bson_type::date:
    case bson_type::null:
    case bson_type::int32:
    case bson_type::int64:
      return type;
    default:
      return bson_type::string;
  }
}

/// Whether it is an integer that a double may not hold exactly.
bool is_wide_integer(const bson_view& one) {
  constexpr std::int64_t exact_max = std::int64_t{1} << 53U;
  return one.type == bson_type::int64 && (one.integer() > exact_max || one.integer() < -exact_max);
}

/// 0 for other types. A number of a higher rank holds those of a lower one, except for wide integers.
int number_rank(bson_type type) {
  return type == bson_type::int32 ? 1 : type == bson_type::int64 ? 2 : type == bson_type::float64 ? 3 : 0;
}

void append_signature(std::string& to, const bson_view& one) {
  to.push_back(static_cast<char>(one.type));
  if (one.type == bson_type::int64) to.push_back(is_wide_integer(one) ? 'w' : 'n');
  if (one.type == bson_type::decimal128) append_number(to, decimal128_scale(one.bytes));
  if (!one.is_document() && !one.is_array()) return;
  std::size_t previous = to.size();
  for (const bson_view& child : one) {
    const std::size_t start = to.size();
    append_signature(to, child);
    if (one.is_document()) {
      to.append(child.name).push_back('\0');
    } else if (to.compare(previous, start - previous, to, start) == 0) {
      // Equal items in a row count once.
      to.resize(start);
    } else {
      previous = start;
    }
  }
  to.push_back('\0');
}

void merge_into(shape& into, const bson_view& one, inference_rules rules) {
  const bson_type type = inferred_type(one.type, rules);
  if (type == bson_type::null || into.is_mixed) return;
  into.has_wide_integer = into.has_wide_integer || is_wide_integer(one);
  if (number_rank(type) > 0 && number_rank(into.type) > 0) {
    if (number_rank(type) > number_rank(into.type)) into.type = type;
    into.is_mixed = into.type == bson_type::float64 && into.has_wide_integer;
    if (into.is_mixed) into.type = bson_type::string;
    return;
  }
  const bool has_scale = type == bson_type::decimal128 && rules.style == inference_style::mongodb;
  const std::int32_t scale = has_scale ? decimal128_scale(one.bytes) : 0;
  into.is_mixed = into.type != bson_type::null && (into.type != type || into.scale != scale);
  into.type = into.is_mixed ? bson_type::string : type;
  into.scale = scale;
  if (into.is_mixed) return;
  if (one.is_array()) into.children.resize(1);
  for (const bson_view& child : one) {
    auto place = one.is_array() ? into.children.begin() : std::ranges::find(into.children, child.name, &shape::name);
    if (place == into.children.end()) place = into.children.insert(place, shape{.name = child.name});
    merge_into(*place, child, rules);
  }
}

result<schema> schema_of(const shape& from, const std::string& path, inference_rules rules);

result<schema_parts> structure_parts(const shape& from, const std::string& path, inference_rules rules) {
  const bool is_mongodb = rules.style == inference_style::mongodb;
  schema_parts out{.type = schema_type::structure, .name = is_mongodb || !from.children.empty() ? path : ""};
  // By the place in the schema.
  std::map<std::string, const shape*> fields;
  for (const shape& field : from.children) {
    if (!connect::is_utf8(field.name)) return bad_data("The document has a field name that isn't UTF-8");
    const std::string by_name = field.name == "_id" ? "" : " " + std::string(field.name);
    fields[is_mongodb ? by_name : std::to_string(1'000'000'000 + fields.size())] = &field;
  }
  for (const auto& [place, field] : fields) {
    std::string child_path(field->name);
    if (!is_mongodb) child_path.insert(0, (path.empty() ? "null" : path) + ".");
    if (is_mongodb && path != "default" && field->name != "_id") child_path.insert(0, path + "_");
    MOLDAU_TRY_ASSIGN(schema type, schema_of(*field, child_path, rules));
    out.fields.emplace_back(field->name, std::move(type));
  }
  return out;
}

result<schema> schema_of(const shape& from, const std::string& path, inference_rules rules) {
  if (from.is_mixed && rules.style == inference_style::debezium) {
    return bad_data("The items of an array have different types at " + path + "; set array.encoding=document");
  }
  switch (from.type) {
    case bson_type::document: {
      MOLDAU_TRY_ASSIGN(schema_parts parts, structure_parts(from, path, rules));
      parts.is_optional = true;
      return schema(parts);
    }
    case bson_type::array: {
      MOLDAU_TRY_ASSIGN(const schema items, schema_of(from.children.front(), path, rules));
      return schema::array(items).named(rules.style == inference_style::mongodb ? path : "").optional();
    }
    case bson_type::regex:
      return schema::structure("io.debezium.mongodb.regex")
          .field("regex", schema::string().optional())
          .field("options", schema::string().optional())
          .optional();
    case bson_type::decimal128:
      if (rules.style == inference_style::mongodb) return schema::decimal(from.scale).optional();
      return schema::structure("io.debezium.data.VariableScaleDecimal")
          .field("scale", schema::int32())
          .field("value", schema::bytes())
          .optional();
    case bson_type::null:
      return (rules.keeps_types ? schema::string().parameter(values::unknown_type_parameter, "true") : schema::string())
          .optional();
    case bson_type::date:
      return (rules.keeps_types ? schema::timestamp().parameter(values::utc_parameter, "true") : schema::timestamp())
          .optional();
    case bson_type::float64:
      return schema::float64().optional();
    case bson_type::binary:
      return schema::bytes().optional();
    case bson_type::boolean:
      return schema::boolean().optional();
    case bson_type::int32:
      return schema::int32().optional();
    case bson_type::int64:
      return schema::int64().optional();
    default:
      return schema::string().optional();
  }
}

}  // namespace

result<schema> schema_inference::infer(const bson_view& document, std::string_view name) {
  std::string signature;
  append_signature(signature, document);
  signature.append(name);
  if (const auto known = by_signature_.find(signature); known != by_signature_.end()) return known->second;

  shape whole;
  merge_into(whole, document, rules_);
  MOLDAU_TRY_ASSIGN(schema_parts parts, structure_parts(whole, std::string(name), rules_));
  parts.name = name;
  // Keys have no name, and MongoDB's own source is known by its names.
  if (rules_.keeps_types && rules_.style == inference_style::debezium && !name.empty()) {
    parts.parameters.emplace_back(values::inferred_schema_parameter, "true");
  }
  signature_bytes_ += signature.size();
  if (signature_bytes_ > cached_signature_bytes_max) {
    by_signature_.clear();
    signature_bytes_ = signature.size();
  }
  return by_signature_[signature] = schema(parts);
}

}  // namespace moldau::connectors::mongodb
