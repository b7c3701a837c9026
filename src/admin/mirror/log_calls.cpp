#include "admin/mirror/log_calls.hpp"

#include <algorithm>
#include <utility>

#include "core/wire/restored_batches.hpp"

namespace moldau::mirror {
namespace {

rt::task<result<partition_outcomes<log_tail>>> fetch_last_batches(peer::connection& to,
                                                                  std::map<topic_partition, log_tail> of) {
  partition_outcomes<log_tail> out;
  for (auto& [partition, tail] : of) {
    const copy::batch_query query{.from = tail.end - 1, .level = client::isolation::read_uncommitted};
    const auto got = co_await copy::send_fetch(to, partition, query);
    const auto batch = got ? wire::first_batch(got->bytes) : std::unexpected(got.error());
    if (!batch) {
      out[partition] = std::unexpected(batch.error());
      continue;
    }
    tail.last = copy::fingerprint::of_copy(*batch);
    // The log may have grown, and compaction may have removed the batch that was its last.
    tail.end = tail.last->end;
    out[partition] = tail;
  }
  co_return out;
}

}  // namespace

std::vector<topic_partition> partitions_of(const std::string& topic, std::size_t count) {
  std::vector<topic_partition> out;
  for (std::int32_t i = 0; std::cmp_less(i, count); ++i) out.push_back({topic, partition_id(i)});
  return out;
}

rt::task<partition_outcomes<offset>> list_offsets(site& at, std::vector<topic_partition> of, client::offset_spec which,
                                                  persistence how, client::isolation level) {
  std::map<topic_partition, std::int64_t> times;
  for (const topic_partition& one : of) times[one] = which.timestamp_ms;
  const auto listed = co_await client::list_offsets(at.cluster(), std::move(times), level, {}, how);
  partition_outcomes<offset> out;
  for (const topic_partition& one : of) {
    if (listed && listed->at(one)) {
      out[one] = listed->at(one)->offset;
    } else {
      out[one] = std::unexpected(at.named(listed ? listed->at(one).error() : listed.error()));
    }
  }
  co_return out;
}

rt::task<result<offset>> find_offset(site& at, topic_partition of, client::offset_spec which) {
  std::vector<topic_partition> one{of};
  co_return (co_await list_offsets(at, std::move(one), which, persistence::until_timeout)).at(of);
}

rt::task<partition_outcomes<log_tail>> read_tails(site& at, std::vector<topic_partition> of, persistence how) {
  const auto starts = co_await list_offsets(at, of, client::offset_spec::earliest(), how);
  partition_outcomes<log_tail> out;
  for (const auto& [partition, start] : starts) {
    if (!start) out[partition] = std::unexpected(start.error());
  }
  std::erase_if(of, [&](const topic_partition& one) { return out.contains(one); });
  const auto ends = co_await list_offsets(at, of, client::offset_spec::latest(), how);
  std::map<topic_partition, log_tail> filled;
  for (const auto& [partition, end] : ends) {
    if (!end) {
      out[partition] = std::unexpected(end.error());
      continue;
    }
    out[partition] = log_tail{*starts.at(partition), *end};
    if (!out[partition]->is_empty()) filled[partition] = *out[partition];
  }
  const auto lasts =
      co_await client::ask_leaders<log_tail, log_tail>(at.cluster(), std::move(filled), fetch_last_batches, {}, how);
  for (const auto& [partition, tail] : lasts) out[partition] = tail ? tail : std::unexpected(at.named(tail.error()));
  co_return out;
}

rt::task<partition_outcomes<void>> append_batches(site& to, std::map<topic_partition, bytes_view> appends,
                                                  persistence how) {
  // The broker gives up first, so that one partition without its followers doesn't close the connection.
  const std::int64_t timeout_ms = to.cluster()->options().request_timeout_ms / 2;
  auto out = co_await copy::send_appends(to.cluster(), std::move(appends), wire::mirrored_batches_tag, timeout_ms, how);
  for (auto& [partition, done] : out) {
    if (!done) done = std::unexpected(to.named(done.error()));
  }
  co_return out;
}

rt::task<result<copy::fetched_batches>> site_log::fetch(offset from, offset until) {
  constexpr std::int32_t scan_bytes = 1 << 20;
  const copy::batch_query query{
      .from = from, .max_bytes = from == until - 1 ? 1 : scan_bytes, .level = level_, .may_be_at_end = true};
  auto got = co_await copy::fetch_batches(site_.cluster(), partition(), query);
  if (!got) co_return std::unexpected(named(got.error()));
  co_return got;
}

rt::task<partition_outcomes<void>> probe_leaders(site& at, std::map<topic_partition, offset> ends) {
  std::map<topic_partition, std::vector<std::byte>> fields;
  std::map<topic_partition, bytes_view> appends;
  for (const auto& [partition, end] : ends) appends[partition] = fields[partition] = begin_append(end);
  co_return co_await append_batches(at, std::move(appends), persistence::once);
}

}  // namespace moldau::mirror
