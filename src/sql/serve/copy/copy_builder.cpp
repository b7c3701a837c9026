#include "sql/serve/copy/copy_builder.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "core/base/assert.hpp"
#include "core/values/json.hpp"
#include "sql/records/view_header.hpp"
#include "sql/serve/copy/narrow_cells.hpp"
#include "sql/views/dataflow.hpp"

namespace moldau::serve {
namespace {

/// A larger commit of a view without a key is published in parts, because no snapshot could stand in for it.
constexpr std::size_t keyless_commit_bytes_max = std::size_t{4} << 20U;

/// With more, the topic's format has probably changed.
constexpr std::size_t unreadable_keys_max = 10'000;

std::string make_offset_key(std::int64_t at) {
  return fmt::format(R"({{"_offset":{}}})", at);
}

}  // namespace

copy_builder::copy_builder(std::shared_ptr<table_copy> to, std::size_t partitions, bool was_empty)
    : copy_(std::move(to)), shape_(copy_->shape), was_empty_(was_empty), ends_(partitions) {
  make_decoder();
  if (!shape_.is_view()) keys_.emplace(shape_.layout, sql::row_options{.columns = {shape_.chosen.front()}});
  has_plain_types_ = std::ranges::all_of(shape_.fields, [](const result_field& one) {
    return one.kind <= result_kind::text && one.kind != result_kind::float32;
  });
}

void copy_builder::make_decoder() {
  rows_.emplace(shape_.layout, sql::row_options{.columns = shape_.chosen,
                                                .needs_all_fields = !shape_.is_view(),
                                                .is_current_table = true,
                                                .notes_unchanged = !shape_.is_view()});
}

result<void> copy_builder::add(partition_id partition, const record_view& record) {
  std::int64_t& end = ends_.at(static_cast<std::size_t>(partition.value()));
  MOLDAU_ASSERT(record.offset.value() >= end);
  if (shape_.is_view() && record.offset.value() > end) MOLDAU_TRY(commit());
  MOLDAU_TRY(!shape_.is_view() ? add_topic_record(partition, record)
             : shape_.has_key  ? add_view_record(record)
                               : add_keyless_record(record));
  end = record.offset.value() + 1;
  has_open_commit_ = !is_loading_;
  if (has_open_commit_ && open_bytes_ > keyless_commit_bytes_max) return commit();
  return is_loading_ && copy_->rows.staged_count() >= 4 * row_store::segment_rows_max ? publish({}) : result<void>();
}

result<void> copy_builder::reach(partition_id partition, offset position, offset stable_end) {
  const bool is_past_marker = position.value() > ends_.at(static_cast<std::size_t>(partition.value()));
  return !shape_.is_view() || is_past_marker || position >= stable_end ? commit() : result<void>();
}

result<void> copy_builder::finish_loading() {
  if (!bad_keys_.empty()) return std::unexpected(bad_keys_.begin()->second);
  if (unreadable_.size() > unreadable_keys_max) return fail(errc::invalid_record, unreadable_.begin()->second);
  is_loading_ = false;
  copy_->history.start_at(make_mark());
  return publish(make_mark());
}

commit_mark copy_builder::make_mark() const {
  return {sequence_, fmt::format("{}{}", shape_.epoch, fmt::join(ends_, "-"))};
}

result<void> copy_builder::commit() {
  if (!std::exchange(has_open_commit_, false)) return {};
  if (unreadable_.size() > unreadable_keys_max) return fail(errc::invalid_record, unreadable_.begin()->second);
  ++sequence_;
  commit_event event = make_commit_event(shape_, copy_->rows.list_staged(), make_mark());
  event.unreadable = std::exchange(newly_unreadable_, {});
  // In this order, a subscriber that has an event finds its rows.
  const auto published = publish(event.mark);
  copy_->history.add(std::move(event));
  return published;
}

result<void> copy_builder::publish(commit_mark mark) {
  // Subscribers get no removal for these rows, because the view still has them.
  for (; row_offsets_.size() > table_copy::recent_rows_max; row_offsets_.pop_front())
    copy_->rows.stage_removal(make_offset_key(row_offsets_.front()));
  open_bytes_ = 0;
  copy_->rows.note_other_bytes(places_.bucket_count() * sizeof(decltype(places_)::value_type));
  if (!is_loading_ && !unreadable_.empty() && !shared_unreadable_)
    shared_unreadable_ = std::make_shared<std::map<key_hash, std::string>>(unreadable_);
  mark.unreadable = shared_unreadable_;
  return copy_->rows.publish(std::move(mark));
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
  rows_->clear();
  if (record.value) {
    record_view plain = record;
    plain.headers = {};
    if (!has_plain_types_ || !rows_->append(partition_id(0), plain) || rows_->size() == 0) {
      if (auto done = rows_->append(partition_id(0), record); !done) return note_bad_record(key, record, done.error());
    }
  }
  return stage_decoded(key);
}

result<void> copy_builder::add_keyless_record(const record_view& record) {
  const auto header = records::find_view_header(record.headers);
  if (!header || !record.value) return {};
  // Such a view keeps its rows when its types become wider, so a load meets earlier headers too.
  if (*header != shape_.layout.view_header && !is_loading_)
    return fail(errc::invalid_record, "the view's rows have different columns");
  rows_->clear();
  MOLDAU_TRY(rows_->append(partition_id(0), record));
  row_offsets_.push_back(record.offset.value());
  open_bytes_ += record.value->size();
  return stage_decoded(make_offset_key(record.offset.value()));
}

result<void> copy_builder::stage_decoded(std::string_view key) {
  // A change event of a delete leaves no row either.
  if (rows_->size() == 0) {
    copy_->rows.stage_removal(key);
    return {};
  }
  encoded_.clear();
  views::encode_rows(rows_->buffers(), encoded_);
  const std::string_view cells = encoded_.row(0);
  return stage({key, shape_.is_view() ? find_alias(key, cells) : std::nullopt, cells});
}

result<void> copy_builder::stage(const stored_row& row) {
  if (const sql::column* const misfit = shape_.has_source_types ? find_misfit(shape_.columns, row.cells) : nullptr)
    return fail(errc::invalid_record, fmt::format("the column {} needs a wider type", sql::quote_name(misfit->name)));
  return copy_->rows.stage(row);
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
