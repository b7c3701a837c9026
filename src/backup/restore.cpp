#include "backup/restore.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include "backup/cluster_settings.hpp"
#include "backup/restore_check.hpp"
#include "backup/restore_groups.hpp"
#include "backup/topic_choice.hpp"
#include "config/definition.hpp"
#include "config/text.hpp"
#include "config/topic_rules.hpp"
#include "wire/record_batch.hpp"

namespace moldau::backup {
namespace {

constexpr std::size_t restore_request_bytes = 2U << 20U;
/// Long enough for the brokers to upload a segment and to delete its files.
constexpr std::int64_t full_disk_timeout_ms = 30 * 60'000;
constexpr std::int64_t full_disk_retry_ms = 1000;

class restore_run {
 public:
  restore_run(const surroundings& with, const restore_options& options) : with_(with), options_(options) {}

  result<catalog> run() {
    MOLDAU_TRY(choose());
    choose_settings();
    MOLDAU_TRY(check_existing_topics());
    MOLDAU_TRY(create_topics(true));
    // The ACLs come first, so that no record is ever open to more clients than it was.
    if (!backup_.acls.empty()) MOLDAU_TRY(create_acls());
    MOLDAU_TRY(create_topics(false));
    MOLDAU_TRY(apply_settings());
    // Tiered topics may fill the disks for a while, so the others come first.
    std::ranges::sort(partitions_, {},
                      [&](const topic_partition& one) { return std::pair(is_tiered(one.topic), one); });
    MOLDAU_TRY(with_.run_each(partitions_.size(), [&](worker& by, std::size_t i) { return copy(by, partitions_[i]); }));
    // A failure of one doesn't keep the others from being restored. Quotas are last, because they slow the restore.
    const std::array steps{restore_group_settings(with_, backup_, !options_.topics.empty()),
                           restore_offsets(with_, backup_, older_), restore_quotas(with_, backup_)};
    for (const std::string& part : backup_.left_out) with_.note("not in this backup: " + part);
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
    MOLDAU_TRY_ASSIGN(const topic_choice chosen, topic_choice::make(options_.topics, options_.excluded));
    MOLDAU_TRY_ASSIGN(backup_, with_.store.read_catalog(options_.id));
    for (const std::string& name : options_.topics) {
      if (backup_.topics.contains(name)) continue;
      return fail(errc::not_found, fmt::format("the backup {} has no topic '{}'", backup_.id, name));
    }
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
      for (auto& [id, group] : backup_.groups) group.remove_topic(name);
    }
    std::erase_if(backup_.groups, [](const auto& one) { return one.second.topics.empty(); });
    if (!options_.has_acls || !options_.topics.empty()) backup_.acls.clear();
    if (!options_.topics.empty()) {
      backup_.quotas.clear();
      backup_.left_out.clear();
      std::erase_if(backup_.group_settings, [&](const auto& one) { return !backup_.groups.contains(one.first); });
    }
    partitions_ = partitions_of(backup_.topics);
    for (const topic_partition& one : partitions_) ends_[one] = offset(0);
    MOLDAU_TRY_ASSIGN(const auto stored, with_.store.list_pieces());
    for (const piece& one : backup_.pieces()) {
      if (!stored.contains(one.key))
        return fail(errc::not_found, fmt::format("the backup {} lacks {}", backup_.id, one.key));
    }
    return {};
  }

