#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "moldau/client/transaction.hpp"
#include "sql/views/durable/durable_view.hpp"
#include "sql/views/durable/local_store.hpp"
#include "sql/views/durable/status_writer.hpp"
#include "sql/views/durable/view_topics.hpp"
#include "sql/views/runner/stored_view.hpp"

namespace moldau::views {

/// The committer stops the loop with this code at a value that doesn't fit its column. The message has no remedy for a
/// valid record yet.
inline constexpr errc misfit_code = errc::unsupported_for_message_format;

/// The prefix of the operators' keys in the changelog.
[[nodiscard]] std::string operator_prefix(std::uint32_t generation);
[[nodiscard]] error taken_over_error();
/// Makes the error of a transactional call retriable unless a new start would meet it again.
[[nodiscard]] error classify_transaction_error(const client::transaction_error& why);

/// Writes a view's results, dead letters, state and progress in one transaction. docs/internals/views-runner.md has the
/// rules.
class committer final : public destination {
 public:
  /// All must outlive the committer.
  struct parts {
    const durable_options& options;
    const definition& view;
    /// As `stored_view::previous`; it may be null.
    const stored_view* previous;
    client::admin& admin;
    client::producer& producer;
    sql::read_context& reads;
    local_store& store;
    status_writer& status;
  };

  /// `header` is the text of the view's header. `start` is the last commit, or the first progress of a new definition.
  committer(parts with, std::string header, topic_id state_topic, const progress& start);

  /// Commits a new or amended definition, and cleans up after other definitions, loads and aborted commits.
  [[nodiscard]] result<void> begin(bool has_new_definition);
  /// Fails if one of the view's two topics has been deleted.
  [[nodiscard]] result<void> check_own_topics();
  /// The changelog's offset after the last commit of this process; nothing before the first.
  [[nodiscard]] std::optional<offset> position() const { return position_; }
  /// Saves the store if it has no uncommitted change.
  [[nodiscard]] result<void> finish();

  result<void> write(std::vector<result_change> changes) override;
  result<void> hold(std::vector<result_change> changes) override;
  result<void> check_skipping(const bad_record& bad) const override;
  result<void> skip(const bad_record& bad) override;
  result<void> commit(const progress& reached) override;
  void announce(const cut& reached) override;
  void note_wait(const std::string& cause) override { wait_note_ = cause; }
  bool is_full() const override { return in_.store.needs_saving(); }
  result<void> observe(const progress& reached, std::uint64_t records_read) override;

 private:
  enum class phase : std::uint8_t {
    /// Until `begin` has cleaned up.
    starting,
    /// The result's rows stay in the state until there is a first result. A view without a key sends them.
    loading,
    /// Each commit has the result's changes.
    following,
    /// The view is between two cuts, and the result's changes stay in the state.
    holding,
    finished,
  };

  /// A commit becomes visible in each partition separately, so the result has only one.
  static constexpr partition_id result_partition{0};
  static constexpr std::int64_t report_interval_ms = 1000;

  /// Asserts the order of the phases.
  void enter(phase next);
  [[nodiscard]] bool has_key() const { return in_.view.plan.key != key_kind::none; }
  [[nodiscard]] result<void> begin_transaction();
  /// Always fails.
  [[nodiscard]] result<void> abort_after(const client::transaction_error& why);
  [[nodiscard]] result<void> send(const client::outgoing_record& record);
  [[nodiscard]] result<void> send_result(std::string_view key, std::optional<std::string_view> value,
                                         std::string_view types);
  [[nodiscard]] client::outgoing_record last_result(const header_view& types) const;
  /// Adds the fields that the loop doesn't keep up.
  void complete_progress(progress& reached) const;
  [[nodiscard]] result<void> erase_other_generations();
  [[nodiscard]] result<void> send_definition(bool is_loaded);
  [[nodiscard]] result<void> publish_held_rows();
  [[nodiscard]] result<void> publish_held_changes();
  [[nodiscard]] result<void> commit_transaction(progress reached);
  [[nodiscard]] result<void> erase_rows(std::string from, const std::string& to);
  [[nodiscard]] result<void> erase_held_rows();

  // committer_upkeep.cpp: the work between two transactions.
  [[nodiscard]] result<void> overwrite_aborted_results();
  /// Fails if the result's topic has lost rows, and corrects other producers' records.
  [[nodiscard]] result<void> check_results(const progress& reached);
  [[nodiscard]] result<void> overwrite_foreign_results(const sql::offset_range& range, const progress& reached);
  /// Brokers compact no segment until a later record closes it, and RocksDB no file until later ones come.
  [[nodiscard]] result<void> erase_deleted_rows(const progress& reached);
  [[nodiscard]] result<void> repeat_last_deletion();
  [[nodiscard]] result<void> delete_earlier_rows();
  [[nodiscard]] result<void> update_settings();
  /// Retention would remove the rows that haven't changed for long.
  [[nodiscard]] result<void> check_result_policy();
  [[nodiscard]] result<void> check_and_repair(const progress& reached);
  void find_stopped_input();
  [[nodiscard]] std::string describe_state() const;
  void report_if_due();

  parts in_;
  std::string header_;
  std::string state_topic_;
  topic_id state_topic_id_;
  progress committed_;
  phase phase_ = phase::starting;
  /// The result's rows while loading, and its changes while holding.
  prefixed_state held_;
  /// The open transaction's last result. It is sent with the commit, so that its offset is known.
  std::string last_key_;
  std::string last_value_;
  std::string last_types_;
  bool is_last_tombstone_ = false;
  /// The end of the last commit's marker in the result's topic. Other producers' records don't make it wrong.
  offset published_end_{0};
  std::optional<client::transaction> transaction_;
  std::optional<offset> position_;
  /// As in `progress`. The end includes the open transaction's records and marker.
  offset result_end_;
  offset result_checked_;
  offset foreign_end_;
  /// The result's end at the last check. It counts as checked one check later, because a late marker can hide a record.
  offset seen_end_;
  topic_settings settings_;
  /// As in `progress`.
  std::int64_t retention_ms_;
  std::int64_t compacted_ms_;
  std::int64_t deleted_ms_;
  bool has_sent_results_ = false;
  bool has_sent_deletion_ = false;
  /// For the view's readers, while its topic has a record that it can't correct.
  std::string problem_;
  std::string repair_note_;
  view_report report_;
  std::vector<std::string> input_views_;
  /// Set while one of them, or a view that they read, isn't up to date.
  std::string stale_note_;
  std::string wait_note_;
  bool is_behind_ = false;
  /// The number of commits at the last `check_and_repair`.
  std::optional<std::uint64_t> checked_commits_;
  std::int64_t next_quiet_check_ms_ = 0;
  std::int64_t next_policy_check_ms_ = 0;
  std::int64_t next_input_check_ms_ = 0;
  std::int64_t next_report_ms_ = 0;
  std::int64_t next_check_ms_ = 0;
  std::int64_t next_settings_check_ms_ = 0;
  std::int64_t next_save_ms_ = 0;
  std::int64_t next_warning_ms_ = 0;
};

}  // namespace moldau::views
