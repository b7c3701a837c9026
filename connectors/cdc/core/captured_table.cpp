#include "cdc/core/captured_table.hpp"

#include <set>

#include "cdc/core/hash_mask.hpp"
#include "common/assert.hpp"

namespace moldau::connectors::cdc {

const schema& transaction_block_schema() {
  static const schema block = schema::structure("event.block")
                                  .versioned(1)
                                  .optional()
                                  .field("id", schema::string())
                                  .field("total_order", schema::int64())
                                  .field("data_collection_order", schema::int64());
  return block;
}

result<void> capture_setup::unprocessable(const std::string& why) const {
  if (!options.tolerates_events) {
    return fatal(why + ". To continue without this change, set event.processing.failure.handling.mode=warn");
  }
  warn(why + ". Continuing, as event.processing.failure.handling.mode allows");
  return {};
}

void capture_setup::warn_of_no_tables(const std::string& line) const {
  warn(line);
  // A preview prints notes as warnings.
  if (note != nullptr && !context.is_preview()) note->set(line);
}

void capture_setup::report_stale_copies(const std::string& table, const std::string& why) const {
  if (note != nullptr)
    note->warn("copies of " + table, "Copies of " + table + " may differ from that table, because it " + why);
}

void capture_setup::report_skipped_truncation(const table_id& table) const {
  if (note == nullptr) return;
  note->warn("truncation of " + table.text(),
             "Copies of " + table.text() +
                 " keep the rows that a TRUNCATE has removed. Delete them yourself. A sink can "
                 "follow a TRUNCATE if this source has skipped.operations=none, and no transform but RegexRouter");
}

std::string capture_setup::register_topic(const table_id& table) const {
  if (note != nullptr) note->set("");
  if (exclusions != nullptr) exclusions->add_table(table);
  std::string topic = topic_name(join({options.prefix, table.space, table.name}, options.delimiter));
  if (topics == nullptr) return topic;
  const std::string name = '"' + table.space + "\".\"" + table.name + '"';
  if (const auto other = topics->add(name, topic)) {
    warn("The tables " + *other + " and " + name + " share the topic " + topic +
         ", so rows with equal keys replace each other in a sink or by compaction. Capture one of them with another "
         "connector and topic.prefix");
  }
  return topic;
}

captured_table::captured_table(table_description description, const capture_setup& setup)
    : description_(std::move(description)),
      setup_(setup),
      is_signal_table_(setup.options.is_signal_table(id())),
      space_(id().space),
      name_(id().name),
      topic_(setup.register_topic(id())),
      is_needed_(columns().size(), is_signal_table_ ? 1 : 0) {}

result<std::shared_ptr<captured_table>> captured_table::make(table_description description,
                                                             const capture_setup& setup) {
  std::shared_ptr<captured_table> out(new captured_table(std::move(description), setup));
  for (const table_column& one : out->columns()) {
    schema_parts parts = one.converter.column_schema().parts();
    parts.is_optional = one.is_nullable;
    if (!one.default_value.is_null()) parts.default_value = one.default_value;
    out->field_schemas_.emplace_back(parts);
  }
  MOLDAU_TRY(out->choose_columns());
  MOLDAU_TRY(out->choose_key());
  MOLDAU_TRY(out->mask_key());
  for (std::size_t i = 0; i < out->columns().size(); ++i) {
    schema& type = out->field_schemas_[i];
    if (setup.options.all.flag("all.fields.optional") && !out->is_key(i)) type = type.optional();
    if (out->needs(i) && !type.is_optional()) {
      out->watched_.push_back(i);
    }
  }
  out->make_schemas();
  return out;
}

result<bool> captured_table::matches_any_name(const pattern_list& patterns, const std::string& suffix) const {
  for (const table_id& one : description_.captured_through) {
    MOLDAU_TRY_ASSIGN(const bool is_match, patterns.matches(one.text() + suffix));
    if (is_match) return true;
  }
  return patterns.matches(id().text() + suffix);
}

result<void> captured_table::choose_columns() {
  const capture_options& options = setup_.options;
  std::set<std::string> names;
  is_plain_ = true;
  for (std::size_t i = 0; i < columns().size(); ++i) {
    const std::string suffix = "." + columns()[i].name;
    const std::string full_name = id().text() + suffix;
    MOLDAU_TRY_ASSIGN(const bool is_included, matches_any_name(options.columns.included, suffix));
    MOLDAU_TRY_ASSIGN(const bool is_excluded, matches_any_name(options.columns.excluded, suffix));
    const bool is_wanted = (is_included || options.columns.included.empty()) && !is_excluded;
    if (!is_wanted || columns()[i].converter.type().kind == field_kind::omitted) {
      if (is_wanted) setup_.warn("The column " + full_name + " is left out, because its type is unknown");
      is_plain_ = false;
      continue;
    }
    if (!names.insert(adjusted_name(columns()[i].name, options.field_names, false)).second) {
      return fatal("The column " + full_name +
                   " would get another column's name. Set field.name.adjustment.mode=avro_unicode");
    }
    is_needed_[i] = 1;
    value_field& field = fields_.emplace_back(i, nullptr);
    for (const column_rewrite& one : options.rewrites) {
      MOLDAU_TRY_ASSIGN(const bool is_match, matches_any_name(one.columns, suffix));
      if (!is_match || field.rewrite != nullptr) continue;
      const schema_type type = field_schemas_[i].type();
      if (type == schema_type::string || (!one.is_mask && columns()[i].converter.type().kind == field_kind::bytes)) {
        field.rewrite = &one;
        is_plain_ = false;
      } else if (one.is_mask) {
        return fatal("The column " + full_name + " can't be masked, because it holds no text. Use column.exclude.list");
      }
    }
  }
  return {};
}

result<void> captured_table::choose_key() {
  bool has_rule = false;
  std::multimap<std::size_t, std::size_t> ranked;
  for (const key_rule& rule : setup_.options.key_rules) {
    MOLDAU_TRY_ASSIGN(has_rule, matches_any_name(rule.tables, ""));
    if (!has_rule) continue;
    for (std::size_t i = 0; i < columns().size(); ++i) {
      MOLDAU_TRY_ASSIGN(const auto rank, rule.columns.find(columns()[i].name));
      if (rank) ranked.emplace(*rank, i);
    }
    if (!ranked.empty()) break;
  }
  for (const auto& [rank, column] : ranked) key_columns_.push_back(column);
  for (std::size_t i = 0; ranked.empty() && i < description_.key.size(); ++i) {
    const auto found = std::ranges::find(columns(), description_.key[i], &table_column::name);
    if (found == columns().end() || found->converter.type().kind == field_kind::omitted) {
      return fatal("The key of " + id().text() + " has the column " + description_.key[i] +
                   ", which can't be captured. Choose other columns with message.key.columns");
    }
    key_columns_.push_back(static_cast<std::size_t>(found - columns().begin()));
  }
  std::set<std::string> names;
  for (const std::size_t column : key_columns_) {
    is_needed_[column] = 1;
    if (names.insert(adjusted_name(columns()[column].name, setup_.options.field_names, false)).second) continue;
    return fatal("The key column " + id().text() + "." + columns()[column].name +
                 " would get another column's name. Set field.name.adjustment.mode=avro_unicode");
  }
  return {};
}

result<void> captured_table::mask_key() {
  // A shorter hash would give different rows the same key.
  constexpr std::int32_t hash_characters_min = 16;
  const settings& with = setup_.options.all;
  if (is_set_to(with, "masked.key.handling.mode", "readable")) return {};
  for (const std::size_t column : key_columns_) {
    MOLDAU_TRY_ASSIGN(const bool is_excluded,
                      matches_any_name(setup_.options.columns.excluded, "." + columns()[column].name));
    const auto field = std::ranges::find(fields_, column, &value_field::column);
    const column_rewrite* const rewrite = field == fields_.end() ? nullptr : field->rewrite;
    if (!is_excluded && (rewrite == nullptr || !rewrite->is_mask)) continue;
    const std::int32_t length = columns()[column].converter.type().precision;
    const bool can_hash = rewrite != nullptr && rewrite->hash && (length == 0 || length >= hash_characters_min);
    if (can_hash && !is_set_to(with, "masked.key.handling.mode", "fail")) {
      hashed_keys_.push_back(*field);
      continue;
    }
    return fatal(
        "The column " + id().text() + "." + columns()[column].name +
        " is masked or excluded, but would be readable in the records' key. " +
        (can_hash ? "Set masked.key.handling.mode=hash, which gives every row a new key. Or choose" : "Choose") +
        " other columns with message.key.columns, or accept it with masked.key.handling.mode=readable");
  }
  return {};
}

bool captured_table::has_unique_record_key() const {
  return !unique_key().empty() && std::ranges::all_of(unique_key(), [&](const std::string& name) {
    return std::ranges::any_of(key_columns_, [&](std::size_t column) {
      return columns()[column].name == name && !columns()[column].is_nullable;
    });
  });
}

void captured_table::make_schemas() {
  const capture_options& options = setup_.options;
  const std::string base = topic_name(options.prefix + "." + id().text());
  const auto structure = [&](const char* suffix) {
    return schema_parts{.type = schema_type::structure,
                        .name = adjusted_name(base + suffix, options.schema_names, true)};
  };
  const auto field_name = [&](std::size_t column) {
    return adjusted_name(columns()[column].name, options.field_names, false);
  };
  schema_parts key = structure(".Key");
  for (const std::size_t column : key_columns_) {
    const bool is_hashed = std::ranges::contains(hashed_keys_, column, &value_field::column);
    const schema& type = field_schemas_[column];
    // A hash is no UUID.
    key.fields.emplace_back(field_name(column), is_hashed ? schema::string().optional(type.is_optional()) : type);
  }
  if (!key_columns_.empty()) key_schema_ = schema(key);
  is_key_schema_new_ = true;

  schema_parts row = structure(".Value");
  row.is_optional = true;
  for (const auto& [column, rewrite] : fields_) {
    schema type = field_schemas_[column];
    if (rewrite != nullptr) {
      // A sink gives a new column's default to its earlier rows.
      if (const auto given = type.default_value(); given && rewrite->hash)
        type = type.with_default(rewritten(*given, *rewrite, column));
      type = rewrite->is_mask ? type.parameter("masked", "true")
                              : type.parameter("truncateLength", std::to_string(rewrite->length));
    }
    row.fields.emplace_back(field_name(column), std::move(type));
  }
  row_schema_ = schema(row);

  schema_parts envelope = structure(".Envelope");
  envelope.version = 2;
  const schema time = schema::int64().optional();
  envelope.fields = {{"before", row_schema_},
                     {"after", row_schema_},
                     {"source", setup_.source_schema},
                     {"transaction", transaction_block_schema()},
                     {"op", schema::string()},
                     {"ts_ms", time},
                     {"ts_us", time},
                     {"ts_ns", time}};
  envelope_schema_ = schema(envelope);
}

result<void> captured_table::refuse(std::span<value> row, std::size_t column, const error& why) const {
  if (why.code != errc::invalid_record) return std::unexpected(why);
  const std::string message = "The column " + id().text() + "." + columns()[column].name + " " + why.message;
  if (!setup_.options.tolerates_values) {
    return fatal(message + ". To send null instead, set event.converting.failure.handling.mode=warn");
  }
  setup_.warn(message + ". Sending null instead");
  row[column] = {};
  return {};
}

bool captured_table::replace_non_finite(std::span<value> row, std::size_t column) const {
  if (!setup_.options.tolerates_non_finite || is_key(column)) return false;
  constexpr std::string_view how =
      "holds NaN or an infinity, which is sent as null. decimal.handling.mode=string keeps it";
  warn_of_replacement(column, how);
  row[column] = {};
  return true;
}

void captured_table::warn_of_replacement(std::size_t column, std::string_view how) const {
  if (!replaced_columns_.insert(column).second) return;
  const std::string name = id().text() + "." + columns()[column].name;
  const std::string text = "The column " + name + " " + std::string(how);
  // A preview prints notes as warnings.
  if (setup_.note != nullptr && !setup_.context.is_preview()) setup_.note->warn("values of " + name, text);
  setup_.warn(text);
}

void captured_table::admit(std::span<const value> row) {
  if (row.empty()) return;
  MOLDAU_CONNECTOR_ASSERT(row.size() == columns().size());
  for (std::size_t at = 0; at < watched_.size(); ++at) {
    const std::size_t column = watched_[at];
    if (!row[column].is_null()) continue;
    schema& type = field_schemas_[column];
    schema_parts parts = type.parts();
    parts.is_optional = true;
    // A converter may replace the null by it.
    parts.default_value.reset();
    type = schema(parts);
    make_schemas();
    watched_.erase(watched_.begin() + static_cast<std::ptrdiff_t>(at--));
  }
}

value captured_table::key_of(std::span<const value> row) const {
  if (key_columns_.empty()) return {};
  if (key_columns_.size() == 1 && hashed_keys_.empty())
    return value::structure(key_schema_, row.subspan(key_columns_[0], 1));
  parts_.clear();
  for (const std::size_t column : key_columns_) {
    const auto hashed = std::ranges::find(hashed_keys_, column, &value_field::column);
    parts_.push_back(hashed == hashed_keys_.end() ? row[column] : rewritten(row[column], *hashed->rewrite, column));
  }
  return value::structure(key_schema_, parts_);
}

value captured_table::value_of(std::span<const value> row) const {
  if (row.empty()) return {};
  if (is_plain_) return value::structure(row_schema_, row);
  parts_.clear();
  for (const auto& [column, rewrite] : fields_) {
    parts_.push_back(rewrite == nullptr ? row[column] : rewritten(row[column], *rewrite, column));
  }
  return value::structure(row_schema_, parts_);
}

value captured_table::rewritten(const value& one, const column_rewrite& how, std::size_t column) const {
  if (how.hash) {
    if (one.is_null() || setup_.options.placeholder.matches(one)) return one;
    // As in Debezium, the hash fits into a copy of the column.
    const std::int32_t length = columns()[column].converter.type().precision;
    return how.hash->apply(one.text()).substr(0, length > 0 ? static_cast<std::size_t>(length) : std::string::npos);
  }
  if (how.is_mask) return std::string(how.length, '*');
  const std::string_view text = as_text(one.bytes());
  if (text.size() <= how.length || setup_.options.placeholder.matches(one)) return one;
  if (one.kind() == value_kind::bytes) return value::bytes(as_bytes(text.substr(0, how.length)));
  std::size_t end = 0;
  for (std::size_t characters = 0; end < text.size(); ++end) {
    if ((static_cast<unsigned char>(text[end]) & 0xc0U) != 0x80 && characters++ == how.length) break;
  }
  return text.substr(0, end);
}

}  // namespace moldau::connectors::cdc
