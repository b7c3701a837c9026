#include "backup/create.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

namespace moldau::backup {
namespace {

constexpr std::size_t piece_bytes = 16U << 20U;
constexpr std::int32_t fetch_bytes = 4 << 20;

bool is_retention_setting(std::string_view name) {
  return name == "cleanup.policy" || name == "retention.ms" || name == "retention.bytes" ||
         name == "delete.retention.ms";
}

class backup_run {
 public:
  backup_run(const surroundings& with, const create_options& options) : with_(with), options_(options) {}

  result<catalog> run() {
    MOLDAU_TRY(begin());
    MOLDAU_TRY(describe_topics());
    if (options_.has_acls) MOLDAU_TRY(describe_acls());
    // The offsets come before the ends, so that no group is ahead of the records in the backup.
    MOLDAU_TRY(describe_groups());
    MOLDAU_TRY(find_ranges());
    MOLDAU_TRY(reuse_pieces());
    MOLDAU_TRY(with_.run_each(partitions_.size(), [&](worker& by, std::size_t i) { return copy(by, partitions_[i]); }));
    MOLDAU_TRY(check_unchanged());
    MOLDAU_TRY(with_.store.write_catalog(out_));
    return std::move(out_);
  }

 private:
  saved_partition& saved(const topic_partition& of) {
    return out_.topics.at(of.topic).partitions.at(static_cast<std::size_t>(of.partition.value()));
  }

  result<void> begin() {
    MOLDAU_TRY_ASSIGN(const auto earlier, with_.store.list_backups());
    MOLDAU_TRY_ASSIGN(const auto cluster, with_.admin.describe_cluster().get());
    out_.began_ms = with_.wall_ms();
    out_.id = backup_id_at(out_.began_ms);
    out_.cluster_id = cluster.id;
    out_.selection = {options_.topics.begin(), options_.topics.end()};
    if (earlier.empty()) return {};
    if (out_.id <= earlier.back()) {
      return fail(errc::invalid_argument, fmt::format("this machine's clock is behind the backup {}", earlier.back()));
    }
    if (options_.is_full) return {};
    MOLDAU_TRY_ASSIGN(previous_, with_.store.read_catalog(earlier.back()));
    if (previous_.cluster_id == cluster.id) {
      prefer_same_selection(earlier);
      return {};
    }
    return fail(
        errc::inconsistent_cluster_id,
        fmt::format("the newest backup there is of the cluster {}, and this one is {}. Give each cluster a URL of "
                    "its own, or add --full if this cluster replaces the other",
                    previous_.cluster_id, cluster.id));
  }

  /// An earlier backup of the same topics has more to share than the newest. Unreadable ones are passed over.
  void prefer_same_selection(const std::vector<std::string>& earlier) {
    for (auto id = earlier.rbegin() + 1; id != earlier.rend() && previous_.selection != out_.selection; ++id) {
      auto found = with_.store.read_catalog(*id);
      if (found && found->selection == out_.selection && found->cluster_id == out_.cluster_id)
        previous_ = *std::move(found);
    }
  }

  result<void> describe_topics() {
    MOLDAU_TRY_ASSIGN(const auto listed, with_.admin.list_topics().get());
    std::vector<client::config_resource> resources;
    for (const client::listed_topic& one : listed) {
      if (one.is_internal || (!options_.topics.empty() && std::ranges::count(options_.topics, one.name) == 0)) continue;
      out_.topics[one.name] = {.id = one.id,
                               .replication_factor = static_cast<std::int16_t>(one.replication_factor),
                               .partitions = std::vector<saved_partition>(one.partitions)};
      for (std::int32_t i = 0; std::cmp_less(i, one.partitions); ++i)
        partitions_.push_back({one.name, partition_id(i)});
      resources.push_back({.name = one.name});
    }
    for (const std::string& name : options_.topics) {
      if (out_.topics.contains(name)) continue;
      return fail(errc::unknown_topic_or_partition, fmt::format("there is no topic '{}', or it is internal", name));
    }
    if (resources.empty()) {
      if (previous_.topics.empty()) return {};
      return fail(errc::invalid_argument,
                  "the cluster shows no topics, and an empty backup would become the newest. Add --full to write it");
    }
    MOLDAU_TRY_ASSIGN(const auto described, all_outcomes(with_.admin.describe_configs(std::move(resources)).get()));
    for (const auto& [resource, entries] : described) {
      saved_topic& topic = out_.topics.at(resource.name);
      for (const client::config_entry& one : *entries) {
        // A throttle names the brokers of this cluster.
        if (!one.value || one.name.ends_with(".throttled.replicas")) continue;
        if (one.source == client::config_source::topic) topic.settings[one.name] = *one.value;
        if (is_retention_setting(one.name)) topic.retention[one.name] = *one.value;
      }
    }
    return {};
  }

