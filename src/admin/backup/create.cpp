// A backup runs in rounds. Each reads the cluster's state, and extends every partition's copy to the end in that state.
// If the cluster has changed so that the state can no longer be copied, another round follows, with little to do.
#include "admin/backup/create.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <mutex>
#include <utility>

#include "admin/backup/checkpoint.hpp"
#include "admin/backup/cluster_settings.hpp"
#include "admin/backup/cluster_state.hpp"
#include "admin/backup/earlier_copies.hpp"
#include "admin/backup/forgotten_records.hpp"
#include "admin/copy/description.hpp"
#include "admin/copy/survey/hidden_topics.hpp"
#include "core/base/assert.hpp"

namespace moldau::backup {
namespace {

/// A busy cluster always has a partition that changes. From this round on, such a one is saved in a later state of its
/// own, and a deleted topic is left out.
constexpr int first_lenient_round = 3;
constexpr int rounds_max = 10;
/// For all brokers to learn of a deleted topic. All rounds together outlast a broker's session.
constexpr std::int64_t metadata_delay_ms = 1500;

class backup_run {
 public:
  backup_run(const surroundings& with, const create_options& options, copy::name_filter chosen)
      : with_(with), options_(options), chosen_(std::move(chosen)) {}

  result<catalog> run() {
    MOLDAU_TRY(begin());
    MOLDAU_TRY(describe_acls());
    MOLDAU_TRY(save_settings(with_, out_));
    if (options_.topics.empty()) MOLDAU_TRY(note_hidden_topics());
    if (auto done = copy_and_commit(); !done) {
      checkpoint_.flush(with_.store);
      return std::unexpected(std::move(done).error());
    }
    print_notes();
    earlier_.checkpoints.push_back(out_.id);
    // One that stays is ignored, because it is older than this backup. `prune` deletes it.
    for (const std::string& id : earlier_.checkpoints) static_cast<void>(with_.store.remove_checkpoint(id));
    return std::move(out_);
  }

 private:
  result<void> begin() {
    MOLDAU_TRY_ASSIGN(const auto cluster, with_.time.wait(with_.admin.describe_cluster()));
    out_.began_ms = with_.time.wall_ms();
    out_.id = backup_id_at(out_.began_ms);
    out_.cluster_id = cluster.id;
    out_.selection = {options_.topics.begin(), options_.topics.end()};
    out_.excluded = {options_.excluded.begin(), options_.excluded.end()};
    MOLDAU_TRY_ASSIGN(earlier_, find_earlier_copies(with_, out_, options_.is_full));
    copies_ = std::move(earlier_.partitions);
    return {};
  }

  result<void> describe_acls() {
    if (!options_.has_acls) {
      out_.left_out.emplace_back(acls_left_out);
      return {};
    }
    const auto acls = with_.time.wait(with_.admin.describe_acls());
    if (!acls && acls.error().code == errc::security_disabled) return {};
    if (!acls) return fail(acls.error().code, acls.error().message + "; --no-acls leaves the ACLs out");
    // That broker may be cut off from its cluster.
    return with_.run_each(1, [&](worker& by, std::size_t) -> result<void> {
      MOLDAU_TRY_ASSIGN(out_.acls, by.cluster.describe_acls());
      return {};
    });
  }

  result<void> note_hidden_topics() {
    MOLDAU_TRY_ASSIGN(const auto hidden, copy::run_inline(copy::find_hidden_topics(with_.session(), chosen_)));
    if (!hidden.gap.empty()) out_.left_out.push_back("any topics that its user may not describe, " + hidden.gap);
    if (!hidden.names.empty()) {
      out_.left_out.push_back("the records of topics that its user may not describe: " + join_some(hidden.names));
    }
    return {};
  }

  result<void> copy_and_commit() {
    for (int round = 1;; ++round) {
      const auto done = run_round(round >= first_lenient_round);
      if (done && changes_.empty()) break;
      if (!done && (done.error().code != errc::unknown_topic_or_partition || round == rounds_max)) return done;
      if (round == rounds_max) {
        return fail(errc::invalid_update_version,
                    fmt::format("{} changed during each of {} attempts", join_some(changes_), rounds_max));
      }
      if (!done) with_.time.sleep_ms(metadata_delay_ms);
    }
    MOLDAU_TRY(check_topics());
    out_.left_out.insert(out_.left_out.end(), state_.left_out.begin(), state_.left_out.end());
    out_.topics = copied_topics();
    out_.groups = std::move(state_.groups);
    out_.topic_defaults = std::move(state_.topic_defaults);
    for (const auto& [name, group] : out_.groups) {
      for (const auto& [at, position] : group.offsets)
        MOLDAU_ASSERT(position.offset <= out_.partition(at).end || position.metadata.starts_with(copy::resume_format));
    }
    MOLDAU_TRY_ASSIGN(const auto stored, with_.store.list_pieces());
    for (const piece& one : out_.pieces()) {
      if (!stored.contains(one.key))
        return fail(errc::not_found, fmt::format("{} was deleted during the backup", one.key));
    }
    return with_.store.write_catalog(out_);
  }

