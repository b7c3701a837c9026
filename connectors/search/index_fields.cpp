#include "index_fields.hpp"

#include <fnmatch.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <cstdint>
#include <string_view>
#include <utility>
#include <vector>

#include "core/values/json.hpp"
#include "core/values/logical_types.hpp"
#include "core/values/marked_times.hpp"
#include "documents.hpp"
#include "moldau/connect/connector.hpp"
#include "moldau/connect/decimal.hpp"

namespace moldau::connectors::search {
namespace {

using connect::schema;
using connect::schema_type;
using connect::value;
using connect::value_kind;
using values::logical_kind;
using field_path = std::vector<std::string_view>;

/// A double holds every whole number up to this one.
constexpr std::int64_t exact_double_max = std::int64_t{1} << 53U;

// No type holds both fractions and all 64-bit numbers, so a number without a schema is indexed as both.
constexpr std::string_view any_number =
    R"({"type":"double","fields":{"long":{"type":"long","coerce":false,"ignore_malformed":true}}})";
constexpr std::string_view id_number = R"({"type":"long","fields":{"double":{"type":"double"}}})";
constexpr std::string_view likely_date =
    R"({"type":"date","ignore_malformed":true,"fields":{"keyword":{"type":"keyword","ignore_above":256}}})";

bool is_whole(const value& one) {
  return one.kind() >= value_kind::int8 && one.kind() <= value_kind::int64;
}

bool is_number(const value& one) {
  return (one.kind() >= value_kind::int8 && one.kind() <= value_kind::float64) || one.kind() == value_kind::decimal;
}

bool is_iso_date(const value& text) {
  const std::string_view all = text.text();
  if (all.size() < 10 || all[4] != '-' || (all.size() > 10 && all[10] != 'T')) return false;
  return std::ranges::any_of(std::array{logical_kind::instant, logical_kind::local_timestamp, logical_kind::date},
                             [&](logical_kind kind) { return values::read_time({kind, 9}, text).has_value(); });
}

mapped_field read_field(const value& definition, bool is_open) {
  mapped_field out{
      .definition = definition, .type = std::string(definition["type"].text()), .wanted = {}, .members = {}};
  const auto is_on = [](const value& flag) { return flag.text() == "true" || flag == value(true); };
  out.is_open = definition["dynamic"].is_null() ? is_open : is_on(definition["dynamic"]);
  if (!definition["enabled"].is_null() && !is_on(definition["enabled"])) out.is_open = false;
  const value& members = definition["properties"];
  for (std::size_t i = 0; i < members.map_size(); ++i) {
    out.members.emplace(members.map_key(i).text(), read_field(members.map_value(i), out.is_open));
  }
  return out;
}

void append_additions(std::string& to, const mapped_field& added) {
  if (!added.wanted.empty()) {
    to += added.wanted;
    return;
  }
  to += added.type == "nested" ? R"({"type":"nested","properties":{)" : R"({"properties":{)";
  for (const auto& [name, member] : added.members) {
    if (to.back() != '{') to += ',';
    values::append_json_string(to, name);
    to += ':';
    append_additions(to, member);
  }
  to += "}}";
}

template <typename Float>
std::string shortest_text(Float number) {
  std::array<char, 40> text{};
  return {text.data(), std::to_chars(text.begin(), text.end(), number, std::chars_format::scientific).ptr};
}

std::string number_text(const value& number) {
  if (number.kind() == value_kind::decimal) return connect::decimal_text(number);
  if (number.kind() == value_kind::float32) return shortest_text(static_cast<float>(number.number()));
  return is_whole(number) ? std::to_string(number.integer()) : shortest_text(number.number());
}

/// The digits without the sign, the point, the exponent and the zeros around them.
std::string significant_digits(std::string text) {
  text.resize(std::min(text.size(), text.find_first_of("eE")));
  std::erase_if(text, [](char one) { return one == '-' || one == '.'; });
  text.erase(0, text.find_first_not_of('0'));
  return text.substr(0, text.find_last_not_of('0') + 1);
}

template <typename Float>
bool is_rounded_by(const value& number) {
  const std::string text = number_text(number);
  const auto rounded = connect::detail::parse<Float>(text);
  return rounded && significant_digits(text) != significant_digits(shortest_text(*rounded));
}

bool has_fraction(const value& number, double factor = 1) {
  const double scaled = connect::detail::parse<double>(number_text(number)).value_or(0) * factor;
  return std::abs(scaled - std::round(scaled)) > (factor == 1 ? 0 : std::abs(scaled) * 1e-15);
}

bool loses_digits(const mapped_field& field, const value& number) {
  const std::string& type = field.type;
  if (type == "long" || type == "integer" || type == "short" || type == "byte" || type == "unsigned_long") {
    return !is_whole(number) && has_fraction(number);
  }
  if (type == "float" || type == "half_float") return is_rounded_by<float>(number);
  if (type == "scaled_float") {
    const value& factor = field.definition["scaling_factor"];
    return is_number(factor) && has_fraction(number, connect::detail::parse<double>(number_text(factor)).value_or(1));
  }
  if (type != "double") return false;
  if (is_whole(number)) return number.integer() > exact_double_max || number.integer() < -exact_double_max;
  // Rounding a quotient's 17th digit changes no query, but a rounded id finds its neighbours.
  return number.kind() == value_kind::decimal && !has_fraction(number) && is_rounded_by<double>(number);
}

/// One pass through a document.
class comparison {
 public:
  comparison(const mapped_field& root, bool is_from_mongodb, bool has_compact_maps)
      : root_(root), is_from_mongodb_(is_from_mongodb), has_compact_maps_(has_compact_maps) {}

