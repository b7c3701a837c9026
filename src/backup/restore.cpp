#include "backup/restore.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "wire/record_batch.hpp"

namespace moldau::backup {
namespace {

constexpr std::size_t restore_request_bytes = 2U << 20U;

class restore_run {
 public:
  restore_run(const surroundings& with, const restore_options& options) : with_(with), options_(options) {}

  result<catalog> run() {
    MOLDAU_TRY(choose());
    MOLDAU_TRY(check_existing_topics());
    MOLDAU_TRY(create_topics(true));
    // The ACLs come first, so that no record is ever open to more clients than it was.
    if (!backup_.acls.empty()) MOLDAU_TRY(create_acls());
    MOLDAU_TRY(create_topics(false));
    MOLDAU_TRY(apply_settings());
    MOLDAU_TRY(with_.run_each(partitions_.size(), [&](worker& by, std::size_t i) { return copy(by, partitions_[i]); }));
    for (const auto& [name, group] : backup_.groups) MOLDAU_TRY(set_offsets(name, group));
    return std::move(backup_);
  }

 private:
  [[nodiscard]] const saved_partition& saved(const topic_partition& of) const {
    return backup_.topics.at(of.topic).partitions.at(static_cast<std::size_t>(of.partition.value()));
  }

  result<void> choose() {
    MOLDAU_TRY_ASSIGN(backup_, with_.store.read_catalog(options_.id));
    for (const std::string& name : options_.topics) {
      if (backup_.topics.contains(name)) continue;
      return fail(errc::not_found, fmt::format("the backup {} has no topic '{}'", backup_.id, name));
    }
    if (options_.id.empty() && options_.topics.empty() && !backup_.selection.empty()) {
      with_.note(fmt::format("the newest backup, {}, has only the topics that were named for it; --id chooses another",
                             backup_.id));
    }
    const auto is_left_out = [&](const std::string& name) {
      return !options_.topics.empty() && std::ranges::count(options_.topics, name) == 0;
    };
    std::erase_if(backup_.topics, [&](const auto& one) { return is_left_out(one.first); });
    for (auto& [name, group] : backup_.groups) {
      std::erase_if(group.offsets, [&](const auto& one) { return is_left_out(one.first.topic); });
    }
    std::erase_if(backup_.groups, [](const auto& one) { return one.second.offsets.empty(); });
    if (!options_.has_acls || !options_.topics.empty()) backup_.acls.clear();
    for (auto& [name, topic] : backup_.topics) {
      for (const auto& [key, value] : options_.settings) {
        topic.settings[key] = value;
        if (topic.retention.contains(key)) topic.retention[key] = value;
      }
      for (std::int32_t i = 0; std::cmp_less(i, topic.partitions.size()); ++i) {
        ends_[partitions_.emplace_back(name, partition_id(i))] = offset(0);
      }
    }
    MOLDAU_TRY_ASSIGN(const auto stored, with_.store.list_pieces());
    for (const piece& one : backup_.pieces()) {
      if (!stored.contains(one.key))
        return fail(errc::not_found, fmt::format("the backup {} lacks {}", backup_.id, one.key));
    }
    return {};
  }

  result<void> check_existing_topics() {
    MOLDAU_TRY_ASSIGN(const auto listed, with_.admin.list_topics().get());
    for (const client::listed_topic& one : listed) {
      const auto wanted = backup_.topics.find(one.name);
      if (wanted == backup_.topics.end()) continue;
      if (one.partitions != wanted->second.partitions.size()) {
        return fail(errc::topic_already_exists,
                    fmt::format("'{}' exists with {} partitions, and the backup has {}: delete the topic first",
                                one.name, one.partitions, wanted->second.partitions.size()));
      }
      existing_.insert(one.name);
    }
    std::vector<topic_partition> present;
    std::ranges::copy_if(partitions_, std::back_inserter(present),
                         [&](const auto& one) { return existing_.contains(one.topic); });
    using client::offset_spec;
    const client::isolation level = client::isolation::read_uncommitted;
    MOLDAU_TRY_ASSIGN(const auto starts, list_offsets(with_.admin, present, offset_spec::earliest(), level));
    MOLDAU_TRY_ASSIGN(const auto ends, list_offsets(with_.admin, present, offset_spec::latest(), level));
    for (const topic_partition& one : present) ends_[one] = ends.at(one)->offset;
    std::erase_if(present, [&](const topic_partition& one) { return ends_.at(one) == offset(0); });
    return with_.run_each(present.size(), [&](worker& by, std::size_t i) -> result<void> {
      const topic_partition& one = present[i];
      MOLDAU_TRY_ASSIGN(const bool is_ours, ends_like_backup(by, one, starts.at(one)->offset));
      if (is_ours) return check_compacted(by, one, starts.at(one)->offset);
      return fail(
          errc::topic_already_exists,
          fmt::format("partition {} of '{}' has records that aren't the backup's. Delete the topic first, or name "
                      "the other topics with --topic",
                      one.partition.value(), one.topic));
    });
  }