  /// Leaves in `changes_` the reasons for another round.
  result<void> run_round(bool is_lenient) {
    changes_.clear();
    MOLDAU_TRY_ASSIGN(state_, read_cluster_state(with_, chosen_, options_.transaction_wait_ms));
    MOLDAU_TRY(check_topics());
    MOLDAU_TRY(find_complete_starts(with_, state_.topics));
    const std::vector<topic_partition> partitions = partitions_of(state_.topics);
    prepare_copies(partitions);
    std::vector<copy_outcome> outcomes(partitions.size());
    MOLDAU_TRY(with_.run_each(partitions.size(), [&](worker& by, std::size_t i) -> result<void> {
      MOLDAU_TRY_ASSIGN(outcomes[i], copy(by, partitions[i], is_lenient));
      return {};
    }));
    MOLDAU_TRY(find_deleted_topics());
    for (const std::string& name : std::exchange(deleted_, {})) leave_out(name, is_lenient);
    std::vector<std::string> later;
    for (std::size_t i = 0; i < partitions.size(); ++i) {
      if (outcomes[i] == copy_outcome::exact || !state_.topics.contains(partitions[i].topic)) continue;
      const bool is_allowed = may_be_later(partitions[i], is_lenient) && outcomes[i] == copy_outcome::later_state;
      (is_allowed ? later : changes_).push_back(name_of(partitions[i]));
    }
    if (!later.empty()) {
      state_.notes.push_back(
          fmt::format("records of {} were deleted or compacted during the backup, so it has a later state of them",
                      join_some(later)));
    }
    MOLDAU_TRY(find_relisted_records());
    return find_truncations();
  }

  /// A later state of positions would be ahead of the other partitions' records.
  [[nodiscard]] bool may_be_later(const topic_partition& of, bool is_lenient) const {
    return is_lenient && !state_.position_topics.contains(of.topic);
  }

  /// The metadata may have been rolled back, or repaired, since the starts were read.
  result<void> find_relisted_records() {
    MOLDAU_TRY_ASSIGN(const auto starts, find_complete_starts(with_, copied_topics()));
    for (const auto& [at, start] : starts) {
      if (start < copies_.at(at).saved.start) changes_.push_back(name_of(at));
    }
    return {};
  }

  result<void> check_topics() const {
    for (const std::string& name : options_.topics) {
      if (state_.topics.contains(name)) continue;
      return fail(errc::not_found, fmt::format("there is no topic '{}', or it is internal", name));
    }
    if (!state_.topics.empty() || earlier_.topics.empty()) return {};
    return fail(errc::invalid_argument,
                "the cluster shows no topics, and an empty backup would become the newest. Add --full to write it");
  }

  void prepare_copies(const std::vector<topic_partition>& partitions) {
    for (const topic_partition& at : partitions) {
      const saved_topic& topic = state_.topics.at(at.topic);
      partition_copy& one = copies_[at];
      if (std::exchange(one.topic, topic.id) != topic.id) one.restart_at(offset(0));
      one.tombstone_retention_ms = shortest_tombstone_retention(topic, one.tombstone_retention_ms);
    }
    checkpoint_.reset({.id = out_.id,
                       .began_ms = out_.began_ms,
                       .cluster_id = out_.cluster_id,
                       .selection = out_.selection,
                       .excluded = out_.excluded,
                       .topics = copied_topics()});
  }

  [[nodiscard]] std::map<std::string, saved_topic> copied_topics() const {
    std::map<std::string, saved_topic> out = state_.topics;
    for (const topic_partition& at : partitions_of(out))
      out.at(at.topic).partitions.at(static_cast<std::size_t>(at.partition.value())) = copies_.at(at).saved;
    return out;
  }

  [[nodiscard]] const saved_partition& range_of(const topic_partition& of) const {
    return state_.topics.at(of.topic).partitions.at(static_cast<std::size_t>(of.partition.value()));
  }