  void choose_settings() {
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
        topic.settings[key] = value;
        if (topic.retention.contains(key)) topic.retention[key] = value;
      }
    }
    for (const auto& [key, topics] : unknown)
      with_.note(fmt::format("{} is left out of {}: Kafka 4 has no such setting", key, join_some(topics)));
  }

  [[nodiscard]] bool is_tiered(const std::string& topic) const {
    const auto& settings = backup_.topics.at(topic).settings;
    const auto found = settings.find("remote.storage.enable");
    return found != settings.end() && config::equal_ignoring_case(found->second, "true");
  }

  result<void> check_existing_topics() {
    MOLDAU_TRY_ASSIGN(const auto listed, with_.time.wait(with_.admin.list_topics()));
    std::vector<topic_partition> present;
    for (const client::listed_topic& one : listed) {
      const auto wanted = backup_.topics.find(one.name);
      if (wanted == backup_.topics.end()) continue;
      if (one.partitions > wanted->second.partitions.size()) {
        return fail(errc::topic_already_exists,
                    fmt::format("'{}' exists with {} partitions, and the backup has {}: delete the topic first",
                                one.name, one.partitions, wanted->second.partitions.size()));
      }
      existing_[one.name] = one.partitions;
      for (std::int32_t i = 0; std::cmp_less(i, one.partitions); ++i) present.push_back({one.name, partition_id(i)});
    }
    MOLDAU_TRY_ASSIGN(const auto starts, list_offsets(with_, present, client::offset_spec::earliest()));
    MOLDAU_TRY_ASSIGN(const auto ends, list_offsets(with_, present, client::offset_spec::latest()));
    for (const topic_partition& one : present) ends_[one] = ends.at(one)->offset;
    std::erase_if(present, [&](const topic_partition& one) { return ends_.at(one) == offset(0); });
    MOLDAU_TRY(with_.run_each(present.size(), [&](worker& by, std::size_t i) {
      return check_continuable(by, {present[i], starts.at(present[i])->offset, ends_.at(present[i])}, backup_, older_);
    }));
    std::vector<std::string> trimmed;
    for (const topic_partition& one : present) {
      const saved_partition& saved = backup_.partition(one);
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

  result<void> create_acls() {
    const auto done = with_.wait_for_all(with_.admin.create_acls(backup_.acls));
    if (done) return {};
    return fail(done.error().code,
                fmt::format("the backup's ACLs can't be created: {}. --no-acls leaves them out", done.error().message));
  }

  result<void> create_topics(bool validate_only) {
    for (const auto& [name, topic] : backup_.topics) {
      if (const auto present = existing_.find(name); present != existing_.end()) {
        if (present->second == topic.partitions.size()) continue;
        const client::new_partitions grown{.total = static_cast<std::int32_t>(topic.partitions.size())};
        MOLDAU_TRY(with_.wait_for_all(with_.admin.create_partitions({{name, grown}}, validate_only)));
        continue;
      }
      const std::int16_t factor =
          options_.replication_factor > 0 ? options_.replication_factor : topic.replication_factor;
      const client::new_topic wanted{.name = name,
                                     .partitions = static_cast<std::int32_t>(topic.partitions.size()),
                                     .replication_factor = factor,
                                     .configs = topic.settings};
      const auto done = with_.wait_for_all(with_.admin.create_topics({wanted}, validate_only));
      if (done) continue;
      const errc code = done.error().code;
      const std::string_view advice = code == errc::invalid_replication_factor ? " --replication-factor sets another."
                                      : config::is_rule_violation(code, done.error().message)
                                          ? " --replication-factor and --config change the topic, and "
                                            "moldau.topic.rules.exempt.pattern exempts it."
                                      : code == errc::invalid_config
                                          ? " --config replaces a setting, as in --config remote.storage.enable=false."
                                          : "";
      return fail(code, fmt::format("'{}' can't be created: {}{}", name, done.error().message, advice));
    }
    return {};
  }

  /// This cluster's defaults must not delete or compact records that the saved cluster kept.
  result<void> apply_settings() {
    for (const auto& [name, topic] : backup_.topics) {
      // A broker knows a topic once it serves its offsets.
      MOLDAU_TRY(list_offsets(with_, {{name, partition_id(0)}}, client::offset_spec::earliest()));
      const client::config_resource resource{.name = name};
      MOLDAU_TRY_ASSIGN(const auto described, with_.wait_for_all(with_.admin.describe_configs({resource})));
      std::map<std::string, std::string> wanted = topic.retention;
      wanted.insert(topic.settings.begin(), topic.settings.end());
      std::vector<client::config_change> changes;
      for (const client::config_entry& one : *described.at(resource)) {
        const auto value = wanted.find(one.name);
        if (value != wanted.end() && one.value != value->second)
          changes.push_back({.name = one.name, .value = value->second});
      }
      if (!changes.empty()) MOLDAU_TRY(with_.wait_for_all(with_.admin.alter_configs({{resource, std::move(changes)}})));
      const std::int64_t retention_ms = std::strtoll(wanted["retention.ms"].c_str(), nullptr, 10);
      const auto has_expired = [&](const saved_partition& one) {
        return !one.pieces.empty() && one.pieces.front().max_timestamp_ms >= 0 &&
               with_.time.wall_ms() - one.pieces.front().max_timestamp_ms > retention_ms;
      };
      if (wanted["cleanup.policy"].contains("delete") && retention_ms >= 0 &&
          std::ranges::any_of(topic.partitions, has_expired)) {
        with_.note(
            fmt::format("'{}' has records older than its retention.ms, which the brokers will delete. To keep them, "
                        "delete the topic and restore it with --config retention.ms=-1",
                        name));
      }
    }
    return {};
  }

  /// A tiered topic may be larger than the disks. Full ones refuse records until the brokers have uploaded earlier
  /// ones.
  result<void> append(worker& by, const topic_partition& to, offset expected_end, bytes_view batches) {
    const std::int64_t began_ms = with_.time.wall_ms();
    while (true) {
      const auto done = by.cluster.append(to, expected_end, batches);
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
    if (end < from.end) MOLDAU_TRY(append(by, to, end, empty_batch_at(from.end - 1)));
    if (from.start == offset(0)) return {};
    const auto trimmed = with_.wait_for_all(with_.admin.delete_records({{to, from.start}}));
    if (trimmed) return {};
    if (trimmed.error().code != errc::policy_violation) return std::unexpected(trimmed.error());
    // A compacted topic keeps its start at 0, which only shows if that is inside a batch.
    if (!from.pieces.empty() && from.pieces.front().base < from.start) {
      with_.note(fmt::format("{}-{} has its deleted records from offset {} to {} again, because it is compacted",
                             to.topic, to.partition.value(), from.pieces.front().base.value(), from.start.value()));
    }
    return {};
  }

  const surroundings& with_;
  const restore_options& options_;
  catalog backup_;
  std::vector<topic_partition> partitions_;
  older_backups older_{backup_};
  /// With their numbers of partitions.
  std::map<std::string, std::size_t> existing_;
  std::map<topic_partition, offset> ends_;
};

}  // namespace

result<catalog> restore_backup(const surroundings& with, const restore_options& options) {
  return restore_run(with, options).run();
}

}  // namespace moldau::backup
