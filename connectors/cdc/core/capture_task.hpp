#pragma once

#include "cdc/core/change_reader.hpp"
#include "cdc/core/incremental_snapshot.hpp"

namespace moldau::connectors::cdc {

/// The part of a source task that all databases share: the order of snapshot and stream, retries, heartbeats, and
/// storing the position while nothing is sent.
class capture_task : public connect::source_task {
 public:
  /// Each change is sent once. A snapshot that is interrupted starts over, as with Debezium.
  [[nodiscard]] static bool supports_exactly_once(const settings& /*with*/) { return true; }
  [[nodiscard]] static bool defines_transactions(const settings& /*with*/) { return true; }

  result<std::vector<record>> poll() override;
  result<void> commit() override;
  void stop() override { reader_.reset(); }

 protected:
  [[nodiscard]] bool has_stored_offset() const { return !stored_offset_.is_null(); }
  using reader_pointer = std::unique_ptr<change_reader>;

  /// Call it from `start`. `connector` is the name in `source`.
  [[nodiscard]] result<void> prepare(capture_options options, const config_definition& declared,
                                     connect::source_context& context, std::string_view connector,
                                     schema source_schema);
  [[nodiscard]] capture_setup setup() const {
    return {options_, *context_, source_schema_, &topics_, note_.get(), &exclusions_};
  }
  [[nodiscard]] record_writer& writer() { return writer_.value(); }

  /// `offset` is null, or where the log is read from after the snapshot. With `is_passive` no log will be read, and
  /// nothing may be created on the server.
  /// Errors: `position_lost` if the server no longer has the log from `offset` on.
  [[nodiscard]] virtual result<reader_pointer> open_snapshot(const value& offset, bool is_passive) = 0;
  [[nodiscard]] virtual result<reader_pointer> open_stream(const value& offset) = 0;
  /// The columns of all tables, from a connection of its own.
  [[nodiscard]] virtual result<std::vector<listed_column>> list_columns() = 0;

 private:
  [[nodiscard]] result<void> advance();
  [[nodiscard]] result<void> open_reader();
  [[nodiscard]] result<void> check_exclusions();
  void add_progress();
  void report_whole_records();
  void run_heartbeat_action();
  [[nodiscard]] std::unexpected<error> classify(const error& why);

  capture_options options_;
  connect::source_context* context_ = nullptr;
  schema source_schema_;
  mutable name_collisions topics_;
  mutable exclusion_check exclusions_;
  std::unique_ptr<task_note> note_;
  std::optional<record_writer> writer_;
  std::optional<incremental_snapshot> incremental_;
  reader_pointer reader_;
  bool is_streaming_ = false;
  /// The offset at the start, or the newest that the worker has stored.
  value stored_offset_;
  /// An error that waits until the records before it have been returned.
  std::optional<error> pending_error_;
  /// The stream has found out that it can't continue, so the next reader is a snapshot.
  std::optional<error> lost_position_;
  std::int64_t failures_ = 0;
  bool has_waited_ = false;
  /// The time of the start, while the task may be repeating changes. Otherwise 0.
  std::int64_t restarted_ms_ = 0;
  steady_time last_record_at_ = steady_now();
  steady_time checkpoint_at_;
  steady_time heartbeat_at_;
  std::uint64_t heartbeat_failures_ = 0;
};

/// The server has discarded a part of its log that wasn't read yet.
inline constexpr errc position_lost = errc::offset_out_of_range;

/// Adds to `mistakes` the refused settings, and the error of reading the others, whose message begins with its key.
void add_setting_mistakes(std::vector<connect::config_mistake>& mistakes, const settings& with,
                          const config_definition& declared, const error* unreadable);

}  // namespace moldau::connectors::cdc