  result<copy_outcome> copy(worker& by, const topic_partition& of, bool is_lenient) {
    if (is_deleted(of.topic)) return copy_outcome::other_history;
    partition_copy& into = copies_.at(of);
    const auto on_piece = [&](std::size_t bytes) {
      with_.count_copied(bytes);
      checkpoint_.add_piece(by.store, of, into.saved, bytes);
    };
    auto done = copy_partition(with_, by,
                               {.backup_id = out_.id,
                                .of = of,
                                .start = range_of(of).start,
                                .end = range_of(of).end,
                                .follows_compaction = may_be_later(of, is_lenient),
                                .verifies = options_.verifies,
                                .is_tiered = state_.topics.at(of.topic).is_tiered(),
                                .piece_bytes = options_.piece_bytes,
                                .fetch_bytes = options_.fetch_bytes,
                                .on_piece = on_piece},
                               into);
    if (done) {
      // Later tombstones were beyond the last stable offset then, where nothing is compacted.
      into.since_ms = state_.read_ms;
      return done;
    }
    // A later round must not build on records whose checks were cut short.
    into.restart_at(offset(0));
    if (find_deleted_topics() && is_deleted(of.topic)) return copy_outcome::other_history;
    return done;
  }

  bool is_deleted(const std::string& topic) {
    const std::lock_guard held(mutex_);
    return deleted_.contains(topic);
  }

  /// A topic that was created again under the same name counts too.
  result<void> find_deleted_topics() {
    MOLDAU_TRY_ASSIGN(const auto listed, with_.time.wait(with_.admin.list_topics()));
    const std::lock_guard held(mutex_);
    for (const auto& [name, topic] : state_.topics) {
      const auto found = std::ranges::lower_bound(listed, name, {}, &client::listed_topic::name);
      if (found == listed.end() || found->name != name || found->id != topic.id) deleted_.insert(name);
    }
    return {};
  }

  void leave_out(const std::string& topic, bool is_lenient) {
    state_.topics.erase(topic);
    for (auto& [name, group] : state_.groups) group.remove_topic(topic);
    std::erase_if(state_.groups, [](const auto& one) { return one.second.topics.empty(); });
    // The copies may have records of the topic's successor.
    for (auto at = copies_.lower_bound({topic, partition_id(0)}); at != copies_.end() && at->first.topic == topic; ++at)
      at->second.restart_at(offset(0));
    left_topics_.insert(topic);
    if (!is_lenient || out_.selection.contains(topic)) changes_.push_back(fmt::format("'{}'", topic));
  }

  /// A log that was truncated before its first fetch gives a whole copy, but the groups' offsets don't fit it.
  result<void> find_truncations() {
    std::map<topic_partition, leader_epoch> epochs;
    for (const auto& [at, epoch] : state_.epochs) {
      if (!state_.topics.contains(at.topic)) continue;
      if (copies_.at(at).saved.end < range_of(at).end) changes_.push_back(name_of(at));
      if (epoch != no_leader_epoch && range_of(at).end > range_of(at).start) epochs[at] = epoch;
    }
    MOLDAU_TRY_ASSIGN(const auto ends, with_.wait_for_all(with_.admin.epoch_ends(std::move(epochs))));
    for (const auto& [at, end] : ends) {
      if (end->end_offset >= offset(0) && end->end_offset < range_of(at).end) changes_.push_back(name_of(at));
    }
    return {};
  }

  void print_notes() {
    for (const std::string& line : state_.notes) with_.note(line);
    if (earlier_.has_same_choice) left_topics_.insert(earlier_.topics.begin(), earlier_.topics.end());
    std::vector<std::string> gone;
    for (const std::string& name : left_topics_) {
      if (!out_.topics.contains(name)) gone.push_back(fmt::format("'{}'", name));
    }
    if (!gone.empty()) {
      with_.note(fmt::format("not in this backup, because they were deleted or this user may no longer see them: {}",
                             join_some(gone)));
    }
    for (const std::string& part : out_.left_out) with_.note("not in this backup: " + part);
  }

  const surroundings& with_;
  const create_options& options_;
  const copy::name_filter chosen_;
  earlier_copies earlier_;
  catalog out_;
  cluster_state state_;
  /// During a round, each belongs to the thread that copies its partition.
  std::map<topic_partition, partition_copy> copies_;
  checkpoint_writer checkpoint_;
  std::vector<std::string> changes_;
  /// The topics that were deleted in any round.
  std::set<std::string> left_topics_;
  /// Guards `deleted_`, which has those of this round.
  std::mutex mutex_;
  std::set<std::string> deleted_;
};

}  // namespace

result<catalog> create_backup(const surroundings& with, const create_options& options) {
  MOLDAU_TRY_ASSIGN(copy::name_filter chosen,
                    copy::name_filter::make({.topics = options.topics, .excluded = options.excluded}));
  return backup_run(with, options, std::move(chosen)).run();
}

}  // namespace moldau::backup