  /// Whether the partition's last batch is one that a restore of this backup writes there.
  result<bool> ends_like_backup(worker& by, const topic_partition& of, offset start) {
    const offset end = ends_.at(of);
    const auto& pieces = saved(of).pieces;
    const auto holding = std::ranges::lower_bound(pieces, end, {}, &piece::end);
    if (holding == pieces.end() && end != saved(of).end) return false;
    shared_bytes expected = empty_batch_at(end - 1);
    if (holding != pieces.end()) {
      MOLDAU_TRY_ASSIGN(expected, by.store.read_piece(*holding));
    }
    wire::batch_iterator walk(expected);
    for (auto batch = walk.next(); batch && *batch; batch = walk.next()) {
      if ((*batch)->next_offset() != end) continue;
      if (start >= end) return true;
      MOLDAU_TRY_ASSIGN(const fetched_batches got, by.cluster.fetch(of, end - 1, 1));
      MOLDAU_TRY_ASSIGN(const wire::batch_view last, wire::first_batch(got.bytes));
      return last.base_offset() == (*batch)->base_offset() && last.crc() == (*batch)->crc();
    }
    return false;
  }

  /// An earlier restore may have left a key whose value and tombstone compaction has since removed from the backup.
  result<void> check_compacted(worker& by, const topic_partition& of, offset start) {
    const offset end = ends_.at(of);
    const auto& retention = backup_.topics.at(of.topic).retention;
    const auto policy = retention.find("cleanup.policy");
    if (end == saved(of).end || policy == retention.end() || !policy->second.contains("compact")) return {};
    std::vector<std::pair<offset, std::uint32_t>> in_backup;
    for (const piece& one : saved(of).pieces) {
      if (one.base >= end) break;
      MOLDAU_TRY_ASSIGN(const shared_bytes content, by.store.read_piece(one));
      wire::batch_iterator walk(content);
      for (auto batch = walk.next(); batch && *batch; batch = walk.next()) {
        in_backup.emplace_back((*batch)->base_offset(), (*batch)->crc());
      }
    }
    for (offset at = std::max(start, saved(of).start); at < end;) {
      MOLDAU_TRY_ASSIGN(const fetched_batches got, by.cluster.fetch(of, at, restore_request_bytes));
      MOLDAU_TRY(wire::first_batch(got.bytes));
      wire::batch_iterator walk(got.bytes);
      for (auto batch = walk.next(); batch && *batch; batch = walk.next()) {
        at = (*batch)->next_offset();
        if ((*batch)->record_count() == 0 ||
            std::ranges::binary_search(in_backup, std::pair((*batch)->base_offset(), (*batch)->crc())))
          continue;
        return fail(errc::topic_already_exists,
                    fmt::format("partition {} of '{}' is compacted otherwise than in the backup, so deleted keys could "
                                "come back. Delete the topic first",
                                of.partition.value(), of.topic));
      }
    }
    return {};
  }

  result<void> create_acls() {
    const auto done = all_outcomes(with_.admin.create_acls(backup_.acls).get());
    if (done) return {};
    return fail(done.error().code,
                fmt::format("the backup's ACLs can't be created: {}. --no-acls leaves them out", done.error().message));
  }

