#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "sql/serve/copy/commit_history.hpp"

namespace moldau::serve {

/// One subscriber's stream of server-sent events: a snapshot, and then each later commit. It does no I/O.
class subscription {
 public:
  /// `keys` has the parts of each wanted key, or its leading ones, and is empty for all rows. `last_id` is that of the
  /// last event which the subscriber has, or empty.
  subscription(std::vector<std::vector<std::string>> keys, std::string last_id)
      : keys_(std::move(keys)), last_id_(std::move(last_id)) {}

  /// The stream's next bytes, which are empty if the subscriber has everything. `current` may be another copy than
  /// before. Errors: `offset_out_of_range` if the subscriber is too slow; `invalid_request` if a key doesn't fit;
  /// `invalid_record` if a wanted row can't be read.
  [[nodiscard]] result<shared_bytes> next(const std::shared_ptr<const table_copy>& current);

  /// Whether the last bytes have ended in the middle of an event.
  [[nodiscard]] bool is_within_event() const { return snapshot_.has_value(); }
  /// Whether the subscriber has seen a later commit than the copy has, as from another server. It gets nothing yet.
  [[nodiscard]] bool is_ahead() const { return !copy_; }
  /// Gives a subscriber that is ahead a snapshot after all.
  void restart() { last_id_.clear(); }
  /// The commit that the subscriber has reached, even if that changed none of its keys.
  [[nodiscard]] const std::string& last_id() const { return last_id_; }

 private:
  [[nodiscard]] result<shared_bytes> attach(const std::shared_ptr<const table_copy>& current);
  [[nodiscard]] result<shared_bytes> begin_snapshot();
  void order_rows();
  [[nodiscard]] shared_bytes continue_snapshot(std::string text);
  [[nodiscard]] shared_bytes select_changes(const commit_event& from) const;

  const std::vector<std::vector<std::string>> keys_;
  std::string last_id_;
  std::shared_ptr<const table_copy> copy_;
  key_selection wanted_;
  std::uint64_t sequence_ = 0;
  std::optional<row_snapshot> snapshot_;
  /// For a view without a key: the snapshot's unsent rows, the oldest last.
  std::vector<stored_row> ordered_rows_;
  bool has_sent_row_ = false;
};

}  // namespace moldau::serve
