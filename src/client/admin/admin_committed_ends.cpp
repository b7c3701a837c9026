#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <set>

#include "client/admin/admin_impl.hpp"
#include "client/admin/committed_ends.hpp"
#include "client/cluster/offset_calls.hpp"
#include "client/consumer/consumer_partition.hpp"
#include "client/consumer/fetch_answer.hpp"
#include "core/wire/protocol/fetch_request.hpp"
#include "core/wire/record_batch.hpp"
#include "core/wire/record_control.hpp"
#include "core/wire/record_reader.hpp"

namespace moldau::client {
namespace {

using partition_ends = std::map<topic_partition, offset>;

/// The batches from a partition's last stable offset to its high watermark, as far as they have been scanned.
struct unstable_tail {
  offset begin = no_offset;
  offset next = no_offset;
  offset end = no_offset;
  /// The producer of the transaction at `begin`.
  producer_id blocker = no_producer_id;
  /// The producers whose transactions have records, and no marker yet.
  std::set<producer_id> open = {};
  bool has_committed_records = false;

  [[nodiscard]] bool is_judged() const { return has_committed_records || next >= end; }
};
using unstable_tails = std::map<topic_partition, unstable_tail>;

bool is_abort_marker(const wire::batch_view& batch) {
  wire::codec_context codecs;
  auto reader = wire::record_reader::open(batch, codecs);
  record_view marker;
  if (!reader || !reader->next(marker).value_or(false)) return false;
  const auto type = wire::decode_control_key(marker.key);
  return type && *type == wire::control_record_type::abort;
}

result<unstable_tail> scan_tail_batches(unstable_tail tail, bytes_view records) {
  wire::batch_iterator batches(records);
  while (!tail.is_judged()) {
    MOLDAU_TRY_ASSIGN(const auto batch, batches.next());
    if (!batch) break;
    tail.next = std::max(tail.next, batch->next_offset());
    if (batch->is_legacy() || !batch->is_transactional()) {
      tail.has_committed_records = true;
    } else if (batch->is_control()) {
      tail.has_committed_records = tail.open.erase(batch->producer_id()) > 0 && !is_abort_marker(*batch);
    } else {
      if (tail.blocker == no_producer_id) tail.blocker = batch->producer_id();
      tail.open.insert(batch->producer_id());
    }
  }
  return tail;
}

/// Scans the next part of each tail, with one fetch.
rt::task<result<outcomes<topic_partition, unstable_tail>>> fetch_tails(peer::connection& leader,
                                                                       const unstable_tails& tails) {
  constexpr std::int32_t partition_bytes = 1 << 20;
  wire::protocol::fetch_request request{.max_wait_ms = 100, .min_bytes = 1, .max_bytes = 16 * partition_bytes};
  outcomes<topic_partition, unstable_tail> out;
  for (const auto& [partition, tail] : tails) {
    if (request.topics.empty() || request.topics.back().topic != partition.topic)
      request.topics.emplace_back().topic = partition.topic;
    request.topics.back().partitions.push_back(
        {.partition = partition.partition, .fetch_offset = tail.next, .partition_max_bytes = partition_bytes});
    out[partition] = tail;
  }
  MOLDAU_CO_TRY_ASSIGN(const auto response, co_await leader.call<wire::protocol::fetch_response>(
                                                std::move(request), {.version_max = fetch_by_name_version_max}));
  if (response->error_code != errc::none) co_return fail(response->error_code);
  for (const auto& topic : response->responses) {
    for (const auto& data : topic.partitions) {
      const auto asked = tails.find({std::string(topic.topic), data.partition_index});
      if (asked == tails.end()) continue;
      if (data.error_code == errc::none) {
        out[asked->first] = scan_tail_batches(asked->second, data.records.bytes());
      } else if (data.error_code != errc::offset_out_of_range) {
        // After a deletion of records, the next round has another last stable offset.
        out[asked->first] = std::unexpected(partition_error(data.error_code, asked->first));
      }
    }
  }
  co_return out;
}

/// Returns whether a tail has advanced.
rt::task<result<bool>> scan_tails(std::shared_ptr<cluster> of, unstable_tails& tails, call_token call) {
  unstable_tails unjudged = tails;
  std::erase_if(unjudged, [](const auto& entry) { return entry.second.is_judged(); });
  if (unjudged.empty()) co_return false;
  const auto scanned = co_await ask_leaders<unstable_tail, unstable_tail>(of, std::move(unjudged), fetch_tails, call);
  MOLDAU_CO_TRY(first_failure(scanned));
  bool has_advanced = false;
  for (const auto& [partition, tail] : scanned) {
    has_advanced |= tail->next > tails.at(partition).next;
    tails.at(partition) = *tail;
  }
  co_return has_advanced;
}

rt::task<result<partition_ends>> list_partition_ends(std::shared_ptr<cluster> of,
                                                     const std::vector<topic_partition>& partitions, isolation level,
                                                     call_token call) {
  std::map<topic_partition, std::int64_t> times;
  for (const topic_partition& partition : partitions) times[partition] = latest_time;
  MOLDAU_CO_TRY_ASSIGN(const auto listed, co_await list_offsets(of, std::move(times), level, call));
  MOLDAU_CO_TRY(first_failure(listed));
  partition_ends out;
  for (const auto& [partition, end] : listed) out[partition] = end->offset;
  co_return out;
}

/// Keeps the scans of the partitions whose last stable offset hasn't moved. A tail without committed records stays so
/// when it shrinks.
void update_tails(unstable_tails& tails, const partition_ends& stable, const partition_ends& written) {
  for (const auto& [partition, begin] : stable) {
    if (begin >= written.at(partition)) {
      tails.erase(partition);
      continue;
    }
    unstable_tail& tail = tails[partition];
    if (tail.begin != begin && (tail.begin == no_offset || tail.has_committed_records || !tail.is_judged()))
      tail = {.begin = begin, .next = begin, .end = written.at(partition)};
  }
}

/// A producer learns that its commit has succeeded before the partitions get their markers.
void note_decided_commits(unstable_tails& tails, const std::vector<listed_transaction>& committing) {
  for (auto& [partition, tail] : tails) {
    tail.has_committed_records |= std::ranges::any_of(
        committing, [&](const listed_transaction& one) { return tail.open.contains(one.producer); });
  }
}

error describe_blocked_partition(const topic_partition& partition, const unstable_tail& tail,
                                 const std::vector<listed_transaction>& owners) {
  const std::string place = fmt::format("partition {} of '{}'", partition.partition.value(), partition.topic);
  const std::string_view effect = tail.has_committed_records ? "hides" : "may hide";
  if (owners.empty()) {
    return {errc::concurrent_transactions,
            fmt::format("an open transaction of producer {0} {1} committed records in {2}, from offset {3} on\n"
                        "  try again when it has ended, or wait longer with --timeout; 'moldau transaction list "
                        "--producer-id {0}' names it. If that lists none, run 'moldau transaction abort -t {4} -p {5} "
                        "--start-offset {3}'",
                        tail.blocker.value(), effect, place, tail.begin.value(), partition.topic,
                        partition.partition.value())};
  }
  return {errc::concurrent_transactions,
          fmt::format("the open transaction '{0}' {1} committed records in {2}, from offset {3} on\n"
                      "  try again when it has ended, or wait longer with --timeout; if its producer is gone, run "
                      "'moldau transaction abort {0}'",
                      owners.front().id, effect, place, tail.begin.value())};
}

}  // namespace

rt::task<result<partition_ends>> admin::impl::committed_ends(call_token call, std::vector<topic_partition> partitions) {
  const auto self = shared_from_this();
  constexpr std::chrono::milliseconds pause(20);
  const auto hides_records = [](const auto& entry) {
    return entry.second.has_committed_records || !entry.second.is_judged();
  };
  MOLDAU_CO_TRY_ASSIGN(const partition_ends written,
                       co_await list_partition_ends(cluster_, partitions, isolation::read_uncommitted, call));
  const retry_timer timer(*cluster_, cluster_->options().api_timeout_ms / 3);
  unstable_tails tails;
  while (true) {
    // The high watermarks would be no ends: they may lie within transactions that commit meanwhile.
    MOLDAU_CO_TRY_ASSIGN(partition_ends stable,
                         co_await list_partition_ends(cluster_, partitions, isolation::read_committed, call));
    update_tails(tails, stable, written);
    if (std::ranges::none_of(tails, hides_records)) co_return stable;
    const bool is_over = timer.is_over();
    MOLDAU_CO_TRY_ASSIGN(const bool has_advanced, co_await scan_tails(cluster_, tails, call));
    const auto blocked = std::ranges::find_if(tails, hides_records);
    // Only with the right Describe on a transactional id do the coordinators list it.
    transaction_filter filter;
    if (blocked == tails.end()) {
      filter.states = {"PrepareCommit"};
      const auto committing = co_await list_transactions(call, std::move(filter));
      if (committing) note_decided_commits(tails, *committing);
    } else if (is_over) {
      filter.states = {"Ongoing", "PrepareCommit", "PrepareAbort"};
      filter.producers = {blocked->second.blocker};
      const auto owners = co_await list_transactions(call, std::move(filter));
      co_return std::unexpected(describe_blocked_partition(blocked->first, blocked->second,
                                                           owners.value_or(std::vector<listed_transaction>())));
    } else if (!has_advanced) {
      const bool is_open = co_await cluster_->nap(pause);
      if (!is_open || call.is_cancelled()) co_return fail(errc::cancelled);
    }
  }
}

async<partition_ends> committed_ends(admin& with, std::vector<topic_partition> partitions) {
  const auto& body = admin::impl::behind(with);
  return body->home().start<partition_ends>([self = body, partitions = std::move(partitions)](call_token call) {
    return self->committed_ends(std::move(call), partitions);
  });
}

}  // namespace moldau::client
