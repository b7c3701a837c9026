#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "streams/operators/typed_rows.hpp"
#include "streams/runtime/task/task_node.hpp"
#include "streams/state/waiting_records.hpp"

namespace moldau::streams {

/// A step that depends on order, in a topology with watermarks: a user's processor, or `to_table`.
///
/// It has a time of its own. A timer in the stream's time fires at each multiple of its interval, after all earlier
/// records and before all others. So the calls don't depend on when the watermarks arrive.
class task::ordered_node final : public processor_node {
 public:
  using processor_node::processor_node;

  void start() override;
  void receive(const untyped_record& in) override;
  void forward(const untyped_record& out) override;
  void forward_to(std::size_t child, const untyped_record& out) override;
  [[nodiscard]] std::int64_t stream_time_ms() const override;
  std::shared_ptr<punctuation> schedule(std::chrono::milliseconds every, time_kind clock,
                                        std::function<void(std::int64_t now_ms)> what) override;

 private:
  /// For `node_order::waiting_store`.
  struct own_store {
    waiting_records& records;
    std::int64_t next_number;
    result_burst& burst;
    std::optional<std::int64_t>& hold;
    value_writer key_bytes;
    value_writer value_bytes;
    std::unique_ptr<any_value> key;
    std::unique_ptr<any_value> value;
  };

  void process_in_order(const untyped_record& in);
  /// For a processor with stores on one partition: reports a record that is older than an earlier one of its key.
  void check_order_of_key(std::int64_t time_ms);
  /// Returns false if the record has to be processed at once.
  [[nodiscard]] bool set_aside(const untyped_record& in);
  /// Returns false at a pause.
  bool release_due_records();
  void release_first_record();
  /// Moves the time towards `target_ms`, as far as the next timers. Returns whether it has fired any.
  bool advance_time(std::int64_t target_ms);
  void fire_timers();
  void note_next_timer();
  void note_forwarded(std::int64_t time_ms);

  struct key_time {
    std::size_t hash = 0;
    std::int64_t time_ms = -1;
  };

  /// The highest times of recent keys, by their hashes. Empty if they aren't checked.
  std::vector<key_time> key_times_;
  std::optional<own_store> waiting_;
  std::vector<std::shared_ptr<timer>> timers_;
  /// All timers up to here have fired. It is committed once the node has a timer.
  std::int64_t* time_ms_ = &uncommitted_time_ms_;
  std::int64_t uncommitted_time_ms_ = -1;
  std::int64_t highest_record_ms_ = -1;
  /// Of the record that the step has got last.
  std::int64_t record_ms_ = -1;
  std::int64_t firings_since_record_ = 0;
};

}  // namespace moldau::streams
