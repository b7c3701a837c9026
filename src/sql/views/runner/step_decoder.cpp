#include "sql/views/runner/step_decoder.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "sql/query/inference.hpp"
#include "sql/records/view_header.hpp"
#include "sql/views/runner/value_kinds.hpp"

namespace moldau::views {

using effect = input_record::effect;

namespace {

/// Values of the new type may fit the old one, but an ad-hoc query would give other results for them.
std::string find_new_type(const definition& of, std::size_t input, const records::view_types& now) {
  const view_input& planned = of.plan.inputs[input];
  const sql::topic_layout& layout = *of.inputs[input].layout;
  // Only then has the view's header given the columns, and a rebuild finds all of its rows.
  if (!planned.request.is_plain_name || planned.mode != input_mode::latest ||
      layout.values.form != records::form::detect)
    return {};
  sql::type_inference inferred;
  inferred.add_schema(now.value);
  const sql::column row = inferred.to_column();
  for (const std::string& field : list_used_fields(of, input)) {
    const auto before = std::ranges::find(layout.columns, field, &sql::column::field);
    const auto after = std::ranges::find(row.children, field, &sql::column::field);
    if (before == layout.columns.end() || after == row.children.end()) continue;
    if (sql::type_text(*before) != sql::type_text(*after))
      return fmt::format("the column {} has the type {} now", sql::quote_name(field), sql::type_text(*after));
  }
  return {};
}

}  // namespace

std::string explain_replaced_input(std::string_view view) {
  return fmt::format("the view '{}' has been replaced, and no longer has the column", view);
}

std::vector<input_record> keep_removals(const plan& of, std::span<const input_record> changes) {
  std::vector<input_record> out;
  for (input_record change : changes) {
    if (of.inputs[change.input].mode == input_mode::records) continue;
    if (change.kind == effect::row) change.kind = effect::removal;
    change.row = {};
    out.push_back(change);
  }
  return out;
}

step_decoder::step_decoder(const definition& of) : definition_(of) {
  for (std::size_t i = 0; i < of.inputs.size(); ++i) {
    const view_input& input = of.plan.inputs.at(i);
    const sql::topic_layout& layout = *of.inputs[i].layout;
    inputs_.push_back({.rows = {layout,
                                {.columns = input.columns,
                                 .is_current_table = input.mode != input_mode::records,
                                 .notes_unchanged = true}},
                       .keys = sql::row_key_reader(layout),
                       .values = records::reader(layout.values)});
  }
}

result<void> step_decoder::decode(std::span<const record_slice> slices) {
  records_.clear();
  changes_.clear();
  row_indexes_.clear();
  decoded_keys_.clear();
  unchanged_cells_.clear();
  for (input_decoder& input : inputs_) input.rows.clear();
  for (const auto& [batch, part, size_bytes] : slices) {
    std::vector<std::size_t> readers;
    for (std::size_t i = 0; i < inputs_.size(); ++i) {
      if (definition_.inputs[i].name == batch.topic()) readers.push_back(i);
    }
    for (const record_view& record : part) MOLDAU_TRY(add_record(batch, record, readers));
  }
  for (input_decoder& input : inputs_) {
    input.encoded.clear();
    encode_rows(input.rows.buffers(), input.encoded);
  }
  for (std::size_t i = 0; i < changes_.size(); ++i) {
    if (changes_[i].kind == effect::row) changes_[i].row = inputs_[changes_[i].input].encoded.row(row_indexes_[i]);
  }
  return {};
}

result<void> step_decoder::add_record(const client::record_batch& batch, const record_view& record,
                                      std::span<const std::size_t> inputs) {
  step_record& added = records_.emplace_back(step_record{.batch = &batch, .record = &record, .begin = changes_.size()});
  for (const std::size_t input : inputs) {
    // Another producer's record is none of the input view's rows.
    if (definition_.inputs[input].is_view && definition_.plan.inputs[input].request.is_plain_name &&
        !records::find_view_header(record.headers)) {
      continue;
    }
    MOLDAU_TRY_ASSIGN(std::string new_type, check_view_columns(input, batch.partition(), record));
    auto done = add_change(input, batch.partition(), record);
    if (!new_type.empty()) {
      added.fault = std::move(new_type);
      added.is_misfit = added.is_valid = true;
      continue;
    }
    const bool has_row = done && changes_.back().kind == effect::row;
    const sql::column* const lost = has_row ? inputs_[input].rows.lost_column() : nullptr;
    if (lost != nullptr && is_after_creation(input, batch.partition(), record)) {
      added.fault = explain_lost_column(batch.topic(), lost->name) +
                    "\n  after a rename in PostgreSQL, the same CREATE OR REPLACE MATERIALIZED VIEW is usually enough";
      // A star follows the table's columns.
      added.is_fatal = mentions_name(definition_.query.text, lost->name);
      added.is_misfit = added.is_valid = !added.is_fatal;
      break;
    }
    if (done) continue;
    if (done.error().code != errc::invalid_record) return done;
    added.fault = std::move(done.error().message);
    // The decoder ends a misfit's message with the remedy for an ad-hoc query.
    const std::size_t remedy = added.fault->rfind("; --sample-all ");
    added.is_misfit = inputs_[input].rows.has_misfit() && remedy != std::string::npos;
    added.is_valid = false;
    if (!added.is_misfit) continue;
    added.fault->resize(remedy);
    const auto value = inputs_[input].values.read_fields(record);
    added.is_valid = value && !has_wrong_kind(definition_, batch.topic(), value->content);
  }
  if (added.fault) {
    const auto removals = keep_removals(definition_.plan, std::span(changes_).subspan(added.begin));
    changes_.resize(added.begin);
    changes_.insert(changes_.end(), removals.begin(), removals.end());
    row_indexes_.resize(changes_.size());
  }
  added.end = changes_.size();
  return {};
}

result<std::string> step_decoder::check_view_columns(std::size_t input, partition_id partition,
                                                     const record_view& record) {
  const auto header = records::find_view_header(record.headers);
  const view_input& planned = definition_.plan.inputs[input];
  const bool reads_changes = planned.mode == input_mode::records && !planned.request.is_plain_name;
  if (!header || *header == inputs_[input].view_header || reads_changes) return {};
  const std::string& topic = definition_.inputs[input].name;
  // Older records may be those of an earlier query, whose rows have been overwritten since.
  if (!is_after_creation(input, partition, record)) return {};
  if (const auto types = records::read_view_header(*header); types && types->name == topic) {
    for (const std::string& field : list_used_fields(definition_, input)) {
      bool is_found = false;
      for (std::size_t i = 0; i < types->value.field_count(); ++i) is_found |= types->value.field_name(i) == field;
      if (is_found) continue;
      return fail(errc::invalid_request, fmt::format("{} {}; change this query to use its new columns",
                                                     explain_replaced_input(topic), sql::quote_name(field)));
    }
    if (std::string change = find_new_type(definition_, input, *types); !change.empty()) return change;
  }
  inputs_[input].view_header = *header;
  return {};
}

result<void> step_decoder::add_change(std::size_t input, partition_id partition, const record_view& record) {
  input_decoder& decoder = inputs_[input];
  const bool is_table = definition_.plan.inputs[input].mode != input_mode::records;
  input_record change{.input = input,
                      .kind = effect::removal,
                      .partition = partition.value(),
                      .offset = record.offset.value(),
                      .timestamp_ms = record.timestamp_ms};
  if (is_table) {
    MOLDAU_TRY_ASSIGN(const auto key, decoder.keys.read(record));
    if (!key) change.kind = effect::truncation;
    change.key = key.value_or("");
    if (definition_.inputs[input].layout->decodes_keys) change.key = decoded_keys_.emplace_back(change.key);
  }
  const std::size_t index = decoder.rows.size();
  result<void> done;
  if (!is_table || (record.key && record.value)) done = decoder.rows.append(partition, record);
  // The decoder leaves out a delete event.
  if (decoder.rows.size() > index) change.kind = effect::row;
  if (change.kind == effect::row && !decoder.rows.unchanged_columns().empty())
    change.unchanged = unchanged_cells_.emplace_back(decoder.rows.unchanged_columns());
  changes_.push_back(change);
  row_indexes_.push_back(index);
  return done;
}

bool step_decoder::is_after_creation(std::size_t input, partition_id partition, const record_view& record) const {
  const auto end = definition_.ends.find({definition_.inputs[input].name, partition});
  return end == definition_.ends.end() || record.offset >= end->second;
}

}  // namespace moldau::views
