#include "admin/backup/restore.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <optional>
#include <set>
#include <utility>

#include "admin/backup/cluster_settings.hpp"
#include "admin/backup/restore_acls.hpp"
#include "admin/backup/restore_check.hpp"
#include "admin/backup/restore_groups.hpp"
#include "admin/backup/restore_rights.hpp"
#include "admin/backup/restore_schemas.hpp"
#include "admin/backup/restore_settings.hpp"
#include "admin/backup/restore_trimming.hpp"
#include "admin/copy/acl_matching.hpp"
#include "admin/copy/applier.hpp"
#include "admin/copy/replicas.hpp"
#include "admin/copy/scope.hpp"
#include "core/config/definition.hpp"
#include "core/config/mirror_marker.hpp"
#include "core/wire/record_batch.hpp"

namespace moldau::backup {
namespace {

constexpr std::size_t restore_request_bytes = 2U << 20U;
/// Long enough for the brokers to upload a segment and to delete its files.
constexpr std::int64_t full_disk_timeout_ms = 30 * 60'000;
constexpr std::int64_t full_disk_retry_ms = 1000;

std::unexpected<error> refuse_user(std::string_view reason, const std::vector<std::string>& missing_rights) {
  return fail(errc::cluster_authorization_failed,
              fmt::format("{} {}. Run the restore as a super user", reason, join_some(missing_rights)));
}

class restore_run {
 public:
  restore_run(const surroundings& with, const restore_options& options) : with_(with), options_(options) {}

  result<catalog> run() {
    MOLDAU_TRY(choose());
    MOLDAU_TRY(rename_topic());
    MOLDAU_TRY(choose_settings());
    MOLDAU_TRY(describe_source());
    MOLDAU_TRY(check_brokers_take_restores(with_));
    MOLDAU_TRY(check_rights());
    MOLDAU_TRY(check_existing_topics());
    MOLDAU_TRY(find_pending_offsets());
    MOLDAU_TRY(check_group_members(with_, planner_, backup_, older_, pending_));
    MOLDAU_TRY(create_topics(with_, planner_, existing_, true));
    note_other_schemas(with_, backup_, left_out_schemas_, had_schemas_);
    plan_older_records();
    // The ACLs come first, so that no record is ever open to more clients than it was.
    MOLDAU_TRY(restore_access());
    MOLDAU_TRY(check_rights_under_new_acls());
    MOLDAU_TRY(create_topics(with_, planner_, existing_, false));
    MOLDAU_TRY(restore_topic_settings(with_, planner_, backup_, existing_, older_));
    for (const auto& [name, topic] : backup_.topics) {
      older_.history_of(name).backups.insert(backup_.id);
      MOLDAU_TRY(record_origin(name));
    }
    // Tiered topics may fill the disks for a while, so the others come first.
    std::ranges::sort(partitions_, {},
                      [&](const topic_partition& one) { return std::pair(is_tiered(one.topic), one); });
    MOLDAU_TRY(with_.run_each(partitions_.size(), [&](worker& by, std::size_t i) { return copy(by, partitions_[i]); }));
    // A failure of one doesn't keep the others from being restored. Quotas are last, because they slow the restore.
    const std::array steps{trim_compacted_topics(), restore_settings(with_, planner_, copy::part::group_settings),
                           finish_groups(),         restore_settings(with_, planner_, copy::part::rules),
                           note_differences(),      restore_settings(with_, planner_, copy::part::quotas)};
    for (const std::string& part : planner_.source.unread) with_.note("not in this backup: " + part);
    std::optional<error> failure;
    for (const result<void>& step : steps) {
      if (step) continue;
      failure = {step.error().code, (failure ? failure->message + "; " : "") + step.error().message};
    }
    if (failure) return fail(failure->code, "the records are restored, but " + failure->message);
    return std::move(backup_);
  }

