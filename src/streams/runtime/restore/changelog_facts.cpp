#include "streams/runtime/restore/changelog_facts.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <utility>

#include "streams/state/replaced_rows.hpp"

namespace moldau::streams {
namespace {

/// The brokers' default for `delete.retention.ms`.
constexpr std::int64_t usual_tombstone_retention_ms = 86'400'000;

}  // namespace

std::optional<std::int64_t> tombstone_retention_of(const result<std::vector<client::config_entry>>& configs) {
  std::int64_t retention_ms = usual_tombstone_retention_ms;
  // The application may lack the right to read them.
  if (!configs) return retention_ms;
  for (const client::config_entry& each : *configs) {
    if (!each.value) continue;
    if (each.name == "cleanup.policy" && !each.value->contains("compact")) return std::nullopt;
    if (each.name == "delete.retention.ms") {
      std::from_chars(each.value->data(), each.value->data() + each.value->size(), retention_ms);
    }
  }
  return retention_ms;
}

std::optional<std::string> why_stale(const store_checkpoint& checkpoint, const changelog_facts& changelog,
                                     std::int64_t now_ms) {
  if (checkpoint.position == 0) return std::nullopt;
  if (checkpoint.changelog_id != topic_id() && changelog.id != topic_id() && checkpoint.changelog_id != changelog.id) {
    return "belongs to a changelog that has been deleted";
  }
  if (checkpoint.position > changelog.end || checkpoint.position < changelog.begin) {
    return fmt::format("stands at offset {} of its changelog, which goes from {} to {}", checkpoint.position,
                       changelog.begin, changelog.end);
  }
  // Half of the retention is left for the restore, and for clocks that differ.
  if (checkpoint.position < changelog.end && changelog.tombstone_retention_ms &&
      now_ms - checkpoint.in_sync_ms > *changelog.tombstone_retention_ms / 2) {
    return fmt::format(
        "is {} s old, so compaction may have removed deletions that it lacks (delete.retention.ms is {})",
        (now_ms - checkpoint.in_sync_ms) / 1'000, *changelog.tombstone_retention_ms);
  }
  return std::nullopt;
}

void add_changelogs(const application_plan& plan, task_id task, std::set<topic_partition>& to) {
  for (const store_spec* store : plan.stores_of(task)) {
    std::string topic = plan.changelog_of(*store);
    if (!topic.empty()) to.insert({std::move(topic), partition_id(task.partition)});
  }
}

rt::task<result<changelog_map>> inspect_changelogs(client::admin& admin, client::consumer& reader,
                                                   client::isolation level, std::set<topic_partition> partitions,
                                                   std::stop_token stop) {
  changelog_map out;
  if (partitions.empty()) co_return out;
  const std::vector<topic_partition> changelogs(partitions.begin(), partitions.end());
  std::vector<std::string> topics;
  std::vector<client::config_resource> resources;
  for (const topic_partition& each : changelogs) {
    if (!topics.empty() && topics.back() == each.topic) continue;
    topics.push_back(each.topic);
    resources.push_back({.name = each.topic});
  }
  MOLDAU_CO_TRY_ASSIGN(const auto described, co_await admin.describe_topics(topics).stopped_by(stop));
  for (const auto& [name, topic] : described) {
    if (!topic) co_return fail(topic.error().code, fmt::format("changelog {}: {}", name, topic.error().message));
  }
  MOLDAU_CO_TRY_ASSIGN(const auto configs, co_await admin.describe_configs(resources).stopped_by(stop));
  MOLDAU_CO_TRY_ASSIGN(const auto begins, co_await reader.beginning_offsets(changelogs).stopped_by(stop));
  MOLDAU_CO_TRY_ASSIGN(const auto readable_ends, co_await reader.end_offsets(changelogs).stopped_by(stop));
  std::map<topic_partition, offset> ends = readable_ends;
  if (level == client::isolation::read_committed) {
    // Committed changes may lie behind a dead owner's open transaction, so the restore goes up to the high watermark.
    std::map<topic_partition, client::offset_spec> latest;
    for (const topic_partition& each : changelogs) latest[each] = client::offset_spec::latest();
    MOLDAU_CO_TRY_ASSIGN(const auto listed, co_await admin.list_offsets(latest).stopped_by(stop));
    for (const auto& [partition, end] : listed) {
      if (!end) co_return std::unexpected(end.error());
      ends[partition] = end->offset;
    }
  }
  for (const topic_partition& each : changelogs) {
    const auto& settings = configs.at({.name = each.topic});
    if (!settings && settings.error().retriable()) co_return std::unexpected(settings.error());
    out[each] = {.id = described.at(each.topic)->id,
                 .begin = begins.at(each).value(),
                 .end = ends.at(each).value(),
                 .has_open_transaction = readable_ends.at(each) < ends.at(each),
                 .tombstone_retention_ms = tombstone_retention_of(settings)};
  }
  co_return out;
}

result<void> check_changelog_ends(const application_plan& plan, task_id task, const changelog_map& changelogs,
                                  const program_facts& committed) {
  for (const store_spec* store : plan.stores_of(task)) {
    const std::string topic = plan.changelog_of(*store);
    if (topic.empty() || !store->source_topic.empty() || holds_replaced_rows(*store)) continue;
    const std::int64_t end = changelogs.at({topic, partition_id(task.partition)}).end;
    const std::int64_t needed = committed.of(store->name).changelog_end;
    if (end >= needed && !committed.of(store->name).has_lost_changelog) continue;
    const std::string finding =
        end >= needed ? "was deleted or truncated during an earlier run"
                      : fmt::format("ends at offset {}, but had reached {} at the last commit", end, needed);
    return fail(errc::offset_out_of_range,
                fmt::format("store {0} has lost rows: its changelog {1}-{2} {3}. Stop all instances. Then `moldau "
                            "streams reset {4} --execute` starts over, and `moldau group reset {4} --to +0 "
                            "--accept-state-loss --execute` accepts the loss",
                            store->name, topic, task.partition, finding, plan.application_id));
  }
  return {};
}

void warn_of_lost_starts(const thread_services& with, live_task& task, const changelog_map& changelogs,
                         const program_facts& committed) {
  for (const auto& [name, store] : task.logged_stores()) {
    const std::int64_t begin = changelogs.at(store.changelog).begin;
    if (store.checkpoint.position > 0 || begin == 0 || store.is_input) continue;
    if (holds_replaced_rows(with.plan.parts().stores.at(name))) continue;
    // Retention deletes the windows that have expired, but the latest ones were still needed.
    const std::int64_t end = committed.of(name).changelog_end;
    if (store.expires && (end == 0 || begin < end)) continue;
    with.warn(
        "store {} may lack rows, because {}-{} has lost its records before offset {}. If the input still has them, "
        "stop all instances and run `moldau streams reset {} --execute`",
        name, store.changelog.topic, store.changelog.partition.value(), begin, with.plan.application_id);
  }
}

result<std::optional<std::string>> plan_restore(live_task& task, const changelog_map& changelogs,
                                                const std::map<topic_partition, client::committed_offset>& committed,
                                                std::int64_t now_ms, std::int64_t age_max_ms) {
  std::map<std::string, changelog_facts> checked;
  for (const auto& [name, store] : task.logged_stores()) {
    changelog_facts& changelog = checked[name] = changelogs.at(store.changelog);
    const store_checkpoint& checkpoint = store.checkpoint;
    if (store.is_input) {
      const auto start = committed.find(store.changelog);
      if (start == committed.end())
        return fail(errc::unknown_topic_or_partition, "the topic of its table isn't assigned");
      changelog.end = std::min(changelog.end, start->second.offset.value());
    } else if (changelog.has_open_transaction && checkpoint.position == changelog.end + 1) {
      return fail(errc::request_timed_out, fmt::format("the last commit of store {} has no marker yet", name));
    }
    std::optional<std::string> why = why_stale(checkpoint, changelog, now_ms);
    if (checkpoint.position > 0 && age_max_ms >= 0 && now_ms - checkpoint.in_sync_ms > age_max_ms) {
      why = "is older than state.cleanup.dir.max.age.ms";
    }
    if (why) return std::optional(fmt::format("store {} {}", name, *why));
  }
  for (auto& [name, store] : task.logged_stores()) {
    const changelog_facts& changelog = checked.at(name);
    store_checkpoint& checkpoint = store.checkpoint;
    if (checkpoint.position == 0) checkpoint.in_sync_ms = now_ms;
    checkpoint.changelog_id = changelog.id;
    store.restore_from = checkpoint.position = std::max(checkpoint.position, changelog.begin);
    store.restore_end = changelog.end;
  }
  return std::optional<std::string>();
}

}  // namespace moldau::streams
