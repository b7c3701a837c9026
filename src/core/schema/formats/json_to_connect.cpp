#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <unordered_map>
#include <utility>

#include "core/schema/formats/formats.hpp"
#include "core/schema/formats/json_document.hpp"
#include "core/schema/formats/text_budget.hpp"
#include "core/schema/limits.hpp"
#include "core/values/base64.hpp"
#include "core/values/java_text.hpp"
#include "core/values/json.hpp"
#include "core/values/json_nesting.hpp"
#include "moldau/connect/decimal.hpp"

namespace moldau::schema::json {

using connect::schema_type;
using connect::value;
using connect::value_kind;

namespace {

std::unexpected<error> wrong_json_type() {
  return invalid_data("the JSON value doesn't have the type that its schema says");
}

/// The texts of the values in a valid JSON array or object.
std::vector<std::string_view> split_values(std::string_view text) {
  std::vector<std::string_view> out;
  values::json_nesting nesting;
  std::size_t start = 0;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const char letter = text[i];
    if (!nesting.add(letter)) continue;
    if (letter == '{' || letter == '[' || letter == ':') {
      if (nesting.depth() == 1) start = i + 1;
    } else if (letter == ',' ? nesting.depth() == 1 : (letter == '}' || letter == ']') && nesting.depth() == 0) {
      const std::string_view found = connect::detail::trim(text.substr(start, i - start));
      if (!found.empty()) out.push_back(found);
      start = i + 1;
    }
  }
  return out;
}

/// A JSON value, which is null if it is absent. It has its original text where the plan needs that.
struct json_part {
  const value* json = nullptr;
  std::string_view text = {};
};

/// The items of an array, or the values of an object.
class json_parts {
 public:
  [[nodiscard]] static result<json_parts> of(const json_part& whole, bool needs_text) {
    json_parts out;
    out.whole_ = whole.json;
    if (!needs_text) return out;
    out.texts_ = split_values(whole.text);
    if (out.texts_.size() != out.size()) return invalid_data("an object has a property twice");
    return out;
  }

  [[nodiscard]] std::size_t size() const { return whole_->items().size() + whole_->map_size(); }
  [[nodiscard]] json_part at(std::size_t index) const {
    return {.json = whole_->kind() == value_kind::map ? &whole_->map_value(index) : &whole_->items()[index],
            .text = texts_.empty() ? std::string_view() : texts_[index]};
  }
  /// `likely` is the position to try first.
  [[nodiscard]] json_part find(std::string_view name, std::size_t likely) const {
    if (likely < whole_->map_size() && whole_->map_key(likely).text() == name) return at(likely);
    for (std::size_t i = 0; i < whole_->map_size(); ++i) {
      if (whole_->map_key(i).text() == name) return at(i);
    }
    return {};
  }

 private:
  const value* whole_ = nullptr;
  std::vector<std::string_view> texts_;
};

/// Whether `nearest` is the JSON number, or is printed with the same digits.
bool is_same_number(const value& json, double nearest) {
  if (json.kind() == value_kind::float64 || json.kind() == value_kind::string) return true;
  if (json.kind() == value_kind::int64 && number_of(json) == static_cast<long double>(nearest)) return true;
  const auto given = connect::parse_decimal(values::java_text(json));
  const auto printed = given ? connect::parse_decimal(values::java_double(nearest), given->scale()) : given;
  return printed && *printed == *given;
}

/// Whether a converter would have written the value like this for that branch.
bool is_natural_branch(const connect::schema& branch, const value& json) {
  switch (kind_of_values(branch)) {
    case value_kind::float32:
    case value_kind::float64:
      return json.kind() == value_kind::float64 || json.kind() == value_kind::decimal;
    case value_kind::structure:
      for (std::size_t i = 0; !is_union(branch) && i < branch.field_count(); ++i) {
        if (json.find(branch.field_name(i)) == nullptr) return false;
      }
      return is_union(branch) || json.map_size() == branch.field_count();
    default:
      return !is_any_json(branch) && (json.kind() != value_kind::float64 || branch.type() == schema_type::bytes);
  }
}

class json_value_reader {
 public:
  json_value_reader(const document& of, bool replaces_null, text_budget& defaults, bool* has_undeclared)
      : document_(of), replaces_null_(replaces_null), defaults_(defaults), has_undeclared_(has_undeclared) {}