 private:
  result<void> choose() {
    MOLDAU_TRY_ASSIGN(const copy::name_filter chosen,
                      copy::name_filter::make({.topics = options_.topics, .excluded = options_.excluded}));
    MOLDAU_TRY_ASSIGN(backup_, with_.store.read_catalog(options_.id));
    for (const auto& [name, topic] : backup_.topics)
      source_brokers_ = std::max(source_brokers_, static_cast<std::size_t>(topic.replication_factor));
    had_schemas_ = std::ranges::count(backup_.left_out, schemas_left_out) > 0;
    for (const std::string& name : options_.topics) {
      if (backup_.topics.contains(name)) continue;
      return fail(errc::not_found,
                  fmt::format("the backup {} has no topic '{}'; --id chooses another", backup_.id, name));
    }
    if (options_.id.empty() && backup_.topics.empty())
      with_.note(fmt::format("the newest backup, {}, has no topics; --id chooses another", backup_.id));
    if (options_.id.empty() && options_.topics.empty() && !backup_.selection.empty()) {
      with_.note(fmt::format("the newest backup, {}, has only the topics that were named for it; --id chooses another",
                             backup_.id));
    }
    if (options_.topics.empty() && !backup_.excluded.empty())
      backup_.left_out.push_back("the topics that match " +
                                 join_some({backup_.excluded.begin(), backup_.excluded.end()}));
    for (auto& [name, topic] : std::exchange(backup_.topics, {})) {
      MOLDAU_TRY_ASSIGN(const bool is_chosen, chosen.includes(name));
      if (is_chosen) {
        backup_.topics[name] = std::move(topic);
        continue;
      }
      excluded_.insert(name);
      if (name == copy::registry_topic) left_out_schemas_ = std::move(topic);
      for (auto& [id, group] : backup_.groups) group.remove_topic(name);
    }
    with_.note_all(chosen.report_unmatched(excluded_, "topic of the backup"));
    std::erase_if(backup_.groups, [](const auto& one) { return one.second.topics.empty(); });
    if (!options_.has_acls) backup_.acls.clear();
    if (!options_.topics.empty()) {
      for (const client::acl_binding& one : std::exchange(backup_.acls, {})) {
        for (const std::string& name : options_.topics) {
          if (copy::covers_topic(one, name))
            backup_.acls.push_back(copy::narrow_to_topic(one, options_.new_name.empty() ? name : options_.new_name));
        }
      }
      backup_.quotas.clear();
      backup_.topic_rules.clear();
      std::erase_if(backup_.left_out, [](const std::string& part) { return !is_about_records(part); });
      std::erase_if(backup_.group_settings, [&](const auto& one) { return !backup_.groups.contains(one.first); });
    }
    MOLDAU_TRY_ASSIGN(const auto stored, with_.store.list_pieces());
    for (const piece& one : backup_.pieces()) {
      if (!stored.contains(one.key))
        return fail(errc::not_found, fmt::format("the backup {} lacks {}", backup_.id, one.key));
    }
    return {};
  }

  result<void> rename_topic() {
    if (options_.new_name.empty()) return {};
    if (options_.topics.size() != 1) return fail(errc::invalid_argument, "--as needs exactly one --topic");
    rename_only_topic(backup_, options_.topics.front(), options_.new_name);
    older_.rename(options_.topics.front(), options_.new_name);
    return {};
  }

  void choose_setting(const std::string& topic_name, const std::string& name, const std::string& value) {
    saved_topic& topic = backup_.topics.at(topic_name);
    topic.settings[name] = value;
    if (topic.retention.contains(name)) topic.retention[name] = value;
    if (name == "retention.ms" || name == "retention.bytes") chosen_retention_.insert(topic_name);
  }

