#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "connect/tasks/chain.hpp"
#include "connect/tasks/pending.hpp"
#include "connect/tasks/sink_rows.hpp"
#include "core/values/placeholder.hpp"

namespace moldau::connect {

/// Takes a sink's records through `sink_rows` and the transforms, and handles the bad ones. A task and its preview use
/// the same pipeline. Belongs to the task's thread.
class sink_pipeline {
 public:
  /// It keeps its address as long as the pipeline lives.
  struct topic_state {
    std::string_view name;
    topic_history history = {};
    bool has_several_partitions = false;
    bool has_warned_of_order = false;
    bool has_warned_of_resent_rows = false;
    bool has_warned_of_envelopes = false;

    bool has_warned_of_filter = false;
  };

  sink_pipeline(const environment& env, error_handler& errors) : env_(env), errors_(errors) {}

  using partition_counter = std::function<result<std::size_t>(const std::string& topic)>;

  /// Makes the converters and transforms.
  [[nodiscard]] result<void> start(partition_counter count_partitions);

  /// Returns the state of the partition's topic.
  topic_state& register_partition(std::string_view topic, std::int32_t partition);
  /// Adds the record to `to`, unless it is skipped. Some records wait for `flush`, and `raw` must live until then.
  /// `decoded` is the record's value, if that is decoded already, and is consumed.
  [[nodiscard]] result<void> add(topic_state& topic, std::int32_t partition, const record_view& raw,
                                 std::optional<typed_value>& decoded, pending_records& to);
  [[nodiscard]] result<void> flush(pending_records& to);

  [[nodiscard]] transform_chain& transforms() { return *chain_; }
  [[nodiscard]] converter& keys() const { return *key_.by; }
  [[nodiscard]] converter& values() const { return *value_.by; }
  /// Only the built-in JSON converters are both costly and known to have no side effects.
  [[nodiscard]] bool may_decode_ahead() const;

 private:
  /// The parts of a row that are needed again after its transforms.
  struct row_origin {
    typed_value key;
    value event;
    bool is_update = false;
  };

  [[nodiscard]] std::optional<bool> wants_rows() const;
  [[nodiscard]] result<void> add_row(topic_state& topic, const handled_record& which, sink_row& row,
                                     pending_records& to);
  [[nodiscard]] result<void> add_truncation(topic_state& topic, const handled_record& which, sink_row& row,
                                            pending_records& to);
  /// The reason why the sink's target can't follow a TRUNCATE; empty if it can.
  [[nodiscard]] result<std::string_view> check_truncation(const topic_state& topic, const value& event) const;
  void report_resent_row(topic_state& topic);
  void report_cut_times();
  void check_order(topic_state& topic);
  void check_envelopes(topic_state& topic, const sink_row& row);
  /// Looks for the placeholder of an unchanged large value. Returns false for a record that is skipped.
  [[nodiscard]] result<bool> check_placeholder(const handled_record& which, const value& row);
  [[nodiscard]] result<void> add_transformed(topic_state& topic, const handled_record& which, record one,
                                             const row_origin& origin, pending_records& to);
  /// Deletes the key of an updated row that no longer meets a query's condition, or warns that the target keeps it.
  [[nodiscard]] result<void> add_filtered_update(topic_state& topic, const handled_record& which, row_origin origin,
                                                 pending_records& to);
  /// Nothing if a transform drops the row.
  [[nodiscard]] result<std::optional<record>> transform_row(const handled_record& which, sink_row row);
  /// Puts a transformed row back into its change event.
  [[nodiscard]] result<void> restore_event(topic_state& topic, const handled_record& which, const row_origin& origin,
                                           record& one);

  const environment& env_;
  error_handler& errors_;

  partition_counter count_partitions_;
  sink_declaration sink_;
  /// Matches nothing if the sink handles the placeholder itself.
  values::value_placeholder placeholder_;

  bool has_warned_of_cut_times_ = false;
  bool deletes_filtered_rows_ = false;
  bool upserts_keyless_rows_ = false;
  named_converter key_;
  named_converter value_;
  named_converter header_;
  std::optional<transform_chain> chain_;
  std::optional<sink_rows> rows_;
  std::map<std::string, topic_state, std::less<>> topics_;
  /// The records since the last `flush`, if the chain wants batches.
  std::vector<chained_record> untransformed_;
  /// One for each of `untransformed_`.
  std::vector<row_origin> origins_;
};

}  // namespace moldau::connect
