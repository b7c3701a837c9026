#include "row_writer.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include "common/assert.hpp"
#include "core/values/json.hpp"
#include "core/values/logical_types.hpp"
#include "core/values/wrapped_rows.hpp"
#include "core/values/written_numbers.hpp"
#include "logical_values.hpp"
#include "moldau/connect/connector.hpp"
#include "row_binary.hpp"

namespace moldau::connectors::clickhouse {
namespace {

using connect::bad_data;
using connect::value;
using connect::value_kind;

/// Bounds the memory for records whose field names are data.
constexpr std::size_t unknown_fields_max = 100;

bool is_written(const column& one) {
  return !one.type.contains(type_kind::unsupported);
}

/// Removes the first field from `line`, up to its separator. Returns nothing for a field that counts as omitted.
result<std::optional<value>> take_csv_field(std::string_view& line, const row_writer::options& with) {
  const std::string_view blanks = with.trims_csv_fields ? " \t" : "";
  const auto skip_blanks = [&] { line.remove_prefix(std::min(line.find_first_not_of(blanks), line.size())); };
  skip_blanks();
  if (!line.starts_with('"')) {
    std::string_view text = line.substr(0, line.find_first_of(std::string{with.csv_delimiter, '\n'}));
    line.remove_prefix(text.size());
    text = text.substr(0, text.find_last_not_of(blanks) + 1);
    if (text.empty() && with.omits_empty_csv_fields) return std::nullopt;
    return text == with.null_text ? value() : value(text);
  }
  std::string text;
  while (line.starts_with('"')) {
    const std::size_t end = line.find('"', 1);
    if (end == std::string_view::npos) return bad_data("a quote isn't closed");
    text.append(line.substr(1, end - 1));
    line.remove_prefix(end + 1);
    if (line.starts_with('"')) text.push_back('"');
  }
  skip_blanks();
  return value(text);
}

result<std::optional<value>> take_tsv_field(std::string_view& line, const row_writer::options& with) {
  const std::string_view escaped = line.substr(0, line.find_first_of("\t\n"));
  line.remove_prefix(escaped.size());
  if (escaped == with.null_text) return value();
  if (escaped.empty() && with.omits_empty_tsv_fields) return std::nullopt;
  std::string text;
  for (std::size_t at = 0; at < escaped.size(); ++at) {
    if (escaped[at] != '\\') {
      text.push_back(escaped[at]);
      continue;
    }
    const std::size_t which = ++at < escaped.size() ? std::string_view("bfnrt'\\0").find(escaped[at]) : 8;
    if (which >= 8) return bad_data("a backslash starts an unknown escape sequence");
    text.push_back("\b\f\n\r\t'\\"[which]);
  }
  return value(text);
}

/// For a table that has no column for any of the event's own fields.
result<value> open_event(const value& event, const row_writer::options& with) {
  const auto refuse = [](const std::string& why) {
    return bad_data(why + ", add " + std::string(values::rows_settings) + " to the connector");
  };
  // Without its schema, an event has decimals in base64 and times without a unit.
  if (!with.opens_events || (!event.type() && !values::is_document_event(event))) {
    return refuse("it is a change event, and none of its fields has a column. To write its row");
  }
  MOLDAU_TRY_ASSIGN(const values::row_change change, values::read_event_row({event.type(), event}));
  if (change.operation == values::row_operation::truncate) return bad_data("it says that its table was truncated");
  if (change.operation == values::row_operation::remove) {
    return refuse("it deletes a row, but this sink only adds rows. To skip deletions");
  }
  MOLDAU_TRY_ASSIGN(const connect::typed_value row, values::to_plain_document(change.row));
  return row.value;
}

/// The substitute for a value that its column refuses: null for a CSV file's empty cell, and the field's default for a
/// null.
std::optional<value> find_substitute(const column& into, const connect::schema& row_type, const value& refused,
                                     bool keeps_types) {
  if (into.type.kind == type_kind::nullable && refused.kind() == value_kind::string && refused.text().empty())
    return value();
  const auto index = refused.is_null() && row_type ? row_type.index_of(into.name) : std::nullopt;
  const auto instead = index ? row_type.field_type(*index).default_value() : std::nullopt;
  if (!instead) return std::nullopt;
  return to_column_value(into.type, row_type.field_type(index.value()), *instead, keeps_types);
}

bool is_true(const value& mark) {
  return mark.kind() == value_kind::boolean ? mark.boolean() : mark.text() == "true";
}

/// Also for the zero or the time in 1970 that Debezium puts into a deleted row's columns.
bool is_empty_version(const column& of, const value* field) {
  std::string bytes;
  return field == nullptr || !append_value(bytes, of.type, *field) ||
         bytes.find_first_not_of('\0') == std::string::npos;
}

}  // namespace

row_writer::row_writer(std::vector<column> columns, options with)
    : columns_(std::move(columns)), options_(std::move(with)), fields_(columns_.size()), derived_(columns_.size()) {
  for (std::size_t i = 0; i < columns_.size(); ++i) {
    index_.emplace(columns_[i].name, i);
    has_split_versions_ = has_split_versions_ || columns_[i].splits_versions;
    has_defaults_ = has_defaults_ || (columns_[i].has_default && is_written(columns_[i]));
    // From here on the kind alone says whether a column is written.
    if (!is_written(columns_[i])) columns_[i].type.kind = type_kind::unsupported;
  }
}

bool row_writer::has_json() const {
  return std::ranges::any_of(columns_, [](const column& one) { return one.type.contains(type_kind::json); });
}

std::vector<std::string> row_writer::column_names() const {
  std::vector<std::string> out;
  for (const column& one : columns_) {
    if (is_written(one)) out.push_back(one.name);
  }
  return out;
}

std::string row_writer::header() const {
  const std::vector<std::string> names = column_names();
  std::string out;
  append_varint(out, names.size());
  for (const std::string& name : names) append_string(out, name);
  for (const column& one : columns_) {
    if (is_written(one)) append_string(out, one.type.name);
  }
  return out;
}

result<void> row_writer::append(std::string& to, const value& row, std::set<std::string>& unknown_fields,
                                const value& key) {
  std::ranges::fill(fields_, nullptr);
  is_deletion_ = false;
  value parsed;
  const bool is_text = row.kind() == value_kind::string;
  if (is_text && options_.text != text_format::json) {
    MOLDAU_TRY(match_text(row.text()));
  } else {
    if (is_text) {
      MOLDAU_TRY_ASSIGN(parsed, values::parse_record_json(row.text()));
    }
    const value& object = is_text ? parsed : row;
    if (options_.keeps_types && !accept_change(object)) return {};
    if (auto matched = match_fields(object, unknown_fields); !matched) {
      const bool has_match = std::ranges::any_of(fields_, [](const value* one) { return one != nullptr; });
      if (is_deletion_ && !has_match) {
        lost_.insert(lost_change::no_key);
        return {};
      }
      if (has_match || (!values::is_change_event(object) && !values::is_document_event(object))) return matched;
      MOLDAU_TRY_ASSIGN(const value opened, open_event(object, options_));
      return append(to, opened, unknown_fields);
    }
    if (options_.keeps_types && !complete_change(key)) return {};
    if (options_.keeps_types && has_split_versions_) MOLDAU_TRY(order_across_partitions());
  }
  const std::size_t start = to.size();
  auto done = append_columns(to, row.type());
  if (!done) to.resize(start);
  return done;
}

bool row_writer::accept_change(const value& row) {
  if (row.map_size() == 1 && is_true(row["__truncated"])) {
    lost_.insert(lost_change::truncation);
    return false;
  }
  is_deletion_ = is_true(row[deletion_field]);
  if (!is_deletion_ || std::ranges::count(columns_, column_role::deletion_mark, &column::role) > 0) return true;
  lost_.insert(lost_change::no_mark_column);
  return false;
}

bool row_writer::complete_change(const value& key) {
  for (std::size_t i = 0; i < columns_.size(); ++i) {
    const column& one = columns_[i];
    // A deletion has its key's times as text, which must give the same bytes as the row's own values did.
    if (const auto at =
            is_deletion_ && key.type() && fields_[i] != nullptr ? key.type().index_of(one.name) : std::nullopt;
        at && values::to_readable(key.type().field_type(*at), key.items()[*at]) == *fields_[i]) {
      fields_[i] = &(derived_[i] = to_column_value(one.type, key.type().field_type(*at), key.items()[*at], true));
    }
    if (one.role == column_role::deletion_mark && (is_deletion_ || (fields_[i] == nullptr && !one.has_default))) {
      fields_[i] = &(derived_[i] = value(is_deletion_));
    } else if (is_deletion_ && one.is_replacing_key && fields_[i] == nullptr && !one.has_default) {
      lost_.insert(lost_change::no_key);
      return false;
    } else if (one.role == column_role::version) {
      check_version(one, fields_[i]);
    }
  }
  return true;
}

result<void> row_writer::order_across_partitions() {
  bool has_version = false;
  bool lacks_partition = false;
  for (std::size_t i = 0; i < columns_.size(); ++i) {
    const column& one = columns_[i];
    lacks_partition = lacks_partition || (one.splits_versions && fields_[i] == nullptr);
    if (one.role != column_role::version) continue;
    if (fields_[i] == nullptr && !one.has_default && one.type.name == "UInt64" && !has_versioned_rows_ &&
        one.name.starts_with('_')) {
      // The clock keeps the order of inserts through a restart, and when the topic is written again.
      const auto now = std::chrono::system_clock::now().time_since_epoch();
      last_version_ = std::max<std::int64_t>(last_version_ + 1, now / std::chrono::nanoseconds(1));
      fields_[i] = &(derived_[i] = value(last_version_));
    }
    has_version = fields_[i] != nullptr || one.has_default;
  }
  if (!is_deletion_ || !lacks_partition || has_version) return {};
  return bad_data(
      "a deletion lacks the columns of the table's PARTITION BY, so its row would stay. Give the table the column "
      "_version UInt64, and the engine ReplacingMergeTree(_version, __deleted)");
}

// Among equal versions the last row wins, so a deletion needs a version only if rows have one.
void row_writer::check_version(const column& of, const value* field) {
  if (!is_deletion_) {
    if (has_versioned_rows_ || is_empty_version(of, field)) return;
    has_versioned_rows_ = true;
  } else if (!is_empty_version(of, field)) {
    has_versioned_deletions_ = true;
  } else if (field != nullptr || !of.has_default || of.type.kind != type_kind::date_time) {
    has_unversioned_deletions_ = true;
  }
  // A tombstone may repeat a deletion that had its version.
  if (has_versioned_rows_ && has_unversioned_deletions_ && !has_versioned_deletions_) {
    lost_.insert(lost_change::no_version);
  }
}

result<void> row_writer::match_fields(const value& row, std::set<std::string>& unknown_fields) {
  std::vector<std::string> unknown;
  std::size_t position = 0;
  bool has_match = false;
  const bool has_same_names = previous_type_ && row.type().is(previous_type_);
  if (!has_same_names) {
    previous_type_ = row.type();
    converts_.clear();
    for (std::size_t i = 0; i < row.items().size() && previous_type_; ++i) {
      converts_.push_back(may_need_conversion(previous_type_.field_type(i)));
    }
  }
  const bool is_object = for_each_field(row, [&](std::string_view name, const value& field) {
    if (position == guesses_.size()) guesses_.push_back(columns_.size());
    std::size_t& guess = guesses_[position++];
    if (guess == columns_.size() || (!has_same_names && columns_[guess].name != name)) {
      const auto found = index_.find(name);
      guess = found == index_.end() ? columns_.size() : found->second;
    }
    if (guess < columns_.size()) {
      fields_[guess] = &field;
      if (previous_type_ ? converts_[position - 1] : field.kind() >= value_kind::structure) {
        const connect::schema type = previous_type_ ? previous_type_.field_type(position - 1) : connect::schema();
        derived_[guess] = to_column_value(columns_[guess].type, type, field, options_.keeps_types);
        fields_[guess] = &derived_[guess];
      }
      has_match = true;
    } else if (match_nested(name, field, unknown)) {
      has_match = true;
    } else if (!field.is_null() && (!options_.keeps_types || name != deletion_field)) {
      unknown.emplace_back(name);
    }
  });
  if (!is_object) return bad_data("the value is neither a struct nor a JSON object");
  if (!has_match)
    return bad_data("none of its fields has a column" + (unknown.empty() ? "" : ", such as " + unknown[0]));
  if (!unknown.empty() && !options_.skips_unknown_fields) return bad_data("there is no column " + unknown[0]);
  for (std::string& name : unknown) {
    if (unknown_fields.size() < unknown_fields_max) unknown_fields.insert(std::move(name));
  }
  return {};
}

// A table shows `items Nested(a Int8, b String)` as the columns `items.a Array(Int8)` and `items.b Array(String)`.
bool row_writer::match_nested(std::string_view name, const value& items, std::vector<std::string>& unknown) {
  if (items.kind() != value_kind::array) return false;
  const std::string prefix = std::string(name) + ".";
  auto at = index_.lower_bound(prefix);
  if (at == index_.end() || !at->first.starts_with(prefix)) return false;
  for (const value& item : items.items()) {
    const bool is_object = for_each_field(item, [&](std::string_view member, const value& field) {
      std::string full_name = prefix + std::string(member);
      if (!field.is_null() && !index_.contains(full_name)) unknown.push_back(std::move(full_name));
    });
    if (!is_object) return false;
  }
  for (; at != index_.end() && at->first.starts_with(prefix); ++at) {
    std::vector<value> members;
    const std::string_view member = std::string_view(at->first).substr(prefix.size());
    const column_type& type = columns_[at->second].type;
    for (const value& item : items.items()) {
      const auto index = type.kind == type_kind::array && item.type() ? item.type().index_of(member) : std::nullopt;
      members.push_back(
          index ? to_column_value(type.children[0], item.type().field_type(*index), item[member], options_.keeps_types)
                : item[member]);
    }
    derived_[at->second] = value::array(members);
    fields_[at->second] = &derived_[at->second];
  }
  return true;
}

result<void> row_writer::match_text(std::string_view line) {
  if (options_.text == text_format::none) return bad_data("the value is a string, but insertFormat is none");
  const bool is_csv = options_.text == text_format::csv;
  if (line.ends_with('\n')) line.remove_suffix(1);
  if (line.ends_with('\r')) line.remove_suffix(1);
  const auto wrong_count = [&] {
    return bad_data("it is not one line of " + std::to_string(columns_.size()) + " fields");
  };
  for (std::size_t i = 0; i < columns_.size(); ++i) {
    if (i > 0 && !line.starts_with(is_csv ? options_.csv_delimiter : '\t')) return wrong_count();
    if (i > 0) line.remove_prefix(1);
    MOLDAU_TRY_ASSIGN(std::optional<value> field,
                      is_csv ? take_csv_field(line, options_) : take_tsv_field(line, options_));
    if (field) fields_[i] = &(derived_[i] = *std::move(field));
  }
  if (!line.empty()) return wrong_count();
  return {};
}

result<void> row_writer::append_columns(std::string& to, const connect::schema& row_type) const {
  const value null;
  for (std::size_t i = 0; i < columns_.size(); ++i) {
    const column& one = columns_[i];
    const bool is_omitted = fields_[i] == nullptr;
    const value& field = is_omitted ? null : *fields_[i];
    if (field.is_null() && one.type.kind == type_kind::unsupported) continue;
    const bool holds_null = one.type.kind == type_kind::nullable || one.type.kind == type_kind::variant;
    const bool replaces_null = !is_omitted && field.is_null() && !holds_null;
    // A deletion has no values outside its key.
    const bool is_filler = is_deletion_ && field.is_null() && !one.is_replacing_key;
    if (replaces_null && !is_filler && options_.null_as_default == false) {
      return bad_data("column " + one.name + " can't hold a null (input_format_null_as_default=0)");
    }
    const bool takes_default = one.has_default && (is_omitted || replaces_null);
    // Without the flag, leaving out the value would shift all later bytes of the batch.
    MOLDAU_CONNECTOR_ASSERT(has_defaults_ || !takes_default);
    if (has_defaults_) to.push_back(takes_default ? '\1' : '\0');
    if (takes_default) continue;
    const std::size_t start = to.size();
    if (is_filler || (is_omitted && (!row_type || one.role == column_role::version)) ||
        (replaces_null && options_.null_as_default == true)) {
      append_empty_value(to, one.type);
    } else if (const auto done = append_value(to, one.type, field); !done) {
      to.resize(start);
      if (const auto instead = find_substitute(one, row_type, field, options_.keeps_types);
          instead && append_value(to, one.type, *instead))
        continue;
      return bad_data("column " + one.name + ": " +
                      (is_omitted ? "the record has no such field" : done.error().message));
    }
  }
  return {};
}

}  // namespace moldau::connectors::clickhouse