  result<void> choose_settings() {
    for (const auto& [key, value] : options_.settings) {
      const std::string name = key.substr(key.find(':') + 1);
      if (config::find_topic_definition(name) == nullptr)
        return fail(errc::invalid_config, fmt::format("--config {}: topics have no setting '{}'", key, name));
    }
    // Such as message.format.version, which topics of Kafka 3 may have. Brokers refuse a setting that they don't know.
    std::map<std::string, std::vector<std::string>> unknown;
    for (auto& [name, topic] : backup_.topics) {
      for (const auto& [key, value] : std::exchange(topic.settings, {})) {
        if (config::find_topic_definition(key) != nullptr) {
          topic.settings[key] = value;
        } else {
          unknown[key].push_back(fmt::format("'{}'", name));
        }
      }
      for (const auto& [key, value] : options_.settings) {
        if (!key.contains(':')) choose_setting(name, key, value);
      }
    }
    for (const auto& [key, value] : options_.settings) {
      const std::size_t colon = key.find(':');
      if (colon == std::string::npos) continue;
      const std::string name = key.substr(0, colon);
      const bool is_renamed = !options_.new_name.empty() && name == options_.topics.front();
      const auto topic = backup_.topics.find(is_renamed ? options_.new_name : name);
      if (topic == backup_.topics.end())
        return fail(errc::invalid_argument, fmt::format("--config {} names a topic that isn't restored", key));
      choose_setting(topic->first, key.substr(colon + 1), value);
    }
    for (const auto& [key, topics] : unknown)
      with_.note(fmt::format("{} is left out of {}: Kafka 4 has no such setting", key, join_some(topics)));
    return {};
  }

  [[nodiscard]] bool restores_acls() const {
    return options_.has_acls && options_.topics.empty() && std::ranges::count(backup_.left_out, acls_left_out) == 0;
  }

  result<void> check_rights() {
    MOLDAU_TRY_ASSIGN(const auto missing, find_missing_rights(with_, backup_));
    if (missing.empty()) return {};
    if (restores_acls()) {
      MOLDAU_TRY_ASSIGN(const bool may_get_rights, may_grant_rights(with_, backup_));
      if (may_get_rights) return {};
    }
    return refuse_user("nothing was changed, because this user isn't allowed", missing);
  }

  result<void> restore_access() {
    if (!restores_acls() && backup_.acls.empty()) return {};
    copy::ledger before;
    if (restores_acls()) {
      MOLDAU_TRY_ASSIGN(const auto origins, read_origins(with_, other_topics_));
      for (const auto& [name, text] : origins) {
        if (!restore_history::parse(text).backups.empty()) before.leftovers.insert(name);
      }
    }
    before.copies = before.leftovers;
    for (const auto& [name, topic] : existing_) {
      if (restores_acls() || finished_.contains(name)) before.copies.insert(name);
    }
    MOLDAU_TRY(restore_acls(with_, planner_, backup_, older_, cluster_topics_, std::move(before)));
    if (!restores_acls()) return {};
    std::set<std::string> ids = older_.acl_backups();
    replace_older_ids(ids);
    for (const auto& [name, topic] : backup_.topics) older_.history_of(name).acl_backups = ids;
    return {};
  }

  /// The backup's ACLs may give this user rights, or take them away.
  result<void> check_rights_under_new_acls() {
    if (backup_.acls.empty()) return {};
    MOLDAU_TRY(with_.run_each(1, [](worker& by, std::size_t) -> result<void> {
      // It waits until all brokers have the same ACLs. If they don't, a later request may be refused.
      static_cast<void>(by.cluster.describe_acls());
      return {};
    }));
    MOLDAU_TRY_ASSIGN(const auto missing, find_missing_rights(with_, backup_));
    if (missing.empty()) return {};
    return refuse_user("only the ACLs are restored, because with them this user isn't allowed", missing);
  }

  /// This backup takes the place of older ones. The values of newer ones stay, and so do their ids.
  void replace_older_ids(std::set<std::string>& ids) const {
    ids.erase(ids.begin(), ids.lower_bound(backup_.id));
    ids.insert(backup_.id);
  }

  [[nodiscard]] bool is_only_compacted(const std::string& name) const {
    const saved_topic& topic = backup_.topics.at(name);
    return topic.has_policy("compact") && !topic.has_policy("delete");
  }

  [[nodiscard]] bool is_tiered(const std::string& topic) const { return backup_.topics.at(topic).is_tiered(); }

  result<void> describe_source() {
    planner_ = {describe_backup(backup_), options_.topics.empty() ? copy::mode::load : copy::mode::merge};
    MOLDAU_TRY_ASSIGN(const auto cluster, with_.time.wait(with_.admin.describe_cluster()));
    for (auto& [name, topic] : planner_.source.topics) {
      topic.replicas = options_.replication_factor > 0
                           ? static_cast<std::size_t>(options_.replication_factor)
                           : copy::replicas_of_copy(topic.replicas, source_brokers_, cluster.nodes.size());
    }
    return {};
  }

