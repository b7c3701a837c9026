#include "sql/serve/copy/copy_builder.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "core/base/assert.hpp"
#include "core/values/json.hpp"
#include "sql/records/view_header.hpp"
#include "sql/views/dataflow.hpp"

namespace moldau::serve {

copy_builder::copy_builder(std::shared_ptr<table_copy> to, std::size_t partitions)
    : copy_(std::move(to)),
      shape_(copy_->shape),
      rows_(shape_.layout, {.columns = shape_.chosen, .needs_all_fields = !shape_.is_view(), .is_current_table = true}),
      ends_(partitions) {
  if (!shape_.is_view()) keys_.emplace(shape_.layout, sql::row_options{.columns = {shape_.chosen.front()}});
  has_plain_types_ = std::ranges::all_of(shape_.fields, [](const result_field& one) {
    return one.kind <= result_kind::text && one.kind != result_kind::float32;
  });
}

result<void> copy_builder::add(partition_id partition, const record_view& record) {
  std::int64_t& end = ends_.at(static_cast<std::size_t>(partition.value()));
  MOLDAU_ASSERT(record.offset.value() >= end);
  if (shape_.is_view() && record.offset.value() > end) MOLDAU_TRY(commit());
  MOLDAU_TRY(shape_.is_view() ? add_view_record(record) : add_topic_record(partition, record));
  end = record.offset.value() + 1;
  has_open_commit_ = !is_loading_;
  return is_loading_ && copy_->rows.staged_count() >= 4 * row_store::segment_rows_max ? copy_->rows.publish({})
                                                                                      : result<void>();
}

result<void> copy_builder::reach(partition_id partition, offset position, offset stable_end) {
  const bool is_past_marker = position.value() > ends_.at(static_cast<std::size_t>(partition.value()));
  return !shape_.is_view() || is_past_marker || position >= stable_end ? commit() : result<void>();
}

result<void> copy_builder::finish_loading() {
  if (!bad_keys_.empty()) return std::unexpected(bad_keys_.begin()->second);
  is_loading_ = false;
  places_ = {};
  copy_->history.start_at(make_mark());
  return copy_->rows.publish(make_mark());
}

std::string copy_builder::describe_migrations() const {
  std::set<std::string> names = rows_.backfilled_columns();
  names.insert(rows_.reused_columns().begin(), rows_.reused_columns().end());
  for (const sql::column* const renamed : rows_.renamed_columns()) names.insert(renamed->name);
  if (names.empty()) return {};
  return fmt::format(
      "the source's table has been migrated, so older rows may have other values there in {}; "
      "a query of these columns with latest() tells more",
      fmt::join(names, " and "));
}

commit_mark copy_builder::make_mark() const {
  return {sequence_, fmt::format("{}{}", shape_.epoch, fmt::join(ends_, "-"))};
}

result<void> copy_builder::commit() {
  if (!std::exchange(has_open_commit_, false)) return {};
  ++sequence_;
  commit_event event = make_commit_event(shape_, copy_->rows.list_staged(), make_mark());
  // In this order, a subscriber that has an event finds its rows.
  const auto published = copy_->rows.publish(event.mark);
  copy_->history.add(std::move(event));
  return published;
}

result<void> copy_builder::note_bad_record(std::string_view key, const record_view& record, error why) {
  why.message = fmt::format("{}\n  the record is at offset {}", why.message, record.offset.value());
  if (!is_loading_ || why.code != errc::invalid_record) return std::unexpected(std::move(why));
  bad_keys_.insert_or_assign(hash_key(key), std::move(why));
  return {};
}

result<void> copy_builder::add_view_record(const record_view& record) {
  const auto header = records::find_view_header(record.headers);
  // Another producer has written it. The view then writes its own row again.
  if (!header || !record.key) return {};
  const std::string_view key = as_text(*record.key);
  if (*header != shape_.layout.view_header && (record.value || !is_loading_))
    return note_bad_record(key, record, {errc::invalid_record, "the view's rows have different columns"});
  if (!bad_keys_.empty()) bad_keys_.erase(hash_key(key));
  rows_.clear();
  if (record.value) {
    record_view plain = record;
    plain.headers = {};
    if (!has_plain_types_ || !rows_.append(partition_id(0), plain) || rows_.size() == 0) {
      if (auto done = rows_.append(partition_id(0), record); !done) return note_bad_record(key, record, done.error());
    }
  }
  return stage_decoded(key);
}

result<void> copy_builder::add_topic_record(partition_id partition, const record_view& record) {
  if (!record.key) {
    return fail(errc::invalid_request,
                fmt::format("the record at offset {} of partition {} has no key; query the topic as topic('name')",
                            record.offset.value(), partition.value()));
  }
  if (record.value && !std::exchange(has_had_values_, true) && !is_loading_)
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
  if (is_loading_ && ends_.size() > 1) {
    const sql::record_place place{partition.value(), record.offset.value(), record.timestamp_ms};
    sql::record_place& last = places_.try_emplace(hash_key(key_), place).first->second;
    if (last.partition < place.partition ? !place.replaces(last)
                                         : last.partition > place.partition && last.replaces(place))
      return {};
    last = place;
  }
  if (!bad_keys_.empty()) bad_keys_.erase(hash_key(key_));
  rows_.clear();
  if (record.value) {
    if (auto done = rows_.append(partition, record); !done) return note_bad_record(key_, record, done.error());
  }
  return stage_decoded(key_);
}

result<void> copy_builder::stage_decoded(std::string_view key) {
  // A change event of a delete leaves no row either.
  if (rows_.size() == 0) {
    copy_->rows.stage_removal(key);
    return {};
  }
  encoded_.clear();
  views::encode_rows(rows_.buffers(), encoded_);
  const std::string_view cells = encoded_.row(0);
  return copy_->rows.stage({key, shape_.is_view() ? find_alias(key, cells) : std::nullopt, cells});
}

sql::cell_content copy_builder::find_alias(std::string_view key, std::string_view cells) {
  if (shape_.key_columns.empty()) return std::nullopt;
  cells_.clear();
  while (!cells.empty()) cells_.push_back(sql::take_cell(cells));
  key_.clear();
  for (std::size_t i = 0; i < shape_.key_columns.size(); ++i) {
    values::append_json_string(key_ += i == 0 ? '{' : ',', shape_.key_fields[i].name);
    append_json_cell(key_ += ':', shape_.key_fields[i], cells_[shape_.key_columns[i]]);
  }
  key_ += '}';
  return key_ == key ? sql::cell_content() : key_;
}

}  // namespace moldau::serve
