#pragma once

#include <deque>
#include <optional>

#include "sql/query/read_context.hpp"

namespace moldau::sql {

/// Reads the committed records of one range, in order. If retention overtakes it, it warns and reads on.
class partition_reader {
 public:
  partition_reader(read_context& context, offset_range range) : context_(context), unread_(std::move(range)) {}
  partition_reader(const partition_reader&) = delete;
  partition_reader& operator=(const partition_reader&) = delete;
  ~partition_reader() { return_consumer(); }

  /// Null at the end. The record is valid until the next call.
  [[nodiscard]] result<const record_view*> next();

 private:
  [[nodiscard]] result<void> fetch();
  [[nodiscard]] result<void> poll();
  [[nodiscard]] result<void> skip_deleted_records();
  void advance_to(offset position);
  void return_consumer();

  read_context& context_;
  offset_range unread_;
  std::optional<client::consumer> consumer_;
  std::deque<client::record_batch> batches_;
  /// In the first batch.
  std::size_t index_ = 0;
};

/// Calls `visit`, which returns `result<void>`, for each record of the range.
template <typename Visit>
[[nodiscard]] result<void> for_each_record(read_context& context, const offset_range& range, const Visit& visit) {
  partition_reader reader(context, range);
  while (true) {
    MOLDAU_TRY_ASSIGN(const record_view* const record, reader.next());
    if (record == nullptr) return {};
    MOLDAU_TRY(visit(*record));
  }
}

/// The offset at which the range's last `count` records begin. Markers, aborted records and compacted ones have
/// offsets too, so it reads backwards until it has counted enough.
[[nodiscard]] result<offset> find_tail(read_context& context, offset_range range, std::int64_t count);

}  // namespace moldau::sql