  result<void> check_existing_topics() {
    partitions_ = partitions_of(backup_.topics);
    for (const topic_partition& one : partitions_) ends_[one] = offset(0);
    MOLDAU_TRY_ASSIGN(const auto listed, with_.time.wait(with_.admin.list_topics()));
    std::vector<topic_partition> present;
    for (const client::listed_topic& one : listed) {
      const bool is_internal = one.is_internal || one.name == config::mirror_state_topic;
      const copy::topic_facts facts{.id = one.id, .partitions = one.partitions, .replicas = one.replication_factor};
      if (!is_internal) cluster_topics_[one.name] = facts;
      const auto wanted = backup_.topics.find(one.name);
      if (wanted == backup_.topics.end()) {
        if (!is_internal && !excluded_.contains(one.name)) other_topics_.push_back(one.name);
        continue;
      }
      if (one.partitions > wanted->second.partitions.size()) {
        return fail(errc::topic_already_exists,
                    fmt::format("'{}' exists with {} partitions, and the backup has {}: delete the topic first",
                                one.name, one.partitions, wanted->second.partitions.size()));
      }
      existing_[one.name] = facts;
      for (std::int32_t i = 0; std::cmp_less(i, one.partitions); ++i) present.push_back({one.name, partition_id(i)});
    }
    MOLDAU_TRY_ASSIGN(const auto starts, list_offsets(with_, present, client::offset_spec::earliest()));
    MOLDAU_TRY_ASSIGN(const auto ends, list_offsets(with_, present, client::offset_spec::latest()));
    for (const topic_partition& one : present) ends_[one] = ends.at(one)->offset;
    MOLDAU_TRY(read_histories());
    std::erase_if(present, [&](const topic_partition& one) { return ends_.at(one) == offset(0); });
    MOLDAU_TRY(with_.run_each(present.size(), [&](worker& by, std::size_t i) {
      return check_continuable(with_, by, {present[i], starts.at(present[i])->offset, ends_.at(present[i])}, backup_,
                               older_);
    }));
    std::vector<std::string> trimmed;
    for (const topic_partition& one : present) {
      const saved_partition& saved = backup_.partition(one);
      if (starts.at(one)->offset < std::min(saved.start, ends_.at(one))) older_starts_[one] = starts.at(one)->offset;
      if (!saved.pieces.empty() && starts.at(one)->offset > std::max(saved.start, saved.pieces.front().base))
        trimmed.push_back(fmt::format("{} below offset {}", name_of(one), starts.at(one)->offset.value()));
    }
    if (!trimmed.empty()) {
      with_.note(
          fmt::format("this cluster has deleted the records of {}. To get them back, delete the topic and "
                      "restore it again",
                      join_some(trimmed)));
    }
    return {};
  }

  result<void> read_histories() {
    std::set<std::string> filled;
    for (const auto& [partition, end] : ends_) {
      if (end > offset(0)) filled.insert(partition.topic);
    }
    std::vector<std::string> names;
    for (const auto& [name, topic] : existing_) names.push_back(name);
    MOLDAU_TRY_ASSIGN(const auto origins, read_origins(with_, names));
    for (const auto& [name, text] : origins) {
      restore_history& history = older_.history_of(name) = restore_history::parse(text);
      if (!filled.contains(name)) continue;
      const auto origin = config::topic_origin::parse(text);
      if (!origin || !origin->is_unfinished) finished_.insert(name);
      if (!origin && existing_.at(name).id != backup_.topics.at(name).id) history.backups.emplace(unknown_backup);
    }
    return {};
  }

  result<void> find_pending_offsets() {
    for (const auto& [name, group] : backup_.groups) pending_.topics.insert(group.topics.begin(), group.topics.end());
    for (const std::string& name : finished_) pending_.topics.erase(name);
    MOLDAU_TRY(find_missing_offsets(with_, backup_, pending_));
    unfinished_ = pending_.all_topics();
    return {};
  }

