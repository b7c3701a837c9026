#pragma once

#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "admin/mirror/group_settings.hpp"
#include "admin/mirror/missing_results.hpp"
#include "admin/mirror/records/copier.hpp"
#include "admin/mirror/service.hpp"

namespace moldau::mirror {

/// Copies the groups' offsets and the positions of Connect's sources, each after the records that it stands for.
class checkpoints {
 public:
  struct hooks {
    std::function<void(const std::string& subject, const result<void>& outcome)> set_problem;
    /// Writes the link and the progress to the state topic.
    std::function<rt::task<result<void>>()> report;
    /// Returns once the mirror has taken up the topics and partitions that the source has now.
    std::function<rt::task<result<void>>()> await_topics;
    note_sink note_once;
  };

  /// All references must outlive it.
  checkpoints(site& source, site& destination, const service_options& options, name_filter chosen_groups,
              state_log& log, copier& copies, link_record& link, hooks chosen)
      : source_(source),
        destination_(destination),
        options_(options),
        chosen_groups_(std::move(chosen_groups)),
        log_(log),
        copier_(copies),
        link_(link),
        hooks_(std::move(chosen)),
        group_settings_(source, destination, log, chosen_groups_, hooks_.note_once),
        missing_results_(source),
        completed_at_(source.world().now()) {}

  /// Errors: those of the groups that it couldn't copy, or that wait for a blocked partition.
  [[nodiscard]] rt::task<result<void>> make();
  /// For a single run: makes further checkpoints until the positions in open transactions are copied too.
  [[nodiscard]] rt::task<result<void>> await_open_positions();
  /// As the last checkpoint found them.
  [[nodiscard]] const blocked_partitions& blocked() const { return blocked_; }
  /// When the start offsets were last allowed to move.
  [[nodiscard]] rt::time_point completed_at() const { return completed_at_; }

 private:
  [[nodiscard]] std::optional<std::string> find_blocker(const partition_copy& copy) const;
  rt::task<result<blocked_partitions>> await_copies(std::vector<partition_ptr> copies,
                                                    const partition_outcomes<offset>* released = nullptr);
  rt::task<partition_outcomes<offset>> read_position_ends(std::vector<partition_ptr> copies);
  rt::task<result<blocked_partitions>> release_positions(std::vector<partition_ptr> copies,
                                                         const partition_outcomes<offset>& ends);
  rt::task<std::vector<partition_ptr>> find_incomplete(std::vector<partition_ptr> copies, transaction_list& unfinished);
  rt::task<void> hold_back_groups(group_snapshot& groups, const transaction_list& unfinished);
  rt::task<result<void>> report_passed_partitions(const group_snapshot& groups,
                                                  const std::vector<partition_ptr>& incomplete);
  rt::task<void> copy_group_settings(const group_snapshot& groups);

  site& source_;
  site& destination_;
  const service_options& options_;
  name_filter chosen_groups_;
  state_log& log_;
  copier& copier_;
  link_record& link_;
  hooks hooks_;
  group_settings_copier group_settings_;
  missing_results missing_results_;
  blocked_partitions blocked_;
  rt::time_point completed_at_;
  rt::time_point renewal_due_ = rt::time_point::min();
  std::optional<rt::time_point> group_settings_at_;
};

}  // namespace moldau::mirror