  result<void> describe_acls() {
    auto acls = with_.admin.describe_acls().get();
    if (!acls && acls.error().code == errc::security_disabled) return {};
    if (!acls) return fail(acls.error().code, acls.error().message + "; --no-acls leaves the ACLs out");
    out_.acls = *std::move(acls);
    return {};
  }

  result<void> describe_groups() {
    MOLDAU_TRY_ASSIGN(const auto groups, with_.admin.list_groups().get());
    for (const client::listed_group& one : groups) {
      saved_group group{.is_share_group = one.protocol_type == "share"};
      const auto described = describe_offsets(one.id, group);
      if (!described && described.error().code != errc::group_id_not_found) return described;
      std::erase_if(group.offsets, [&](const auto& position) {
        const auto topic = out_.topics.find(position.first.topic);
        return position.second.offset < offset(0) || topic == out_.topics.end() ||
               std::cmp_greater_equal(position.first.partition.value(), topic->second.partitions.size());
      });
      if (!group.offsets.empty()) out_.groups[one.id] = std::move(group);
    }
    return {};
  }

  result<void> describe_offsets(const std::string& id, saved_group& into) {
    if (!into.is_share_group) {
      MOLDAU_TRY_ASSIGN(into.offsets, with_.admin.group_offsets(id).get());
      // The restored log has other epochs.
      for (auto& [at, position] : into.offsets) position.leader_epoch = no_leader_epoch;
      return {};
    }
    MOLDAU_TRY_ASSIGN(const auto starts, all_outcomes(with_.admin.share_group_offsets(id).get()));
    for (const auto& [at, position] : starts) into.offsets[at] = {.offset = position->start.value_or(no_offset)};
    return {};
  }

  result<void> find_ranges() {
    using client::isolation;
    using client::offset_spec;
    MOLDAU_TRY_ASSIGN(const auto starts,
                      list_offsets(with_.admin, partitions_, offset_spec::earliest(), isolation::read_committed));
    MOLDAU_TRY_ASSIGN(const auto written,
                      list_offsets(with_.admin, partitions_, offset_spec::latest(), isolation::read_uncommitted));
    MOLDAU_TRY_ASSIGN(const auto ends,
                      list_offsets(with_.admin, partitions_, offset_spec::latest(), isolation::read_committed));
    const auto is_cut = [&](const topic_partition& one) { return ends.at(one)->offset < written.at(one)->offset; };
    if (const auto cut = std::ranges::find_if(partitions_, is_cut); cut != partitions_.end()) {
      with_.note(
          fmt::format("the backup of {} partition(s) ends before an open transaction, such as {}-{} at offset {} of {}",
                      std::ranges::count_if(partitions_, is_cut), cut->topic, cut->partition.value(),
                      ends.at(*cut)->offset.value(), written.at(*cut)->offset.value()));
    }
    for (const topic_partition& one : partitions_) {
      saved(one) = {.start = starts.at(one)->offset, .end = std::max(starts.at(one)->offset, ends.at(one)->offset)};
      resume_at_[one] = saved(one).start;
    }
    for (auto& [name, group] : out_.groups) {
      // A `read_uncommitted` consumer can be inside an open transaction.
      for (auto& [at, position] : group.offsets) position.offset = std::min(position.offset, saved(at).end);
    }
    return {};
  }

  /// Whether compaction may have removed a tombstone that was written since the previous backup began. The key's old
  /// value would come back with a restore.
  [[nodiscard]] bool may_miss_tombstones(const std::string& topic) const {
    return std::ranges::any_of(std::array{&previous_, &out_}, [&](const catalog* in) {
      auto retention = in->topics.at(topic).retention;
      return retention["cleanup.policy"].contains("compact") &&
             with_.wall_ms() - previous_.began_ms >=
                 std::strtoll(retention["delete.retention.ms"].c_str(), nullptr, 10);
    });
  }