  /// `known` is null for a field that isn't mapped.
  void visit(const mapped_field* known, const schema& given, const value& one) {
    // The schema of a document describes only that document.
    if (one.is_null() && (!given || is_from_mongodb_)) return;
    const schema type = type_or_own(given, one);
    if (values::logical_type_of(type).kind != logical_kind::none) return visit_leaf(known, type, one);
    if (type ? type.type() == schema_type::array : one.kind() == value_kind::array) {
      const schema item_type = type ? type.items() : type;
      if (one.items().empty()) visit(known, item_type, {});
      for (const value& item : one.items()) visit(known, item_type, item);
    } else if (type ? type.type() >= schema_type::map : one.kind() == value_kind::map) {
      if (known == nullptr || is_object(*known)) visit_members(known, type, one);
    } else {
      visit_leaf(known, type, one);
    }
  }

  index_fields::findings finish() {
    if (!added_.members.empty()) append_additions(found_.additions, added_);
    return std::move(found_);
  }

 private:
  static bool is_object(const mapped_field& one) {
    return one.type.empty() || one.type == "object" || one.type == "nested";
  }

  void visit_members(const mapped_field* known, const schema& type, const value& one) {
    for (std::size_t i = 0; type && i < type.field_count(); ++i) {
      visit_member(known, type.field_name(i), type.field_type(i), i < one.items().size() ? one.items()[i] : value());
    }
    for (std::size_t i = 0; i < one.map_size() && (has_compact_maps_ || !type); ++i) {
      if (one.map_key(i).kind() != value_kind::string) return;
      visit_member(known, one.map_key(i).text(), type ? type.items() : type, one.map_value(i));
    }
  }

  /// The cluster takes "a.b" for the member b of an object a.
  void visit_member(const mapped_field* parent, std::string_view name, const schema& type, const value& one) {
    const std::string_view first = name.substr(0, name.find('.'));
    const mapped_field* known = nullptr;
    if (parent != nullptr) {
      if (const auto found = parent->members.find(first); found != parent->members.end()) known = &found->second;
      if (known == nullptr && !parent->is_open) return;
    }
    path_.push_back(first);
    if (known != nullptr || !has_template(one, false)) {
      if (first.size() == name.size()) {
        visit(known, type, one);
      } else if (known == nullptr || is_object(*known)) {
        visit_member(known, name.substr(first.size() + 1), type, one);
      }
    }
    path_.pop_back();
  }

  void visit_leaf(const mapped_field* known, const schema& type, const value& one) {
    if (known == nullptr) {
      if (!has_template(values::to_readable(type, one), true)) add(choose_mapping(type, one));
      return;
    }
    const logical_kind kind = values::logical_type_of(type).kind;
    const value plain = kind == logical_kind::decimal ? values::to_readable(type, one) : one;
    if (is_number(plain) && loses_digits(*known, plain)) {
      note_loss(*known, "rounds some of its numbers");
    } else if (kind == logical_kind::none && known->type == "date" && !one.text().empty() &&
               known->definition["ignore_malformed"] == value(true) && known->definition["format"].is_null() &&
               !is_iso_date(one)) {
      note_loss(*known, "leaves out texts that are no dates");
    }
  }

