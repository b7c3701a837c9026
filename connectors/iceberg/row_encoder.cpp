#include "row_encoder.hpp"

#include <algorithm>
#include <array>

#include "change.hpp"
#include "common/assert.hpp"
#include "conversion.hpp"
#include "core/values/same_text.hpp"
#include "members.hpp"

namespace moldau::connectors::iceberg {
namespace {

/// The remedy for a number that no promotion of its column makes room for. Otherwise empty.
std::string describe_replacement(const field& column, const value& one) {
  const bool is_integer_column = column.kind == type_kind::int32 || column.kind == type_kind::int64;
  const bool is_exact = one.kind() == value_kind::int64 || one.kind() == value_kind::decimal;
  std::string type;
  if (is_integer_column && (one.kind() == value_kind::float32 || one.kind() == value_kind::float64)) type = "double";
  if ((is_integer_column && one.kind() == value_kind::decimal) || (column.kind == type_kind::float64 && is_exact)) {
    type = "decimal(38, 18)";
  }
  if (type.empty()) return type;
  return ". Iceberg can't change that type: rename the column, add one with its old name and the type " + type +
         ", and copy the old values to it";
}

std::unexpected<error> refuse_value(const field& column, const value& one, const schema& type = {}) {
  constexpr std::array<const char*, 18> kinds = {"null",    "boolean", "int8",   "int16", "int32",     "int64",
                                                 "float32", "float64", "string", "bytes", "array",     "map",
                                                 "struct",  "decimal", "date",   "time",  "timestamp", "schema"};
  const std::string kind(logical_column_kind(type) ? type.name() : kinds.at(static_cast<std::size_t>(one.kind())));
  if (column.name.empty()) return bad_data("A row must be a struct or a map with text keys, and not this " + kind);
  const value rounded = without_nanoseconds(column, type, one);
  if (rounded.integer() != one.integer() || rounded.text() != one.text()) {
    return bad_data("The column " + column.name + " can't hold nanoseconds. Set iceberg.tables.round-nanoseconds=true");
  }
  const bool needs_scale =
      column.kind == type_kind::decimal && one.kind() == value_kind::decimal && one.scale() > column.scale;
  return bad_data(
      "The column " + column.name + " of type " + type_name(column) + " can't hold this " + kind + " exactly" +
      (needs_scale ? ". Iceberg can't change a scale: rename the column, and add one with its old name and the scale " +
                         std::to_string(one.scale())
                   : describe_replacement(column, one)));
}

/// Whether it is or holds a list with items, or a map with keys that aren't names.
bool holds_items(const value& one) {
  const members given(no_schema(), one);
  if (!given.is_valid()) return !one.items().empty() || one.map_size() > 0;
  for (std::size_t i = 0; i < given.size(); ++i) {
    if (holds_items(given.at(i))) return true;
  }
  return false;
}

/// A CSV file has an empty cell for a missing number or date.
bool is_empty_cell(const field& column, const value& one) {
  return one.kind() == value_kind::string && one.text().empty() && column.kind != type_kind::string &&
         column.kind != type_kind::binary && !column.is_nested();
}

bool has_time_column(const field& of) {
  return (of.kind >= type_kind::time && of.kind <= type_kind::timestamptz) ||
         std::ranges::any_of(of.children, has_time_column);
}

/// Microseconds from 1971 to 1977, taken for milliseconds, fall into the years 3001 to 9998, and those of 1968
/// before the year 1000. The years 1 and 9999 often stand for "always" and "never".
/// Change data capture uses several units, so its numbers are doubtful outside of the years 1900 to 2100, and in the
/// first hour of 1970, where a count of days falls.
bool is_doubtful_ms(std::int64_t ms, bool is_captured) {
  if (is_captured && ms > 1000 && ms < 3'600'000) return true;
  const std::int64_t earliest_ms = is_captured ? -2'208'988'800'000 : -30'610'224'000'000;
  const std::int64_t latest_ms = is_captured ? 4'133'980'800'000 : 32'535'216'000'000;
  return (ms > latest_ms && ms < 253'370'764'800'000) || (ms < earliest_ms && ms > -62'104'060'800'000);
}

/// Real tables have years such as 4712, so the number must also be a full hour in microseconds.
bool looks_like_microseconds(std::int64_t number) {
  return is_doubtful_ms(number, false) && number % 3'600'000'000 == 0;
}

bool has_columns_in_order(const members& given, const std::vector<field>& columns) {
  const std::size_t size = given.size();
  if (size != columns.size()) return false;
  for (std::size_t i = 0; i < size; ++i) {
    if (!values::is_same_text(given.name(i), columns[i].name)) return false;
  }
  return true;
}

}  // namespace

row_encoder::row_encoder(const field& root, const schema_rules& rules, std::span<const std::int32_t> watched_ids)
    : root_(root), rules_(rules), has_time_column_(has_time_column(root)) {
  for (const std::int32_t id : watched_ids) {
    const field* const column = find_by_id(root, id);
    watched_.push_back({.id = id, .kind = column == nullptr ? type_kind::int32 : column->kind});
  }
}

result<void> row_encoder::encode(const schema& type, const value& row, std::string& out, bool is_from_envelope) {
  out.clear();
  slots_.clear();
  warning_.clear();
  is_captured_ = is_captured_row(row);
  lacks_units_ = has_time_column_ && !row.type() && (is_from_envelope || has_change_fields(row));
  for (watched_column& one : watched_) one.position.reset();
  return encode_structure(root_, type, row, out);
}

std::optional<scalar> row_encoder::watched(std::size_t index, const std::string& row) const {
  const watched_column& column = watched_[index];
  if (!column.position) return std::nullopt;
  MOLDAU_CONNECTOR_ASSERT(*column.position < row.size());
  const char* from = row.data() + *column.position;
  return take_scalar(from, column.kind);
}

result<void> row_encoder::encode_column(const field& column, const schema& type, const value& one, std::string& out) {
  if (one.is_null() && column.is_required && type && !rules_.evolves) {
    const value instead = type.default_value().value_or(value());
    if (!instead.is_null()) return encode_column(column, type, instead, out);
  }
  if (!column.is_required && is_empty_cell(column, one)) return encode_column(column, type, {}, out);
  if (!column.is_required) out.push_back(one.is_null() ? '\0' : '\1');
  if (one.is_null()) {
    if (column.is_required) return bad_data("The column " + column.name + " is required, but is null or missing");
    return {};
  }
  if (column.kind == type_kind::structure) return encode_structure(column, type, one, out);
  if (column.is_nested()) return encode_collection(column, type, one, out);
  if (is_captured_ && is_number_without_unit(column, type, one)) return refuse_value(column, one, type);
  if ((column.kind == type_kind::timestamp || column.kind == type_kind::timestamptz) &&
      is_doubtful_ms(one.integer(), lacks_units_) && is_number_without_unit(column, type, one)) {
    std::string doubt = "The number for the column " + column.name +
                        " may not be in milliseconds. Send the records with their schemas, or convert the field with "
                        "TimestampConverter";
    if (looks_like_microseconds(one.integer())) return bad_data(doubt);
    warning_ = std::move(doubt);
  }
  for (watched_column& each : watched_) {
    if (each.id == column.id) each.position = out.size();
  }
  if (append_if_native(out, column, type, one)) return {};
  return encode_converted(column, type, one, out);
}

result<void> row_encoder::encode_converted(const field& column, const schema& type, const value& one,
                                           std::string& out) {
  auto converted = to_scalar(column, type, one, scratch_);
  if (!converted && rules_.rounds_nanoseconds) {
    converted = to_scalar(column, type, without_nanoseconds(column, type, one), scratch_);
  }
  if (!converted) return refuse_value(column, one, type);
  append_scalar(out, column.kind, *converted);
  return {};
}

result<void> row_encoder::encode_collection(const field& column, const schema& type, const value& one,
                                            std::string& out) {
  const bool is_list = column.kind == type_kind::list;
  if (one.kind() != (is_list ? value_kind::array : value_kind::map)) return refuse_value(column, one);
  append_number(out, static_cast<std::uint32_t>(is_list ? one.items().size() : one.map_size()));
  for (const value& item : one.items()) MOLDAU_TRY(encode_column(column.children[0], item_schema(type), item, out));
  for (std::size_t i = 0; i < one.map_size(); ++i) {
    MOLDAU_TRY(encode_column(column.children[0], key_schema(type), one.map_key(i), out));
    MOLDAU_TRY(encode_column(column.children[1], item_schema(type), one.map_value(i), out));
  }
  return {};
}

result<void> row_encoder::encode_structure(const field& column, const schema& type, const value& one,
                                           std::string& out) {
  const members given(type, one);
  if (!given.is_valid()) return refuse_value(column, one);
  const std::vector<field>& children = column.children;
  if (has_columns_in_order(given, children)) {
    for (std::size_t i = 0, size = children.size(); i < size; ++i) {
      MOLDAU_TRY(encode_column(children[i], given.type(i), given.at(i), out));
    }
    return {};
  }
  const std::size_t first = slots_.size();
  slots_.resize(first + children.size());
  // Members mostly come in the order of the columns.
  std::size_t next = 0;
  for (std::size_t i = 0; i < given.size(); ++i) {
    const std::string_view name = given.name(i);
    if (next >= children.size() || children[next].name != name) {
      const field* const found = find_child(column, name, rules_.ignores_case);
      if (found == nullptr) {
        MOLDAU_TRY(check_unknown(column, name, given.type(i), given.at(i)));
        continue;
      }
      next = static_cast<std::size_t>(found - children.data());
    }
    auto& slot = slots_[first + next++];
    if (slot.second != nullptr) return bad_data("Two fields belong to the column " + std::string(name));
    slot = {&given.type(i), &given.at(i)};
  }
  for (std::size_t i = 0; i < children.size(); ++i) {
    const auto [member_type, member] = slots_[first + i];
    MOLDAU_TRY(member == nullptr ? encode_column(children[i], {}, {}, out)
                                 : encode_column(children[i], *member_type, *member, out));
  }
  slots_.resize(first);
  return {};
}

result<void> row_encoder::check_unknown(const field& parent, std::string_view name, const schema& type,
                                        const value& one) const {
  if (rules_.ignores_unknown_fields || (one.is_null() && !rules_.evolves)) return {};
  if (rules_.has_deleted_marker && &parent == &root_ && name == deleted_marker) return {};
  MOLDAU_TRY_ASSIGN(const auto column, infer_column(type, one, rules_));
  if (!column && !holds_items(one)) return {};
  if (!column)
    return bad_data("There is no column for the field " + std::string(name) +
                    ", and its items show no type. Add the column to the table");
  return bad_data("There is no column for the field " + std::string(name) +
                  ". Add it, or set iceberg.tables.evolve-schema-enabled or iceberg.tables.ignore-unknown-fields");
}

}  // namespace moldau::connectors::iceberg