  result<value> read(const connect_plan& plan, const json_part& from) const {
    const connect::schema& shape = plan.shape;
    const value* const json = from.json;
    if (json == nullptr || json->is_null()) {
      if (const auto instead = shape.default_value(); instead && (json == nullptr || replaces_null_)) {
        defaults_.spend(*instead);
        MOLDAU_TRY(defaults_.check_data());
        return *instead;
      }
      return shape.is_optional() ? result<value>() : invalid_data("it is required, but null or absent");
    }
    if (is_any_json(shape)) return value(from.text);
    switch (const value_kind kind = kind_of_values(shape)) {
      case value_kind::boolean:
      case value_kind::string:
        return json->kind() == kind ? result<value>(*json) : wrong_json_type();
      case value_kind::float32:
      case value_kind::float64:
        return read_float(plan, *json);
      case value_kind::bytes:
      case value_kind::decimal:
        return read_bytes(shape, from);
      case value_kind::array:
        return read_array(plan, from);
      case value_kind::map:
        return read_map(plan, from);
      case value_kind::structure:
        return is_union(shape) ? read_union(plan, from) : read_object(plan, from);
      default:
        if (json->kind() == value_kind::int64) return integer_as(kind, json->integer());
        if (json->kind() != value_kind::float64 || type_of(*json) != integer_type || std::abs(json->number()) > 9e15) {
          return wrong_json_type();
        }
        return integer_as(kind, static_cast<std::int64_t>(json->number()));
    }
  }

 private:
  struct fitting_branch {
    std::size_t index;
    value content;
  };

  static result<value> read_float(const connect_plan& plan, const value& json) {
    const std::string_view text = json.text();
    std::optional<double> number = number_of(json);
    if (text == "NaN" || text == "Infinity" || text == "-Infinity") number = connect::detail::parse<double>(text);
    if (!number) return wrong_json_type();
    if (plan.keeps_digits && !is_same_number(json, *number)) {
      return invalid_data("a number has more digits than Connect's float64 holds");
    }
    if (plan.shape.type() == schema_type::float64) return value(*number);
    // Rounding to a double first can end at the neighbouring float.
    const float narrow = connect::detail::parse<float>(values::java_text(json)).value_or(static_cast<float>(*number));
    return std::isinf(narrow) && std::isfinite(*number) ? wrong_json_type() : result<value>(narrow);
  }

  static result<value> read_bytes(const connect::schema& shape, const json_part& from) {
    const value& json = *from.json;
    const bool is_decimal = kind_of_values(shape) == value_kind::decimal;
    if (is_decimal && number_of(json)) return connect::parse_decimal(from.text, shape.scale());
    const auto bytes = json.kind() == value_kind::string ? values::from_base64(json.text()) : std::nullopt;
    if (!bytes || (is_decimal && bytes->empty())) return wrong_json_type();
    return is_decimal ? value::decimal(as_bytes(*bytes), shape.scale()) : value::bytes(as_bytes(*bytes));
  }

  result<value> read_array(const connect_plan& plan, const json_part& from) const {
    if (from.json->kind() != value_kind::array) return wrong_json_type();
    MOLDAU_TRY_ASSIGN(const json_parts parts, json_parts::of(from, plan.needs_text));
    std::vector<value> items;
    for (std::size_t i = 0; i < parts.size(); ++i) {
      MOLDAU_TRY_ASSIGN(items.emplace_back(), read(plan.children[0], parts.at(i)));
    }
    return value::array(items);
  }

  result<value> read_map(const connect_plan& plan, const json_part& from) const {
    const bool is_object = from.json->kind() == value_kind::map;
    if (is_object ? plan.children[0].needs_text : from.json->kind() != value_kind::array) return wrong_json_type();
    MOLDAU_TRY_ASSIGN(const json_parts parts, json_parts::of(from, plan.needs_text));
    std::vector<value::entry> entries(parts.size());
    for (std::size_t i = 0; i < parts.size(); ++i) {
      json_part key;
      json_part item = parts.at(i);
      if (is_object) {
        key.json = &from.json->map_key(i);
      } else {
        if (item.json->kind() != value_kind::map) return wrong_json_type();
        MOLDAU_TRY_ASSIGN(const json_parts entry, json_parts::of(item, plan.needs_text));
        key = entry.find("key", 0);
        item = entry.find("value", 1);
        if (entry.size() > std::size_t{key.json != nullptr} + std::size_t{item.json != nullptr}) {
          return invalid_data("an entry of a map has more than a key and a value");
        }
      }
      MOLDAU_TRY_ASSIGN(entries[i].first, read(plan.children[0], key));
      MOLDAU_TRY_ASSIGN(entries[i].second, read(plan.children[1], item));
    }
    return value::map(entries);
  }