  result<void> create_topics(bool validate_only) {
    for (const auto& [name, topic] : backup_.topics) {
      if (existing_.contains(name)) continue;
      const std::int16_t factor =
          options_.replication_factor > 0 ? options_.replication_factor : topic.replication_factor;
      const client::new_topic wanted{.name = name,
                                     .partitions = static_cast<std::int32_t>(topic.partitions.size()),
                                     .replication_factor = factor,
                                     .configs = topic.settings};
      const auto done = all_outcomes(with_.admin.create_topics({wanted}, validate_only).get());
      if (done) continue;
      const errc code = done.error().code;
      const std::string_view advice = code == errc::invalid_replication_factor ? " --replication-factor sets another."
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
      MOLDAU_TRY(list_offsets(with_.admin, {{name, partition_id(0)}}, client::offset_spec::earliest(),
                              client::isolation::read_uncommitted));
      const client::config_resource resource{.name = name};
      MOLDAU_TRY_ASSIGN(const auto described, all_outcomes(with_.admin.describe_configs({resource}).get()));
      std::map<std::string, std::string> wanted = topic.retention;
      wanted.insert(topic.settings.begin(), topic.settings.end());
      std::vector<client::config_change> changes;
      for (const client::config_entry& one : *described.at(resource)) {
        const auto value = wanted.find(one.name);
        if (value != wanted.end() && one.value != value->second)
          changes.push_back({.name = one.name, .value = value->second});
      }
      if (!changes.empty()) MOLDAU_TRY(all_outcomes(with_.admin.alter_configs({{resource, std::move(changes)}}).get()));
      const std::int64_t retention_ms = std::strtoll(wanted["retention.ms"].c_str(), nullptr, 10);
      const auto has_expired = [&](const saved_partition& one) {
        return !one.pieces.empty() && one.pieces.front().max_timestamp_ms >= 0 &&
               with_.wall_ms() - one.pieces.front().max_timestamp_ms > retention_ms;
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

  result<void> copy(worker& by, const topic_partition& to) {
    const saved_partition& from = saved(to);
    offset end = ends_.at(to);
    for (const piece& one : from.pieces) {
      if (one.end <= end) continue;
      MOLDAU_TRY_ASSIGN(const shared_bytes content, by.store.read_piece(one));
      for (std::size_t first = 0, at = 0; at < content.size();) {
        MOLDAU_TRY_ASSIGN(const wire::batch_view batch, wire::first_batch(content.view().subspan(at)));
        at += batch.size_bytes();
        if (batch.next_offset() <= end) first = at;
        if (first == at || (at - first < restore_request_bytes && at < content.size())) continue;
        MOLDAU_TRY(by.cluster.append(to, end, content.view().subspan(first, at - first)));
        with_.count_copied(at - first);
        end = batch.next_offset();
        first = at;
      }
    }
    if (end < from.end) MOLDAU_TRY(by.cluster.append(to, end, empty_batch_at(from.end - 1)));
    if (from.start == offset(0)) return {};
    const auto trimmed = all_outcomes(with_.admin.delete_records({{to, from.start}}).get());
    if (trimmed) return {};
    if (trimmed.error().code != errc::policy_violation) return std::unexpected(trimmed.error());
    // A compacted topic keeps its start at 0, which only shows if that is inside a batch.
    if (!from.pieces.empty() && from.pieces.front().base < from.start) {
      with_.note(fmt::format("{}-{} has its deleted records from offset {} to {} again, because it is compacted",
                             to.topic, to.partition.value(), from.pieces.front().base.value(), from.start.value()));
    }
    return {};
  }

  result<void> set_offsets(const std::string& name, saved_group group) {
    const auto described = [&](const error& why) {
      return fail(why.code, fmt::format("the offsets of the group '{}' can't be set: {}. Stop its members, and run the "
                                        "restore again",
                                        name, why.message));
    };
    std::size_t kept = 0;
    const auto keep = [&](const topic_partition& at, offset present) {
      const auto wanted = group.offsets.find(at);
      if (wanted == group.offsets.end() || present < offset(0)) return;
      kept += present == wanted->second.offset ? 0 : 1;
      group.offsets.erase(wanted);
    };
    result<client::outcomes<topic_partition>> done;
    if (group.is_share_group) {
      const auto present = all_outcomes(with_.admin.share_group_offsets(name).get());
      if (!present && present.error().code != errc::group_id_not_found) return described(present.error());
      for (const auto& [at, one] : present.value_or(decltype(present)::value_type()))
        keep(at, one->start.value_or(no_offset));
      std::map<topic_partition, offset> starts;
      for (const auto& [at, position] : group.offsets) starts[at] = position.offset;
      if (!starts.empty()) done = all_outcomes(with_.admin.alter_share_group_offsets(name, std::move(starts)).get());
    } else {
      const auto present = with_.admin.group_offsets(name).get();
      if (!present && present.error().code != errc::group_id_not_found) return described(present.error());
      for (const auto& [at, one] : present.value_or(decltype(present)::value_type())) keep(at, one.offset);
      if (!group.offsets.empty()) done = all_outcomes(with_.admin.alter_group_offsets(name, group.offsets).get());
    }
    if (kept > 0) {
      with_.note(fmt::format("the group '{}' keeps its own offsets in {} partition(s), which differ from the backup's",
                             name, kept));
    }
    return done ? result<void>() : described(done.error());
  }

  const surroundings& with_;
  const restore_options& options_;
  catalog backup_;
  std::vector<topic_partition> partitions_;
  std::set<std::string> existing_;
  std::map<topic_partition, offset> ends_;
};

}  // namespace

result<catalog> restore_backup(const surroundings& with, const restore_options& options) {
  return restore_run(with, options).run();
}

}  // namespace moldau::backup