  [[nodiscard]] std::string choose_mapping(const schema& type, const value& one) const {
    const bool is_plain_number = is_number(one) && one.kind() != value_kind::decimal;
    if (type && !(is_from_mongodb_ && is_plain_number)) return field_mapping_for(type);
    if (is_plain_number) {
      const std::string_view name = path_.back();
      const bool is_id = name == "id" || name.ends_with("_id") || name.ends_with("Id") || name.ends_with("ID");
      const bool is_large = is_whole(one) && (one.integer() > exact_double_max || one.integer() < -exact_double_max);
      return std::string(is_large || (is_id && is_whole(one)) ? id_number : any_number);
    }
    if (one.kind() == value_kind::decimal) return field_mapping_for(schema::decimal(0));
    if (one.kind() == value_kind::boolean) return field_mapping_for(schema::boolean());
    if (one.kind() == value_kind::bytes) return field_mapping_for(schema::bytes());
    if (values::marked_kind(one) != logical_kind::none) return field_mapping_for(schema::timestamp());
    // MongoDB's dates are marked, or else have a time.
    const bool is_date = is_iso_date(one) && (!is_from_mongodb_ || one.text().size() > 10);
    return is_date ? std::string(likely_date) : field_mapping_for(schema::string());
  }

  /// A template without a name's pattern only counts for a leaf, because it would otherwise cover every object.
  [[nodiscard]] bool has_template(const value& one, bool is_leaf) const {
    const auto matches = [](const value& patterns, std::string_view text) {
      const auto is_match = [&](const value& pattern) {
        return fnmatch(std::string(pattern.text()).c_str(), std::string(text).c_str(), 0) == 0;
      };
      // Elasticsearch also takes a list of patterns.
      return patterns.kind() == value_kind::array ? std::ranges::any_of(patterns.items(), is_match)
                                                  : is_match(patterns);
    };
    return std::ranges::any_of(root_.definition["dynamic_templates"].items(), [&](const value& each) {
      const value rule = each.map_size() == 1 ? each.map_value(0) : value();
      const value& wanted = rule["match_mapping_type"];
      if (!is_leaf && (one.kind() != value_kind::map && one.kind() != value_kind::structure)) return false;
      if (!is_leaf && wanted.is_null() && rule["match"].is_null() && rule["path_match"].is_null()) return false;
      return (wanted.is_null() || one.is_null() || matches(wanted, detected_type(one))) &&
             (rule["match"].is_null() || matches(rule["match"], path_.back())) &&
             (rule["path_match"].is_null() || matches(rule["path_match"], path_text()));
    });
  }

  static std::string_view detected_type(const value& one) {
    if (is_number(one)) return is_whole(one) ? "long" : "double";
    if (one.kind() == value_kind::map || one.kind() == value_kind::structure) return "object";
    return one.kind() == value_kind::boolean ? "boolean" : is_iso_date(one) ? "date" : "string";
  }

  void add(std::string mapping) {
    mapped_field* to = &added_;
    const mapped_field* known = &root_;
    for (const std::string_view name : path_) {
      to = &to->members[std::string(name)];
      if (known == nullptr) continue;
      const auto found = known->members.find(name);
      known = found == known->members.end() ? nullptr : &found->second;
      if (known != nullptr) to->type = known->type;
    }
    // Of an array's items, a large number decides.
    if (to->wanted.empty() || mapping == id_number) to->wanted = std::move(mapping);
  }

  void note_loss(const mapped_field& field, std::string_view effect) {
    const std::string name = path_text();
    const value& others = field.definition["fields"];
    const std::string remedy = others.map_size() > 0
                                   ? "Query " + name + "." + std::string(others.map_key(0).text()) + " for those values"
                                   : "Reindex with a type that holds them";
    found_.losses.try_emplace(name, "is mapped as " + field.type + ", which " + std::string(effect) +
                                        " in searches and aggregations. " + remedy);
  }

  [[nodiscard]] std::string path_text() const {
    std::string out;
    for (const std::string_view name : path_) out.append(out.empty() ? "" : ".").append(name);
    return out;
  }

  const mapped_field& root_;
  bool is_from_mongodb_;
  bool has_compact_maps_;
  field_path path_;
  mapped_field added_;
  index_fields::findings found_;
};

}  // namespace

index_fields::index_fields(const value& mapping) : root_(read_field(mapping, true)) {}

index_fields::findings index_fields::compare(const schema& type, const value& document, bool has_compact_maps) const {
  const bool is_object = document.kind() == value_kind::map || document.kind() == value_kind::structure;
  if (mapping().is_null() || !is_object) return {};
  comparison pass(root_, document.find("mongodb_id") != nullptr, has_compact_maps);
  pass.visit(&root_, type, document);
  return pass.finish();
}

}  // namespace moldau::connectors::search