  /// Of the branches that can hold the value, those count whose schema accepts it, and then the natural ones. The
  /// record is refused if those that remain would give different values.
  result<value> read_union(const connect_plan& plan, const json_part& from) const {
    if (has_undeclared_ != nullptr) {
      // A branch that declares all properties comes first.
      if (auto got = json_value_reader(document_, replaces_null_, defaults_, nullptr).read_union(plan, from))
        return got;
    }
    std::vector<fitting_branch> fitting;
    for (std::size_t i = 0; i < plan.children.size(); ++i) {
      const connect_plan& branch = plan.children[i];
      if (is_any_json(branch.shape) && (branch.types & type_of(*from.json)) == 0) continue;
      if (auto got = read(branch, from)) fitting.push_back({i, *std::move(got)});
    }
    if (fitting.empty()) return invalid_data("the JSON value fits no branch of its union without a loss");
    const auto prefer = [&](const auto& is_preferred) {
      if (fitting.size() == 1) return;
      std::vector<fitting_branch> preferred;
      for (const fitting_branch& each : fitting) {
        if (is_preferred(plan.children[each.index])) preferred.push_back(each);
      }
      if (!preferred.empty()) fitting = std::move(preferred);
    };
    prefer([&](const connect_plan& branch) {
      const auto valid = validate(document_, branch.branch, *from.json);
      // A keyword that can't be checked excludes nothing.
      return valid || valid.error().code == errc::invalid_argument;
    });
    prefer([&](const connect_plan& branch) { return is_natural_branch(branch.shape, *from.json); });
    for (std::size_t i = 1; i < fitting.size(); ++i) {
      if (fitting[i].content != fitting[0].content) {
        return invalid_data("the JSON value fits more than one branch of its union");
      }
    }
    std::vector<value> fields(fitting[0].index);
    fields.push_back(fitting[0].content);
    return value::structure(plan.shape, fields);
  }

  result<value> read_object(const connect_plan& plan, const json_part& from) const {
    const value& json = *from.json;
    if (json.kind() != value_kind::map) return wrong_json_type();
    MOLDAU_TRY_ASSIGN(const json_parts parts, json_parts::of(from, plan.needs_text));
    const connect::schema& shape = plan.shape;
    std::vector<json_part> given(shape.field_count());
    std::vector<std::size_t> undeclared;
    std::unordered_map<std::string_view, std::size_t> positions;
    for (std::size_t i = 0; i < json.map_size(); ++i) {
      const std::string_view name = json.map_key(i).text();
      const bool is_in_place = i < given.size() && shape.field_name(i) == name;
      for (std::size_t k = 0, count = is_in_place || !positions.empty() ? 0 : given.size(); k < count; ++k)
        positions.emplace(shape.field_name(k), k);
      if (is_in_place || positions.contains(name)) {
        given[is_in_place ? i : positions[name]] = parts.at(i);
      } else if (!json.map_value(i).is_null()) {
        undeclared.push_back(i);
      }
    }
    std::vector<value> fields;
    for (std::size_t i = 0; i < shape.field_count(); ++i) {
      auto got = read(plan.children[i], given[i]);
      if (!got) return in_field(shape.field_name(i), got.error());
      fields.push_back(*std::move(got));
    }
    if (undeclared.empty()) return value::structure(shape, fields);
    if (has_undeclared_ == nullptr) {
      return invalid_data(fmt::format("the schema has no property \"{:.200}\", so it would be lost",
                                      json.map_key(undeclared.front()).text()));
    }
    *has_undeclared_ = true;
    connect::schema_parts wider = shape.parts();
    for (const std::size_t i : undeclared) {
      wider.fields.emplace_back(json.map_key(i).text(), connect::schema());
      // Fractions become decimals, as in JSON without a schema.
      MOLDAU_TRY_ASSIGN(fields.emplace_back(),
                        values::parse_json(values::to_json(json.map_value(i)), values::json_fractions::decimal));
    }
    return value::structure(connect::schema(wider), fields);
  }

  const document& document_;
  bool replaces_null_;
  text_budget& defaults_;
  bool* has_undeclared_;
};

}  // namespace

result<value> to_connect(const document& schema, const connect_plan& plan, const value& json, std::string_view text,
                         const connect_options& options, bool* has_undeclared) {
  if (!plan.shape) return json;
  constexpr std::size_t default_bytes_per_byte = 16;
  text_budget defaults(default_bytes_per_byte * text.size());
  auto out = json_value_reader(schema, options.replaces_null, defaults, has_undeclared)
                 .read(plan, {&json, connect::detail::trim(text)});
  // A union passes over a branch that fails.
  MOLDAU_TRY(defaults.check_data());
  return out;
}

}  // namespace moldau::schema::json
