#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "moldau/client/transaction.hpp"
#include "sql/views/durable/durable_view.hpp"
#include "sql/views/durable/local_store.hpp"
#include "sql/views/durable/status_writer.hpp"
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
  /// Saves the store if it has no uncommitted change.
  [[nodiscard]] result<void> finish();

  result<void> write(std::vector<result_change> changes) override;
  result<void> check_skipping(const bad_record& bad) const override;
  result<void> skip(const bad_record& bad) override;
  result<void> commit(const progress& reached) override;
  bool is_full() const override { return in_.store.needs_saving(); }
  result<void> observe(const progress& reached, std::uint64_t records_read) override;

 private:
  [[nodiscard]] result<void> begin_transaction();
  /// Always fails.
  [[nodiscard]] result<void> abort_after(const client::transaction_error& why);
  [[nodiscard]] result<void> send(const client::outgoing_record& record);
  [[nodiscard]] result<void> send_result(std::string_view key, std::optional<std::string_view> value,
                                         std::string_view types);
  [[nodiscard]] result<void> overwrite_aborted_results();
  /// Fails if the result's topic has lost rows, and corrects other producers' records. Call it between transactions.
  [[nodiscard]] result<void> check_results(const progress& reached);
  [[nodiscard]] result<void> overwrite_foreign_results(const sql::offset_range& range, const progress& reached);
  /// Adds the fields that the loop doesn't keep up.
  void complete_progress(progress& reached) const;
  [[nodiscard]] result<void> erase_other_generations();
  [[nodiscard]] result<void> send_definition(bool is_loaded);
  [[nodiscard]] result<void> publish_held_rows();
  [[nodiscard]] result<void> commit_transaction(progress reached);
  [[nodiscard]] result<void> erase_rows(std::string from, const std::string& to);
  [[nodiscard]] result<void> erase_held_rows();
  /// Retention would remove the rows that haven't changed for long.
  [[nodiscard]] result<void> check_result_policy();
  [[nodiscard]] std::string describe_state() const;
  void report_if_due();

  parts in_;
  std::string header_;
  std::string state_topic_;
  topic_id state_topic_id_;
  progress committed_;
  /// The result's rows until the view is loaded.
  prefixed_state held_;
  /// For a view on other views: each key's last change since the commit. Earlier ones would show consumers a result
  /// for half of an input's commit.
  std::map<std::string, std::optional<std::string>> unsent_;
  std::optional<client::transaction> transaction_;
  /// The changelog's offset after the last commit of this process.
  std::optional<offset> position_;
  /// As in `progress`. The end includes the open transaction's records and marker.
  offset result_end_;
  offset result_checked_;
  offset foreign_end_;
  /// The result's end at the last check. It counts as checked one check later, because a late marker can hide a record.
  offset seen_end_;
  bool has_sent_results_ = false;
  /// For the view's readers, while its topic has a record that it can't correct.
  std::string problem_;
  std::string repair_note_;
  view_report report_;
  std::vector<std::string> input_views_;
  /// Set while one of them, or a view that they read, isn't up to date.
  std::string stale_note_;
  bool is_behind_ = false;
  std::int64_t next_input_check_ms_ = 0;
  std::int64_t next_report_ms_ = 0;
  std::int64_t next_check_ms_ = 0;
  std::int64_t next_save_ms_ = 0;
  std::int64_t next_warning_ms_ = 0;
};

}  // namespace moldau::views
