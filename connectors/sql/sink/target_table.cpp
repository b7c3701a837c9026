#include "sql/sink/target_table.hpp"

#include <algorithm>
#include <map>
#include <utility>

#include "common/assert.hpp"
#include "common/padded_number.hpp"
#include "core/values/base64.hpp"
#include "core/values/copy_marks.hpp"
#include "core/values/logical_types.hpp"
#include "core/values/wrapped_rows.hpp"
#include "sql/dialects/column_fit.hpp"
#include "sql/dialects/type_names.hpp"
#include "sql/sink/column_widening.hpp"
#include "sql/sink/debezium_types.hpp"

namespace moldau::connectors::sql {

namespace {

using namespace connect;  // NOLINT(google-build-using-namespace)

std::string joined(const std::vector<std::string>& names) {
  std::string out;
  for (const std::string& one : names) out += (out.empty() ? "" : ", ") + one;
  return out;
}

bool contains_all(const std::vector<std::string>& all, const std::vector<std::string>& part) {
  return std::ranges::all_of(part, [&](const std::string& one) { return std::ranges::find(all, one) != all.end(); });
}

std::string new_column(const database& to, const layout_field& field, const sink_options& options) {
  return to.quoted(std::string_view(options.folds_names ? to.folded(field.name) : field.name));
}

/// Whether the server would refuse an empty text for the column. SQLite's columns hold any text.
bool refuses_empty_text(const database& to, const column& into) {
  constexpr std::string_view types[] = {"uuid", "json", "jsonb", "interval", "inet"};
  const bool is_typed =
      (into.type >= column_type::boolean && into.type <= column_type::numeric) || into.type >= column_type::date;
  return to.has_time_types() && (is_typed || std::ranges::count(types, into.declared) > 0);
}

bool is_duration(const schema& type) {
  return values::logical_type_of(type).kind == values::logical_kind::duration;
}

/// The server would refuse such a text without naming the column.
bool is_no_number(const value& given, const column& into) {
  if (given.text().empty() || into.declared == "money" || into.declared.starts_with("year") || into.dimensions > 0) {
    return false;
  }
  std::string_view word = connect::detail::trim(given.text());
  if (word.starts_with('-') || word.starts_with('+')) word.remove_prefix(1);
  const auto is = [&](std::string_view known) { return connect::detail::equals_without_case(word, known); };
  return !number_text(given) && !is("nan") && !is("inf") && !is("infinity") && !is("true") && !is("false");
}

/// The parameter that stores a field's value in that column.
result<value> column_parameter(const database& to, value given, const layout_field& field, const column& into,
                               const sink_options& options) {
  if (given.is_null() && !into.is_nullable && options.replaces_refused_null && field.type) {
    given = field.type.default_value().value_or(value());
  }
  if (field.is_timestamp && given.kind() == value_kind::int64) {
    const bool has_nanoseconds = options.timestamp_unit_ns == 1;
    if (has_nanoseconds && given.integer() % 1000 != 0 && !options.may_round) return refuse_rounding(into);
    std::int64_t us = floor_divide(given.integer(), 1000);
    if (!has_nanoseconds && __builtin_mul_overflow(given.integer(), options.timestamp_unit_ns / 1000, &us)) {
      return refuse_value(into, "a time this far from 1970");
    }
    if (is_infinite(us)) {
      given = value::timestamp(us > 0 ? infinity_ms : minus_infinity_ms);
    } else if (us > time_limit_us || us < -time_limit_us) {
      return refuse_value(into, "a time this far from 1970");
    } else {
      given = to.instant_text(us);
    }
  }
  if (options.keeps_types && field.is_json_member && given.kind() == value_kind::string &&
      into.type == column_type::bytes && into.bits == 0) {
    const std::optional<std::string> bytes = values::from_base64(given.text());
    if (!bytes) return refuse_value(into, "a text that isn't base64, which is the form of bytes in JSON");
    given = value::bytes(as_bytes(*bytes));
  }
  // A view's column of text may become one of times.
  const bool has_readable_text = (options.keeps_types && (is_nested(given) || is_duration(field.type))) ||
                                 (field.is_view_column && field.type.name().starts_with("io.debezium.time."));
  if (into.type == column_type::text && has_readable_text) {
    given = values::to_readable(given.type() ? given.type() : field.type, given);
  } else if (is_debezium_type(field.type)) {
    MOLDAU_TRY_ASSIGN(given, from_debezium_type(given, field.type, into, options.may_round));
  }
  const bool is_number_column = into.type >= column_type::int8 && into.type <= column_type::numeric;
  if (is_number_column && !options.may_round && is_padded_number(given.text()) && number_text(given)) {
    return refuse_value(
        into,
        "the leading zeros, plus sign or spaces of this text; change the column's type, or set allow.rounding=true");
  }
  if (is_number_column && refuses_empty_text(to, into) && is_no_number(given, into)) {
    return refuse_value(into,
                        "a text that is no number; change the column's type to text, or set errors.tolerance=all");
  }
  result<value> fitted = to.fit(given, into, options.may_round);
  const bool is_empty_text = given.kind() == value_kind::string && given.text().empty();
  if (!is_empty_text || (fitted && !refuses_empty_text(to, into))) return fitted;
  // A CSV file has an empty cell for a missing number or date.
  if (into.is_nullable && !field.is_key) return value();
  return refuse_value(into, "an empty text, and it can't be null");
}

bool has_change_event_fields(const record_layout& layout) {
  const auto has_field = [&](std::string_view name) {
    return std::ranges::find(layout.fields(), name, &layout_field::name) != layout.fields().end();
  };
  return has_field("after") && has_field("source") && has_field("op");
}

/// The schema by which the type of a field's new column is chosen.
schema new_column_schema(const database& to, const schema& type) {
  if (is_duration(type)) return schema::string();
  if (!is_debezium_type(type) || type.type() != schema_type::array) {
    return column_schema_for(type, to.has_time_types());
  }
  schema_parts parts = type.parts();
  parts.items = column_schema_for(type.items(), to.has_time_types());
  parts.default_value.reset();
  return schema(parts);
}

/// The type of the source's column, if `database::type_for` gives another. Otherwise empty.
std::string source_column_type(const database& to, const layout_field& field) {
  return to.source_type_for(field.is_long_time ? schema::int64().named("io.debezium.time.MicroDuration") : field.type);
}

/// Whether the field is a text without a schema that gets a column of dates or timestamps.
bool gets_inferred_time(const database& to, const layout_field& field) {
  return to.can_infer_times() && field.may_be_time && infer_time_type(field.json);
}

/// The field as its new column needs it. Fields of maps say nothing about other records, so any of them may be null.
layout_field described_field(const database& to, layout_field field) {
  if (gets_inferred_time(to, field)) field.type = infer_time_type(field.json);
  if (field.type && field.from == layout_field::origin::map_entry) field.type = field.type.optional();
  return field;
}

/// Describes the column that will be made for a field, as far as `database::fit` needs it.
column planned_column(const database& to, const layout_field& field) {
  schema type = new_column_schema(to, field.type);
  column out{.name = field.name, .type = column_type::text, .declared = to.type_for(type, false)};
  if (source_column_type(to, field) == "interval") {
    return {.name = field.name, .declared = "interval"};
  }
  if (out.declared.ends_with("[]")) {
    out.dimensions = 1;
    type = schema(type.items());
  }
  out.has_zone = out.declared.starts_with("TIMESTAMPTZ");
  if (type.name() == date_name) {
    out.type = column_type::date;
  } else if (type.name() == time_name || type.name() == timestamp_name) {
    out.type = type.name() == time_name ? column_type::time : column_type::timestamp;
    out.scale = 6;
  } else if (out.declared == "BOOLEAN") {
    out.type = column_type::boolean;
  } else if (type.name() == decimal_name || type.type() <= schema_type::float64) {
    out.type = column_type::numeric;
  } else if (type.type() == schema_type::bytes) {
    out.type = column_type::bytes;
  }
  return out;
}

/// " DEFAULT ..." with the field's default, which the table's earlier rows then get. Empty if it has none.
result<std::string> default_clause(const database& to, const layout_field& field, const sink_options& options) {
  const value given = field.type.default_value().value_or(value());
  if (given.is_null()) return std::string();
  const column into = planned_column(to, field);
  const result<value> fitted = column_parameter(to, given, field, into, options);
  if (!fitted) return bad_data(fitted.error().message + ". That is the field's default: add the column yourself");
  const std::string literal = to.default_literal(*fitted, into);
  if (literal.contains('\0')) return refuse_value(into, "a default with the character zero: add the column yourself");
  return " DEFAULT " + literal;
}

/// Change capture puts 1970 or the zero UUID in place of a default such as now() or gen_random_uuid().
bool may_have_stand_in_default(const connect::schema& type) {
  const value given = type.default_value().value_or(value());
  if (given.is_null()) return false;
  if (type.name() == "io.debezium.data.Uuid") return given.text() == "00000000-0000-0000-0000-000000000000";
  if (!type.name().starts_with("io.debezium.time.") || type.name().ends_with("Duration")) return false;
  if (given.kind() != connect::value_kind::string) return given.integer() == 0;
  return given.text().starts_with("1970-01-01") || given.text().starts_with("00:00:00");
}

constexpr int key_characters_max = 255;

/// MySQL's index has at most 3,072 bytes, and counts four for each character.
int choose_key_characters(const record_layout& layout) {
  int texts = 0;
  int free_bytes = 3072;
  for (const layout_field& one : layout.fields()) {
    if (!one.is_key || !one.type) continue;
    if (one.type.type() == schema_type::string) {
      ++texts;
    } else {
      free_bytes -= one.type.type() == schema_type::bytes ? 255 : 8;
    }
  }
  return std::clamp(free_bytes / 4 / std::max(texts, 1), 1, key_characters_max);
}

/// Nothing for other values than texts and whole numbers, whose forms may differ without a change of their meaning.
std::optional<std::string> comparable_text(const value& one) {
  if (one.kind() == value_kind::string) return std::string(one.text());
  if (one.kind() < value_kind::int8 || one.kind() > value_kind::int64) return std::nullopt;
  return std::to_string(one.integer());
}

/// A column gets the key's field rather than the value's, which would undo a mask.
result<void> check_masked_keys(const record_layout& layout, const record& one, const sink_options& options) {
  using origin = layout_field::origin;
  for (std::size_t i = 0; i < layout.fields().size(); ++i) {
    const layout_field& field = layout.fields()[i];
    if (!field.is_key || (field.from != origin::key && field.from != origin::key_field)) continue;
    if (field.type && field.type.name().starts_with("io.debezium.time.")) continue;
    const auto in_value = comparable_text(one.value[field.name]);
    const auto in_key = comparable_text(layout.value_of(one, options, i));
    if (!in_value || !in_key || in_value == in_key) continue;
    return fatal("After the transforms, the field " + field.name +
                 " differs between the record's key and its value. Its column would get the key's, which undoes a "
                 "mask. Change the key in the same way, or take the row's key from the value with "
                 "pk.mode=record_value, pk.fields and delete.enabled=false. To write the key's, set "
                 "moldau.strict.masks=false");
  }
  return {};
}

}  // namespace

result<void> row_statement::convert(const database& to, const record_layout& layout, const record& one,
                                    const sink_options& options, row& out) const {
  MOLDAU_CONNECTOR_ASSERT(columns.size() == parameters.size());
  if (options.checks_masked_keys) MOLDAU_TRY(check_masked_keys(layout, one, options));
  out.clear();
  out.reserve(parameters.size());
  for (std::size_t i = 0; i < parameters.size(); ++i) {
    if (parameters[i] == null_parameter) {
      out.emplace_back();
      continue;
    }
    MOLDAU_TRY_ASSIGN(value fitted, column_parameter(to, layout.value_of(one, options, parameters[i]),
                                                     layout.fields()[parameters[i]], columns[i], options));
    out.push_back(std::move(fitted));
  }
  return {};
}

const column* target_table::find(std::string_view field) const {
  const column* const found = find_column(*columns_, field);
  return found != nullptr ? found : find_column(*columns_, cut_name(field));
}

result<void> target_table::look(database& to) {
  MOLDAU_TRY_ASSIGN(auto found, to.columns(name_));
  columns_ = std::move(found);
  unique_keys_.reset();
  inexact_columns_.reset();
  defaulted_columns_.reset();
  inferred_columns_.reset();
  return {};
}

/// With folded names, a table that has the exact name is still used if there is no folded one: earlier versions
/// created such tables.
result<void> target_table::locate(database& to, const sink_options& options) {
  const table_name folded{.schema = to.folded(name_.schema), .name = to.folded(name_.name)};
  MOLDAU_TRY(look(to));
  if (!options.folds_names || folded == name_) return {};
  MOLDAU_TRY_ASSIGN(auto found, to.columns(folded));
  if (found.empty() && !columns_->empty()) return {};
  name_ = folded;
  columns_ = std::move(found);
  return {};
}

result<bool> target_table::exists(database& to, const sink_options& options) {
  if (!columns_ || columns_->empty()) MOLDAU_TRY(locate(to, options));
  return !columns_->empty();
}

result<std::optional<record>> target_table::open_event(database& to, const record& one, const sink_options& options) {
  if (options.truncates && values::is_truncation(one.key, one.value)) return std::nullopt;
  // Without its schema, an event has decimals in base64 and times without a unit.
  if (!options.opens_events || !one.value.type() || !values::is_change_event(one.value) ||
      values::is_document_event(one.value)) {
    return std::nullopt;
  }
  MOLDAU_TRY_ASSIGN(const bool is_there, exists(to, options));
  if (!is_there || find("after") != nullptr) return std::nullopt;
  MOLDAU_TRY_ASSIGN(const values::row_change change, values::read_row({one.value.type(), one.value}));
  if (change.operation == values::row_operation::truncate) {
    return bad_data("The record says that its table was truncated. Empty " + name_.full() +
                    " yourself, and skip the record with value.converter.rows=true and errors.tolerance=all");
  }
  record out = one;
  out.value_schema = change.row.schema;
  out.value = change.operation == values::row_operation::remove ? value() : change.row.value;
  return out;
}

result<std::string> target_table::column_text(const database& to, const layout_field& field,
                                              const sink_options& options) const {
  std::string type = field.type ? to.type_for(new_column_schema(to, field.type), field.is_key) : "";
  if (type.empty()) {
    return bad_data("The field " + field.name + " has a type for which " + name_.full() + " can't have a column");
  }
  if (const std::string own = source_column_type(to, field); !own.empty()) type = own;
  const bool may_become_long = field.type.type() == schema_type::float64 && to.has_unbounded_decimals();
  if (field.is_inferred && (field.type.type() == schema_type::int64 || may_become_long) && field.type.name().empty()) {
    type = to.any_number_type();
  }
  if (field.has_inferred_scale)
    type = to.type_for(schema::decimal(std::max(field.type.scale(), values::inferred_decimal_scale)), false);
  const bool may_be_null =
      field.is_nullable_key ||
      (!field.is_key && (options.drops_not_null || field.type.is_optional() || field.type.default_value()));
  return new_column(to, field, options) + " " + type + (may_be_null ? " NULL" : " NOT NULL");
}

result<void> target_table::create(database& to, const record_layout& layout, const sink_options& options) {
  std::string columns;
  std::string keys;
  const std::string usual_key_type = to.exact_text_type(key_characters_max);
  const std::string key_type = to.exact_text_type(choose_key_characters(layout));
  for (const layout_field& one : layout.fields()) {
    if (!one.type && one.is_key) return bad_data("The key field " + one.name + " is null");
    if (!one.type) continue;
    MOLDAU_TRY_ASSIGN(std::string text, column_text(to, described_field(to, one), options));
    if (const std::size_t at = text.rfind(usual_key_type); one.is_key && at != std::string::npos) {
      text.replace(at, usual_key_type.size(), key_type);
    }
    columns += (columns.empty() ? "" : ", ") + text;
    if (one.is_key) keys += (keys.empty() ? "" : ",") + new_column(to, one, options);
  }
  if (columns.empty()) return bad_data("The record has only nulls, so the table's columns can't be derived from it");
  const bool has_nullable_key = std::ranges::any_of(layout.fields(), &layout_field::is_nullable_key);
  if (!keys.empty()) columns += (has_nullable_key ? ", UNIQUE (" : ", PRIMARY KEY (") + keys + ")";
  const std::string statement = "CREATE TABLE " + to.quoted(name_) + " (" + columns + ")";
  if (show_change_) {
    show_change_(statement);
    inexact_columns_ = std::vector<inexact_column>();
    defaulted_columns_ = std::vector<std::string>();
    std::vector<std::string>& primary_key = unique_keys_.emplace(1).front();
    for (const layout_field& one : layout.fields()) {
      if (one.type) columns_->push_back(planned_column(to, one));
      if (one.is_key) primary_key.push_back(one.name);
    }
    return {};
  }
  result<void> made = to.run(statement);
  if (!made && !name_.schema.empty() &&
      (made.error().code == table_changed || made.error().message.contains("Unknown database"))) {
    made.error().message +=
        ". Create the schema of the table " + name_.full() + ", or choose another table with table.name.format";
  }
  is_created_ = made.has_value();
  if (made && has_nullable_key) MOLDAU_TRY(to.log_whole_rows(name_));
  for (const layout_field& one : layout.fields()) {
    if (made) MOLDAU_TRY(mark_if_inferred(to, one, options));
  }
  MOLDAU_TRY(look(to));
  // Another task may have been quicker.
  return columns_->empty() ? made : result<void>();
}

result<void> target_table::extend(database& to, const std::vector<const layout_field*>& missing,
                                  const sink_options& options) {
  for (const layout_field* const one : missing) {
    layout_field described = described_field(to, *one);
    MOLDAU_CONNECTOR_ASSERT(one->type || one->is_key);
    if (one->is_key) {
      return bad_data("The table " + name_.full() + " has no column " + one->name +
                      ", and it can't be added, because it belongs to the key. If the source's key has changed, change "
                      "the table in the same way");
    }
    if (may_have_stand_in_default(described.type)) {
      schema_parts parts = described.type.parts();
      parts.default_value.reset();
      parts.is_optional = true;
      described.type = schema(parts);
      warnings_.push_back("Earlier rows of " + name_.full() + " have NULL in the new column " + one->name +
                          " until the source sends them again, because the source may compute its default");
    }
    const bool lacks_earlier_values = !described.type.is_optional() && !described.type.default_value();
    if (lacks_earlier_values) described.type = described.type.optional();
    MOLDAU_TRY_ASSIGN(const std::string text, column_text(to, described, options));
    MOLDAU_TRY_ASSIGN(const std::string otherwise, default_clause(to, described, options));
    const std::string statement = "ALTER TABLE " + to.quoted(name_) + " ADD " + text + otherwise;
    if (show_change_) {
      show_change_(statement);
      columns_->push_back(planned_column(to, described));
      continue;
    }
    const result<void> made = to.run(statement);
    if (made && lacks_earlier_values) {
      warnings_.push_back("Earlier rows of " + name_.full() + " have NULL in the new column " + one->name +
                          " until the source sends them again, because its field is required and has no default");
    }
    if (made) {
      MOLDAU_TRY(mark_if_inferred(to, *one, options));
      continue;
    }
    MOLDAU_TRY(look(to));
    if (find(one->name) == nullptr) return made;
  }
  return show_change_ ? result<void>() : look(to);
}

result<void> target_table::drop_not_null(database& to, const record_layout& layout, const sink_options& options) {
  std::map<const column*, const layout_field*> fields;
  for (const layout_field& one : layout.fields()) fields.try_emplace(find(one.name), &one);
  bool has_changed = false;
  for (const column& one : *columns_) {
    if (one.is_nullable || one.is_in_key || one.is_generated) continue;
    const layout_field* const field = fields[&one];
    const bool may_get_null = field != nullptr ? !field->is_key && (!field->type || field->type.is_optional())
                                               : !one.has_default && options.mode != insert_mode::update;
    if (!may_get_null || !relaxed_columns_.insert(one.name).second) continue;
    MOLDAU_TRY_ASSIGN(const bool is_dropped, to.drop_not_null(name_, one.name));
    has_changed = has_changed || is_dropped;
    warnings_.push_back("The column " + one.name + " of " + name_.full() +
                        (is_dropped ? " now allows NULL" : " must allow NULL, and the sink can't change it") +
                        ", because its field is " + (field != nullptr ? "optional" : "gone"));
  }
  return has_changed ? look(to) : result<void>();
}

result<void> target_table::widen_columns(database& to, const record_layout& layout, const sink_options& options) {
  const bool follows_schemas = options.evolves;
  const bool follows_views = (options.evolves || options.evolves_without_schema) && !options.may_round;
  for (const layout_field& field : layout.fields()) {
    const bool follows_field = follows_views && field.is_view_column;
    const column* const into = field.type && (follows_schemas || follows_field) ? find(field.name) : nullptr;
    if (into == nullptr || into->dimensions > 0 || into->bits > 0) continue;
    std::string type = follows_schemas ? wider_column_type(to, *into, field) : "";
    if (type.empty() && follows_field) type = fraction_column_type(to, *into, field);
    if (type.empty() || !widened_columns_.insert(into->name + " " + type).second) continue;
    const result<bool> is_changed = to.widen_column(name_, *into, type);
    if (!is_changed && is_changed.error().retriable()) return std::unexpected(is_changed.error());
    // Otherwise the column stays as it is, and refuses only the values that don't fit.
    if (!is_changed.value_or(false)) continue;
    warnings_.push_back("The column " + into->name + " of " + name_.full() + " is now " + type +
                        ", because it couldn't hold all values of its field");
    MOLDAU_TRY(look(to));
  }
  return {};
}

result<void> target_table::mark_if_inferred(database& to, const layout_field& field, const sink_options& options) {
  if (!field.may_be_time || !to.has_time_types() || !infer_time_type(field.json)) return {};
  if (!to.can_infer_times()) {
    warnings_.push_back("The new column " + field.name + " of " + name_.full() +
                        " is text, because plain JSON has no dates. If all its values are dates or timestamps, change "
                        "its type, and the sink converts them");
    return {};
  }
  return to.mark_inferred(name_, options.folds_names ? to.folded(field.name) : field.name);
}

result<void> target_table::revise_inferred_columns(database& to, const record_layout& layout) {
  for (const layout_field& field : layout.fields()) {
    if (field.json.is_null() || field.json == value("")) continue;
    const column* const into = find(field.name);
    if (into == nullptr || (into->type != column_type::date && into->type != column_type::timestamp)) continue;
    if (!inferred_columns_) {
      MOLDAU_TRY_ASSIGN(inferred_columns_, to.inferred_columns(name_));
    }
    if (std::ranges::count(*inferred_columns_, into->name) == 0 || has_type_of_text(*into, field.json)) continue;
    MOLDAU_TRY(to.change_to_text(name_, *into));
    warnings_.push_back("The column " + into->name + " of " + name_.full() + " is now text, because its field also " +
                        "holds values that are no " + into->declared + ". Earlier rows have theirs in ISO 8601");
    MOLDAU_TRY(look(to));
  }
  return {};
}

result<bool> target_table::has_key_of(database& to, const std::vector<std::string>& keys, const sink_options& options) {
  if (keys.empty() || options.keys == key_mode::kafka) return false;
  const auto found = conflict_key(to, keys, {}, false);
  if (!found && found.error().retriable()) return std::unexpected(found.error());
  return found && !found->empty() && contains_all(keys, *found);
}

result<std::vector<std::string>> target_table::conflict_key(database& to, const std::vector<std::string>& keys,
                                                            const std::vector<std::string>& others, bool is_view_key) {
  if (!unique_keys_) {
    MOLDAU_TRY_ASSIGN(auto found, to.unique_keys(name_));
    MOLDAU_TRY_ASSIGN(const auto views, to.tables({"VIEW"}, name_.schema));
    is_view_ = found.empty() && std::ranges::any_of(views, [&](const table_name& one) {
                 return connect::detail::equals_without_case(one.name, name_.name) &&
                        (name_.schema.empty() || one.schema == name_.schema);
               });
    unique_keys_ = std::move(found);
  }
  if (is_view_) return std::vector<std::string>();
  for (const std::vector<std::string>& one : *unique_keys_) {
    if (contains_all(one, keys) && contains_all(keys, one)) return one;
  }
  if (is_view_key) {
    return fatal("The table " + name_.full() + " has no primary key or unique index on the view's key (" +
                 joined(keys) +
                 "). Give it one. With auto.create=true you can also drop the table, and then reset the connector's "
                 "offsets with 'moldau connect offsets'");
  }
  if (to.upserts_by_any_key()) {
    std::vector<std::string> written = keys;
    written.insert(written.end(), others.begin(), others.end());
    for (const std::vector<std::string>& one : *unique_keys_) {
      if (!contains_all(one, keys) && !contains_all(written, one)) continue;
      if (contains_all(written, one)) {
        warnings_.push_back("The records' key is (" + joined(keys) + "), but " + name_.full() + " has the key (" +
                            joined(one) +
                            "), so rows may collide or stay behind. If the source's key has changed, give the table "
                            "the same primary key");
      }
      return one;
    }
  }
  return fatal("The table " + name_.full() + " has no primary key or unique index on (" + joined(keys) +
               "), which insert.mode=upsert needs. Give the table the source's primary key, or add a row for each "
               "change with insert.mode=insert");
}

result<std::vector<inexact_column>> target_table::inexact_keys(database& to, const std::vector<std::string>& keys) {
  const auto is_text = [&](const std::string& name) { return find(name)->type == column_type::text; };
  if (std::ranges::none_of(keys, is_text)) return {};
  if (!inexact_columns_) {
    MOLDAU_TRY_ASSIGN(inexact_columns_, to.inexact_columns(name_));
  }
  std::vector<inexact_column> out;
  for (const inexact_column& one : *inexact_columns_) {
    if (std::ranges::find(keys, one.name) != keys.end()) out.push_back(one);
  }
  return out;
}

result<std::vector<const column*>> target_table::clearable_columns(database& to,
                                                                   const std::vector<const column*>& written,
                                                                   const sink_options& options,
                                                                   const written_columns& history) {
  std::vector<const column*> out;
  for (const column& one : *columns_) {
    if (!one.is_nullable || one.is_in_key || one.is_generated || std::ranges::count(written, &one) > 0) continue;
    if (!options.clears_missing_fields && !history.has(one.name)) continue;
    const auto is_its_field = [&](const std::string& name) { return find(name) == &one; };
    if (!options.value_fields.empty() && std::ranges::none_of(options.value_fields, is_its_field)) continue;
    if (!defaulted_columns_) {
      MOLDAU_TRY_ASSIGN(defaulted_columns_, to.defaulted_columns(name_));
    }
    if (std::ranges::count(*defaulted_columns_, one.name) == 0) out.push_back(&one);
  }
  return out;
}

result<row_statement> target_table::statement_for(database& to, const record_layout& layout,
                                                  const sink_options& options, written_columns& history) {
  MOLDAU_TRY_ASSIGN(const bool is_there, exists(to, options));
  if (!is_there) {
    if (!options.creates) return fatal("There is no table " + name_.full() + ": create it, or set auto.create=true");
    // A table that doesn't exist yet has no row to delete.
    if (layout.is_delete()) return row_statement();
    MOLDAU_TRY(create(to, layout, options));
  }
  if (layout.is_truncation()) return row_statement{.text = "DELETE FROM " + to.quoted(name_), .table = name_};
  std::vector<const layout_field*> missing;
  for (const layout_field& one : layout.fields()) {
    if ((one.type || one.is_key) && find(one.name) == nullptr) missing.push_back(&one);
  }
  if (!missing.empty()) {
    const auto may_appear_late = [](const layout_field* one) { return one->is_inferred || one->is_view_column; };
    if (!options.evolves && !(options.evolves_without_schema && std::ranges::all_of(missing, may_appear_late))) {
      const std::string name = missing.front()->name;
      const bool is_event_for_rows = has_change_event_fields(layout) && find("after") == nullptr;
      if (!show_change_) columns_.reset();  // Somebody may add it by hand.
      if (is_event_for_rows) {
        return bad_data("The record is a change event, and the table " + name_.full() + " has no column " + name +
                        ". To write its row, add " + std::string(values::rows_settings) + " to the connector");
      }
      if (missing.front()->from == layout_field::origin::value && missing.front()->type.type() == schema_type::string) {
        return bad_data("The table " + name_.full() + " has no column " + name +
                        " for a value that is one text. If that "
                        "text is a JSON document, add " +
                        std::string(values::rows_settings) + " to the connector");
      }
      return bad_data("The table " + name_.full() + " has no column " + name + ": add it, or set auto.evolve=true");
    }
    MOLDAU_TRY(extend(to, missing, options));
  }
  if (options.drops_not_null && !show_change_ && !layout.is_delete()) MOLDAU_TRY(drop_not_null(to, layout, options));
  if (!show_change_) MOLDAU_TRY(widen_columns(to, layout, options));
  if (!show_change_) MOLDAU_TRY(revise_inferred_columns(to, layout));

  std::vector<std::string> keys;
  std::vector<std::string> others;
  std::vector<const column*> targets(layout.fields().size());
  std::vector<std::size_t> key_indexes;
  std::vector<std::size_t> other_indexes;
  // A copy's key comes from its source, also if the table was made from that source's definition.
  bool overrides_identity = false;
  for (std::size_t i = 0; i < layout.fields().size(); ++i) {
    const layout_field& one = layout.fields()[i];
    const column* const target = find(one.name);
    if (target == nullptr && !one.type) continue;  // A null without a type.
    if (target == nullptr) return bad_data("The table " + name_.full() + " has no column " + one.name);
    if (std::ranges::find(targets, target) != targets.end()) {
      // As with equal names, the key's field wins over the value's.
      if (!one.is_key && options.keys == key_mode::record_key && contains_all(keys, {target->name})) continue;
      return bad_data("Two fields of the record belong to the column " + target->name + " of " + name_.full());
    }
    targets[i] = target;
    if (one.is_unavailable) continue;
    if (target->is_always_generated && !one.is_key) {
      return fatal("The column " + target->name + " of " + name_.full() +
                   " is GENERATED ALWAYS, so it can't take its field's values. Make it GENERATED BY DEFAULT, or leave "
                   "the field out");
    }
    overrides_identity = overrides_identity || target->is_always_generated;
    (one.is_key ? keys : others).push_back(target->name);
    (one.is_key ? key_indexes : other_indexes).push_back(i);
  }
  insert_mode mode = options.mode;
  if (layout.is_resent()) {
    MOLDAU_TRY_ASSIGN(const bool can_update, has_key_of(to, keys, options));
    if (!can_update) return row_statement{.table = name_};
    mode = insert_mode::upsert;
  }
  if (layout.is_polled() && options.may_insert_polled_rows) {
    MOLDAU_TRY_ASSIGN(const bool can_update, has_key_of(to, keys, options));
    if (!can_update) mode = insert_mode::insert;
  }
  const bool may_clear = !layout.is_delete() && options.clears_missing_fields != false;
  // An inserted row with a key may be updated later, when its source sends it again.
  if (may_clear && !keys.empty()) {
    for (const std::string& name : others) history.add(name);
  }
  if (may_clear && mode != insert_mode::insert) {
    MOLDAU_TRY_ASSIGN(const auto cleared, clearable_columns(to, targets, options, history));
    for (const column* const one : cleared) {
      others.push_back(one->name);
      other_indexes.push_back(targets.size());
      targets.push_back(one);
    }
  }
  const auto assignments = [&](const std::vector<std::string>& names, const char* between, std::size_t first) {
    std::string out;
    for (std::size_t i = 0; i < names.size(); ++i) {
      out += (i == 0 ? "" : between) + to.quoted(std::string_view(names[i])) + " = " + to.parameter(first + i);
    }
    return out;
  };
  row_statement out;
  out.table = name_;
  const auto add_parameters = [&](const std::vector<std::size_t>& indexes) {
    for (const std::size_t one : indexes) {
      out.parameters.push_back(one < layout.fields().size() ? one : row_statement::null_parameter);
      out.columns.push_back(*targets[one]);
    }
  };
  std::vector<inexact_column> inexact;
  if (mode != insert_mode::insert || layout.is_delete()) {
    MOLDAU_TRY_ASSIGN(inexact, inexact_keys(to, keys));
  }
  // The first condition finds the row by its index, and the others leave a row with a merely similar key alone.
  const auto add_key_condition = [&] {
    for (std::size_t i = 0; i < keys.size(); ++i) {
      out.text += i == 0 ? " WHERE " : " AND ";
      const bool is_null = layout.fields()[key_indexes[i]].is_null_key;
      out.text += is_null ? to.quoted(std::string_view(keys[i])) + " IS NULL"
                          : assignments({keys[i]}, "", out.parameters.size() + 1);
      if (!is_null) add_parameters({key_indexes[i]});
    }
    for (const inexact_column& one : inexact) {
      const std::size_t index =
          key_indexes.at(static_cast<std::size_t>(std::ranges::find(keys, one.name) - keys.begin()));
      if (layout.fields()[index].is_null_key) continue;
      out.text += " AND " + one.exact_match;
      add_parameters({index});
    }
  };
  if (layout.is_delete()) {
    if (keys.empty()) return bad_data("The record has no fields for the row's key");
    out.text = "DELETE FROM " + to.quoted(name_);
    add_key_condition();
    return out;
  }
  // An upsert without the unavailable columns would fail if they are NOT NULL, even though the row exists.
  if (mode == insert_mode::update || layout.is_partial()) {
    if (others.empty()) return out;
    out.text = "UPDATE " + to.quoted(name_) + " SET " + assignments(others, ", ", 1);
    add_parameters(other_indexes);
    add_key_condition();
    return out;
  }
  if (keys.empty() && others.empty()) return bad_data("The record has only nulls, for which the table has no columns");
  add_parameters(key_indexes);
  add_parameters(other_indexes);
  std::vector<std::string> all = keys;
  all.insert(all.end(), others.begin(), others.end());
  if (mode == insert_mode::upsert) {
    upsert_keys table_keys;
    const bool is_view_key = std::ranges::any_of(layout.fields(), &layout_field::is_nullable_key);
    MOLDAU_TRY_ASSIGN(table_keys.conflict, conflict_key(to, keys, others, is_view_key));
    table_keys.has_other_key =
        std::ranges::any_of(unique_keys_.value(), [&](const auto& one) { return !contains_all(one, keys); });
    for (const inexact_column& one : inexact) table_keys.inexact.push_back(one.name);
    out.text = overrides_identity ? to.insert(name_, all, true) + to.on_conflict(table_keys.conflict, others)
                                  : to.upsert(name_, keys, others, table_keys);
  } else {
    out.text = to.insert(name_, all, overrides_identity);
    out.inserts_into = name_;
  }
  return out;
}

}  // namespace moldau::connectors::sql