  result<void> record_origin(const std::string& name) {
    if (!takes_origins_) return {};
    const saved_topic& topic = backup_.topics.at(name);
    config::topic_origin origin{.copied_ms = with_.time.wall_ms(), .is_unfinished = unfinished_.contains(name)};
    // Under another name it is a new topic for sinks.
    if (options_.new_name.empty()) {
      origin.ancestors = topic.ancestors;
      origin.add_ancestor(topic.id);
    }
    const auto note_refusal = [this](const std::string& line) {
      takes_origins_ = false;
      with_.note(line);
    };
    const std::string text = origin.to_text() + older_.history_of(name).to_text();
    return copy::run_inline(copy::write_origin(with_.session(), name, text, note_refusal));
  }

  result<void> finish_groups() {
    std::set<std::string> failed;
    for (const auto& [name, topic] : backup_.topics) failed.insert(name);
    auto done = restore_offsets(with_, planner_, backup_, older_, pending_, failed);
    for (const auto& [name, topic] : backup_.topics) {
      if (failed.contains(name)) continue;
      std::set<std::string>& ids = older_.history_of(name).backups;
      const bool has_older_ids = *ids.begin() < backup_.id;
      replace_older_ids(ids);
      if (unfinished_.erase(name) > 0 || has_older_ids) MOLDAU_TRY(record_origin(name));
    }
    return done;
  }

  /// A restore deletes no topics or offsets.
  result<void> note_differences() {
    if (const std::vector<std::string> ids = older_.list_unreadable(); !ids.empty()) {
      with_.note(
          fmt::format("the backup {} was restored here earlier, and is now missing or damaged. So its offsets, "
                      "settings and ACLs count as this cluster's own, and stay",
                      join_some(ids)));
    }
    MOLDAU_TRY(note_other_defaults(with_, backup_));
    if (!existing_.empty()) MOLDAU_TRY(note_extra_offsets(with_, backup_));
    if (!options_.topics.empty()) return {};
    if (backup_.selection.empty()) {
      for (const std::string& name : other_topics_)
        with_.note(fmt::format("the topic '{}' stays, although the backup lacks it", name));
    }
    return {};
  }

  /// A tiered topic may be larger than the disks. Full ones refuse records until the brokers have uploaded earlier
  /// ones.
  result<void> append(worker& by, const topic_partition& to, offset expected_end, bytes_view batches) {
    const std::int64_t began_ms = with_.time.wall_ms();
    while (true) {
      const auto done = by.cluster.append(to, expected_end, batches);
      if (!done && done.error().code == errc::kafka_storage_error && !is_tiered(to.topic)) {
        return fail(done.error().code, fmt::format("the disk for {} is full, or has failed. Make room or replace it, "
                                                   "and run the restore again: it continues",
                                                   name_of(to)));
      }
      if (done || !is_tiered(to.topic)) return done;
      // A follower with a full disk drops out of sync.
      const errc code = done.error().code;
      if (code != errc::kafka_storage_error && code != errc::not_enough_replicas &&
          code != errc::not_enough_replicas_after_append && code != errc::request_timed_out) {
        return done;
      }
      if (with_.time.wall_ms() - began_ms >= full_disk_timeout_ms) {
        return fail(code, fmt::format("{}. If the disks are full, check the uploads, and run the restore again with a "
                                      "lower --config local.retention.bytes",
                                      done.error().message));
      }
      with_.note(fmt::format("{}; waiting for uploads to free disk space", done.error().message));
      with_.time.sleep_ms(full_disk_retry_ms);
    }
  }