  result<void> reuse_pieces() {
    if (previous_.topics.empty()) return {};
    MOLDAU_TRY_ASSIGN(const auto stored, with_.store.list_pieces());
    std::map<topic_partition, const saved_partition*> candidates;
    std::map<topic_partition, leader_epoch> epochs;
    for (const topic_partition& one : partitions_) {
      const auto topic = previous_.topics.find(one.topic);
      if (topic == previous_.topics.end() || topic->second.id != out_.topics.at(one.topic).id ||
          topic->second.id.is_zero() ||
          std::cmp_greater_equal(one.partition.value(), topic->second.partitions.size())) {
        continue;
      }
      const saved_partition& before = topic->second.partitions[static_cast<std::size_t>(one.partition.value())];
      const bool is_whole = std::ranges::all_of(before.pieces, [&](const piece& p) { return stored.contains(p.key); });
      if (!is_whole)
        with_.note(fmt::format("objects of {}-{} are missing, so it is copied anew", one.topic, one.partition.value()));
      if (!is_whole || before.last_epoch == no_leader_epoch || before.end > saved(one).end ||
          before.end <= saved(one).start || before.start > saved(one).start) {
        continue;
      }
      if (before.end < saved(one).end && may_miss_tombstones(one.topic)) continue;
      candidates[one] = &before;
      epochs[one] = before.last_epoch;
    }
    MOLDAU_TRY_ASSIGN(const auto epoch_ends, all_outcomes(with_.admin.epoch_ends(std::move(epochs)).get()));
    for (const auto& [one, before] : candidates) {
      // An unclean election has replaced records that the previous backup holds.
      if (epoch_ends.at(one)->leader_epoch != before->last_epoch || epoch_ends.at(one)->end_offset < before->end)
        continue;
      saved_partition& now = saved(one);
      now.last_epoch = before->last_epoch;
      std::ranges::copy_if(before->pieces, std::back_inserter(now.pieces),
                           [&](const piece& p) { return p.end > now.start; });
      resume_at_[one] = before->end;
    }
    return {};
  }

  result<void> copy(worker& by, const topic_partition& of) {
    saved_partition& into = saved(of);
    const bool extends = resume_at_.at(of) > into.start && resume_at_.at(of) < into.end;
    MOLDAU_TRY(copy_from(by, of, resume_at_.at(of)));
    // The backup itself may have taken that long.
    if (!extends || !may_miss_tombstones(of.topic)) return {};
    into.pieces.clear();
    return copy_from(by, of, into.start);
  }

  result<void> copy_from(worker& by, const topic_partition& of, offset from) {
    saved_partition& into = saved(of);
    read_position at{.next = from, .last_epoch = into.last_epoch};
    std::vector<std::byte> batches;
    while (at.next < into.end) {
      const auto got = by.cluster.fetch(of, at.next, fetch_bytes);
      if (!got && got.error().code == errc::offset_out_of_range) {
        MOLDAU_TRY_ASSIGN(const auto start, list_offsets(with_.admin, {of}, client::offset_spec::earliest(),
                                                         client::isolation::read_committed));
        if (start.at(of)->offset <= at.next) return std::unexpected(got.error());
        // Retention has overtaken the backup, which starts where the partition now does.
        at.next = into.start = start.at(of)->offset;
        into.end = std::max(into.end, into.start);
        into.pieces.clear();
        batches.clear();
        continue;
      }
      MOLDAU_TRY(got);
      const offset before = at.next;
      auto taken = take_committed(*got, at, into.end, batches);
      if (taken && at.next == before) taken = fail(errc::corrupt_message, "a fetch has returned no whole batch");
      if (!taken)
        return fail(taken.error().code,
                    fmt::format("{}-{}: {}", of.topic, of.partition.value(), taken.error().message));
      if (batches.empty() || (batches.size() < piece_bytes && at.next < into.end)) continue;
      MOLDAU_TRY_ASSIGN(piece written, by.store.write_piece(out_.id, of, shared_bytes::copy_of(batches)));
      into.pieces.push_back(std::move(written));
      with_.count_copied(batches.size());
      batches.clear();
    }
    into.last_epoch = at.last_epoch;
    return {};
  }

  result<void> check_unchanged() {
    MOLDAU_TRY_ASSIGN(const auto listed, with_.admin.list_topics().get());
    for (const client::listed_topic& one : listed) {
      const auto copied = out_.topics.find(one.name);
      if (copied == out_.topics.end() || copied->second.id == one.id) continue;
      return fail(errc::inconsistent_topic_id,
                  fmt::format("'{}' was re-created during the backup: run it again", one.name));
    }
    MOLDAU_TRY_ASSIGN(const auto stored, with_.store.list_pieces());
    for (const piece& one : out_.pieces()) {
      if (!stored.contains(one.key))
        return fail(errc::not_found, fmt::format("{} was deleted during the backup", one.key));
    }
    return {};
  }

  const surroundings& with_;
  const create_options& options_;
  catalog previous_;
  catalog out_;
  std::vector<topic_partition> partitions_;
  std::map<topic_partition, offset> resume_at_;
};

}  // namespace

result<catalog> create_backup(const surroundings& with, const create_options& options) {
  return backup_run(with, options).run();
}

}  // namespace moldau::backup
