// The part of copy_builder.hpp for compacted topics that are no view's.

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "sql/serve/copy/copy_builder.hpp"
#include "sql/views/dataflow.hpp"

namespace moldau::serve {

result<void> copy_builder::add_topic_record(partition_id partition, const record_view& record) {
  if (!record.key) {
    return fail(errc::invalid_request,
                fmt::format("the record at offset {} of partition {} has no key; query the topic as topic('name')",
                            record.offset.value(), partition.value()));
  }
  if (record.value && !std::exchange(has_had_values_, true) && (was_empty_ || !is_loading_))
    return fail(errc::invalid_record, "the topic has got its first value, which decides its columns");
  keys_->clear();
  MOLDAU_TRY(keys_->append(partition, record));
  encoded_.clear();
  views::encode_rows(keys_->buffers(), encoded_);
  std::string_view cells = encoded_.row(0);
  if (shape_.key_columns.empty()) cells = sql::take_cell(cells).value_or("");
  if (cells.empty()) return fail(errc::invalid_record, "a record's key has no fields");
  key_.clear();
  append_json_row(key_, shape_.key_fields, cells);
  if (ends_.size() > 1) {
    const sql::record_place place{partition.value(), record.offset.value(), record.timestamp_ms};
    sql::record_place& last = places_.try_emplace(hash_key(key_), place).first->second;
    if (last.partition < place.partition ? !place.replaces(last)
                                         : last.partition > place.partition && last.replaces(place))
      return {};
    last = place;
  }
  return add_topic_row(partition, record);
}

result<void> copy_builder::add_topic_row(partition_id partition, const record_view& record) {
  const key_hash key = hash_key(key_);
  bad_keys_.erase(key);
  if (unreadable_.erase(key) > 0) shared_unreadable_.reset();
  rows_->clear();
  if (const auto done = record.value ? rows_->append(partition, record) : result<void>(); !done) {
    const std::string& cause = done.error().message;
    // Other columns may fit the record.
    if (done.error().code != errc::invalid_record || cause.contains("--sample-all"))
      return note_bad_record(key_, record, done.error());
    note_unreadable(partition, record, std::string_view(cause).substr(0, cause.find("; --value-type")));
  }
  encoded_.clear();
  views::encode_rows(rows_->buffers(), encoded_);
  // A change event of a delete leaves no row either.
  std::string_view cells = encoded_.empty() ? std::string_view() : encoded_.row(0);
  std::string restored;
  if (!cells.empty() && !rows_->unchanged_columns().empty()) {
    restored = cells;
    cells = restore_unchanged(key, restored) ? std::string_view(restored) : std::string_view();
    if (cells.empty()) {
      note_unreadable(partition, record,
                      "the update has left out a large value, and the topic has no earlier record with it; REPLICA "
                      "IDENTITY FULL on the source's table prevents that");
    }
  }
  track_migration(key, cells);
  if (!cells.empty()) return stage({key_, std::nullopt, cells});
  // Otherwise the places would grow for ever.
  if (!is_loading_) places_.erase(key);
  copy_->rows.stage_removal(key_);
  return {};
}

bool copy_builder::restore_unchanged(const key_hash& key, std::string& cells) const {
  const std::optional<stored_row> earlier = copy_->rows.find_staged(key);
  if (!earlier) return false;
  std::string merged;
  std::string_view before = earlier->cells;
  std::string_view after = cells;
  for (std::size_t i = 0; !after.empty(); ++i) {
    const sql::cell_content old_cell = sql::take_cell(before);
    const sql::cell_content new_cell = sql::take_cell(after);
    const bool is_unchanged = std::ranges::contains(rows_->unchanged_columns(), i);
    // A large value is never null, so the earlier row has lacked the column.
    if (is_unchanged && !old_cell) return false;
    sql::append_cell(merged, is_unchanged ? old_cell : new_cell);
  }
  cells = std::move(merged);
  return true;
}

void copy_builder::note_unreadable(partition_id partition, const record_view& record, std::string_view cause) {
  unreadable_[hash_key(key_)] = fmt::format(
      "the row of the key {} can't be read: {}\n  its record is at offset {} of partition {}; write the row again, or "
      "delete it with a tombstone",
      key_, cause, record.offset.value(), partition.value());
  shared_unreadable_.reset();
  if (!is_loading_) newly_unreadable_.push_back(hash_key(key_));
}

std::set<std::string> copy_builder::list_lacking_columns() const {
  std::set<std::string> names = rows_->backfilled_columns();
  for (const sql::column* const renamed : rows_->renamed_columns()) names.insert(renamed->name);
  return names;
}

void copy_builder::track_migration(const key_hash& key, std::string_view cells) {
  const std::set<std::string> lacking = list_lacking_columns();
  if (lacking.empty()) return;
  bool is_doubtful = false;
  for (std::size_t i = 0; !cells.empty(); ++i)
    is_doubtful |= !sql::take_cell(cells) && lacking.contains(shape_.columns[i].name);
  if (is_doubtful) {
    doubtful_keys_.insert(key);
  } else if (doubtful_keys_.erase(key) > 0 && doubtful_keys_.empty() && rows_->reused_columns().empty()) {
    // All such rows have been written again. A new decoder knows nothing of them, so a later null counts as true.
    make_decoder();
  }
}

std::string copy_builder::describe_migrations() const {
  std::set<std::string> names = doubtful_keys_.empty() ? std::set<std::string>() : list_lacking_columns();
  names.insert(rows_->reused_columns().begin(), rows_->reused_columns().end());
  if (names.empty()) return {};
  return fmt::format(
      "the source's table has been migrated, so older rows may have other values there in {}; "
      "a query of these columns with latest() tells more",
      fmt::join(names, " and "));
}

}  // namespace moldau::serve
