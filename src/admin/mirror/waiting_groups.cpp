#include "admin/mirror/waiting_groups.hpp"

#include <utility>
#include <vector>

#include "client/concurrently.hpp"

namespace moldau::mirror {
namespace {

/// A healthy application's offsets are in an open transaction only for a moment.
constexpr int open_offsets_probes = 3;
constexpr std::int64_t open_offsets_pause_ms = 150;

rt::task<bool> has_open_offsets(site& source, const std::string& name, const group_offsets& group) {
  if (group.is_share_group) co_return false;
  std::vector<topic_partition> partitions;
  for (const auto& [partition, position] : group.offsets) partitions.push_back(partition);
  // A call that has ended makes no retries.
  const promise<void> ended;
  ended.set(result<void>());
  for (int i = 0; i < open_offsets_probes; ++i) {
    if (i > 0 && !co_await source.sleep_ms(open_offsets_pause_ms)) break;
    const auto stable = co_await client::fetch_committed(source.cluster(), name, partitions, true, ended.token());
    if (stable) co_return false;
  }
  co_return true;
}

}  // namespace

rt::task<transaction_list> describe_unfinished_transactions(site& source) {
  transaction_list out;
  client::transaction_filter unfinished{.states = {"Ongoing", "PrepareCommit", "PrepareAbort"}};
  const auto listed = co_await source.wait(source.admin().list_transactions(std::move(unfinished)));
  if (!listed || listed->empty()) co_return out;
  std::vector<std::string> ids;
  for (const client::listed_transaction& one : *listed) ids.push_back(one.id);
  const auto described = co_await source.wait(source.admin().describe_transactions(std::move(ids)));
  if (!described) co_return out;
  for (const auto& [id, transaction] : *described) {
    if (transaction) out.push_back(*transaction);
  }
  co_return out;
}

rt::task<std::map<std::string, std::string>> find_waiting_groups(site& source, const group_snapshot& groups,
                                                                 const blocked_partitions& blocked,
                                                                 const transaction_list& unfinished) {
  std::map<std::string, std::string> out;
  if (blocked.empty() || groups.groups.empty()) co_return out;
  std::map<std::string, topic_partition> writers;
  for (const client::described_transaction& transaction : unfinished) {
    for (const topic_partition& one : transaction.partitions) {
      if (blocked.contains(one)) writers[transaction.id] = one;
    }
  }
  co_await client::for_each_concurrently(groups.groups, [&](const auto& entry) -> rt::task<void> {
    const std::string& name = entry.first;
    const auto& offsets = entry.second.offsets;
    for (const auto& [partition, cause] : blocked) {
      const auto read = offsets.lower_bound({partition.topic, partition_id(0)});
      const bool is_read = read != offsets.end() && read->first.topic == partition.topic;
      if (is_read || partition.topic.starts_with(name + "-")) out.try_emplace(name, cause);
    }
    for (const auto& [id, partition] : writers) {
      if (id.starts_with(name)) out.try_emplace(name, blocked.at(partition));
    }
    if (out.contains(name)) co_return;
    if (co_await has_open_offsets(source, name, entry.second)) out[name] = "it has offsets in an open transaction";
  });
  co_return out;
}

}  // namespace moldau::mirror