  result<void> copy(worker& by, const topic_partition& to) {
    const saved_partition& from = backup_.partition(to);
    offset end = ends_.at(to);
    for (const piece& one : from.pieces) {
      if (one.end <= end) continue;
      MOLDAU_TRY_ASSIGN(const shared_bytes content, by.store.read_piece(one));
      for (std::size_t first = 0, at = 0; at < content.size();) {
        MOLDAU_TRY_ASSIGN(const wire::batch_view batch, wire::first_batch(content.view().subspan(at)));
        at += batch.size_bytes();
        if (batch.next_offset() <= end) first = at;
        if (first == at || (at - first < restore_request_bytes && at < content.size())) continue;
        MOLDAU_TRY(append(by, to, end, content.view().subspan(first, at - first)));
        with_.count_copied(at - first);
        end = batch.next_offset();
        first = at;
      }
    }
    if (end < from.end) MOLDAU_TRY(append(by, to, end, copy::empty_batch_at(from.end - 1)));
    if (from.start == offset(0) || is_only_compacted(to.topic)) return {};
    const auto trimmed = with_.wait_for_all(with_.admin.delete_records({{to, from.start}}));
    if (trimmed) return {};
    if (trimmed.error().code != errc::policy_violation) return std::unexpected(trimmed.error());
    with_.note(fmt::format("{} may have deleted records below offset {} again: {}", name_of(to), from.start.value(),
                           trimmed.error().message));
    return {};
  }

  /// A compacted partition without records below the backup's start keeps its start at 0.
  result<void> trim_compacted_topics() {
    std::map<std::string, std::map<topic_partition, offset>> starts;
    for (const topic_partition& at : partitions_) {
      const saved_partition& saved = backup_.partition(at);
      const bool has_deleted_records =
          older_starts_.contains(at) ||
          (ends_.at(at) == offset(0) && !saved.pieces.empty() && saved.pieces.front().base < saved.start);
      if (has_deleted_records && is_only_compacted(at.topic)) starts[at.topic][at] = saved.start;
    }
    for (const auto& [topic, of_topic] : starts) {
      const auto done = trim_compacted_topic(with_, topic, of_topic);
      if (done) continue;
      return fail(done.error().code, fmt::format("'{}' may have records again that were deleted at the source: {}. Run "
                                                 "the restore again",
                                                 topic, done.error().message));
    }
    return {};
  }

  /// Records below the backup's start stay if the operator has chosen the topic's retention.
  void plan_older_records() {
    std::vector<std::string> kept;
    std::vector<std::string> deleted;
    std::erase_if(older_starts_, [&](const auto& one) {
      offset& start = backup_.partition(one.first).start;
      const bool keeps = chosen_retention_.contains(one.first.topic);
      (keeps ? kept : deleted).push_back(fmt::format("{} below offset {}", name_of(one.first), start.value()));
      if (keeps) start = one.second;
      return keeps;
    });
    if (!kept.empty()) {
      with_.note(
          fmt::format("the records of {} stay because of --config, although the source has deleted them. Those "
                      "that no restored backup has are missing",
                      join_some(kept)));
    }
    if (!deleted.empty()) {
      with_.note(
          fmt::format("deleting the records of {}, as the source has. A restore with --config retention.ms=-1 "
                      "keeps such records",
                      join_some(deleted)));
    }
  }

  const surroundings& with_;
  const restore_options& options_;
  catalog backup_;
  std::vector<topic_partition> partitions_;
  older_backups older_{backup_};
  restore_planner planner_;
  /// The cluster's topics before the restore, without settings: all, and those that the backup has.
  copy::topic_table cluster_topics_;
  copy::topic_table existing_;
  std::map<topic_partition, offset> ends_;
  /// The backup's topics that weren't chosen, and the cluster's topics that the backup lacks.
  std::set<std::string> excluded_;
  std::vector<std::string> other_topics_;
  std::optional<saved_topic> left_out_schemas_;
  bool had_schemas_ = false;
  /// A backup doesn't record its cluster's size, so this is the most replicas that any of its topics had.
  std::size_t source_brokers_ = 0;
  /// The starts of the partitions that have offsets below the backup's start.
  std::map<topic_partition, offset> older_starts_;
  /// The topics whose retention --config sets.
  std::set<std::string> chosen_retention_;
  /// The existing topics that have records, unless an earlier restore has left their offsets pending.
  std::set<std::string> finished_;
  pending_offsets pending_;
  /// The topics that still have pending offsets. Their origins say so, for the next run.
  std::set<std::string> unfinished_;
  bool takes_origins_ = true;
};

}  // namespace

result<catalog> restore_backup(const surroundings& with, const restore_options& options) {
  return restore_run(with, options).run();
}

}  // namespace moldau::backup
