#include "server/tiering/remote_reader.hpp"

#include <algorithm>
#include <chrono>
#include <limits>
#include <tuple>
#include <utility>

#include "core/wire/record_batch.hpp"
#include "core/wire/record_search.hpp"
#include "server/broker/wiring/read_log.hpp"

namespace moldau::tiering {
namespace {

/// Several requests must be in flight, because one connection to a store is slower than a consumer.
constexpr std::size_t requests_ahead = 6;
constexpr std::size_t chunks_read_ahead = requests_ahead * chunks_per_request;
constexpr std::ptrdiff_t manifests_read_ahead = 12;
constexpr std::int64_t any_timestamp = std::numeric_limits<std::int64_t>::min();
/// Room in the cache and the retry of a failed download come with time alone, which wakes nobody.
constexpr auto cache_poll_time = std::chrono::milliseconds(250);

/// Appends the wanted batches of a chunk as one slice. Returns whether the chunk has no more.
result<bool> take_batches(const shared_bytes& batches, const storage::read_options& wanted,
                          storage::read_result& into) {
  std::size_t first = 0;
  std::size_t end = 0;
  while (end < batches.size()) {
    MOLDAU_TRY_ASSIGN(const wire::batch_view batch, wire::first_batch(batches.view().subspan(end)));
    if (batch.last_offset() < wanted.from) {
      first = end += batch.size_bytes();
      continue;
    }
    const std::uint64_t taken = into.size_bytes + end - first;
    const bool fits = taken + batch.size_bytes() <= wanted.max_bytes || (taken == 0 && wanted.min_one_batch);
    if (!fits || batch.last_offset() >= wanted.upper_bound) break;
    end += batch.size_bytes();
  }
  if (end > first) into.chunks.emplace_back(batches.slice(first, end - first));
  into.size_bytes += end - first;
  return end == batches.size();
}

/// Blocks.
result<std::optional<wire::timestamp_offset>> search_chunk(bytes_view batches, std::int64_t timestamp_ms, offset from) {
  wire::codec_context codecs;
  wire::batch_iterator walk(batches);
  while (true) {
    MOLDAU_TRY_ASSIGN(const auto batch, walk.next());
    if (!batch) return std::nullopt;
    if (batch->max_timestamp_ms() < timestamp_ms || batch->last_offset() < from) continue;
    MOLDAU_TRY_ASSIGN(const auto found, wire::first_since(*batch, timestamp_ms, from, codecs));
    if (found) return found;
  }
}

}  // namespace

result<std::optional<remote_reader::place>> remote_reader::locate(const replica::partition& partition, offset from,
                                                                  std::int64_t timestamp_ms) {
  const metadata::remote_log& remote = *partition.remote();
  for (auto segment = remote.find(from); segment != remote.segments.end(); ++segment) {
    if (segment->size_bytes == 0 || segment->max_timestamp_ms < timestamp_ms) continue;
    MOLDAU_TRY_ASSIGN(auto described, cache_.find_manifest(partition, *segment));
    const auto& chunks = described->chunks;
    const auto in = std::find_if(std::ranges::upper_bound(chunks, from, {}, &chunk::end), chunks.end(),
                                 [&](const chunk& one) { return one.max_timestamp_ms >= timestamp_ms; });
    if (in != chunks.end()) return place{segment, std::move(described), in};
  }
  return std::nullopt;
}

bool remote_reader::advance(const replica::partition& partition, place& at) {
  if (at.in->end >= partition.log().log_start()) return false;
  if (++at.in != at.described->chunks.end()) return true;
  if (++at.segment == partition.remote()->segments.end()) return false;
  const auto described = cache_.find_manifest(partition, *at.segment);
  if (!described || (*described)->chunks.empty()) return false;
  at.described = *described;
  at.in = at.described->chunks.begin();
  // Small segments have one chunk each, and their manifests would arrive one after another.
  const auto later = std::min(partition.remote()->segments.end() - at.segment, manifests_read_ahead);
  for (std::ptrdiff_t i = 1; i < later && at.described->chunks.size() == 1; ++i) {
    cache_.prefetch_manifest(partition, at.segment[i]);
  }
  return true;
}

void remote_reader::read_ahead(const replica::partition& partition, place from, std::size_t chunks_max) {
  const std::uint64_t share_bytes = cache_.prefetch_share_bytes(partition.id());
  // A small share is still divided into several requests.
  const std::size_t request_chunks = std::clamp<std::size_t>(share_bytes / chunk_bytes / 4, 1, chunks_per_request);
  std::uint64_t ahead_bytes = 0;
  for (std::size_t count = 0; count < chunks_max && ahead_bytes < share_bytes && advance(partition, from);) {
    auto end = from.in + 1;
    if (!cache_.touch(partition, *from.segment, *from.in)) {
      while (end != from.described->chunks.end() && std::cmp_less(end - from.in, request_chunks) &&
             (end - 1)->end < partition.log().log_start() && !cache_.touch(partition, *from.segment, *end)) {
        ++end;
      }
      if (!cache_.prefetch(partition, *from.segment, {from.in, end})) return;
    }
    const std::span<const chunk> covered(from.in, end);
    count += covered.size();
    ahead_bytes += size_bytes_of(covered);
    from.in = end - 1;
  }
}

result<std::optional<storage::read_result>> remote_reader::try_read(const replica::partition& partition,
                                                                    storage::read_options wanted) {
  storage::read_result out;
  std::optional<place> last;
  // A reader that stays within one chunk may only want a few records.
  std::size_t chunks_ahead = chunks_per_request;
  for (bool is_used_up = true; is_used_up;) {
    const auto found = locate(partition, wanted.from, any_timestamp);
    if (found && !*found && !last) return std::nullopt;
    result<shared_bytes> batches = fail(errc::would_block);
    if (!found) {
      batches = std::unexpected(found.error());
    } else if (*found) {
      batches = cache_.find_chunk(partition, *(*found)->segment, *(*found)->in);
    }
    if (!batches && !last) return std::unexpected(std::move(batches).error());
    if (!batches) break;
    last = **found;
    MOLDAU_TRY_ASSIGN(is_used_up, take_batches(*batches, wanted, out));
    if (is_used_up) {
      cache_.release(partition, *last->segment, *last->in);
      chunks_ahead = chunks_read_ahead;
    }
    wanted.from = last->in->end;
  }
  if (out.size_bytes > 0) read_ahead(partition, *std::move(last), chunks_ahead);
  return out;
}

rt::task<result<void>> remote_reader::wait(const replica::partition& partition, const error& why,
                                           rt::time_point deadline) {
  if (why.code != errc::would_block || core_.world().now() >= deadline) co_return std::unexpected(why);
  if (!partition.closed() && !core_.shard().stopping()) {
    const auto waited =
        co_await core_.wait_for(partition.id(), std::min(deadline, core_.world().now() + cache_poll_time));
    if (waited && !partition.closed() && partition.leads()) co_return result<void>();
  }
  co_return fail(errc::not_leader_or_follower);
}

rt::task<result<storage::read_result>> remote_reader::read(replica::partition& partition, storage::read_options wanted,
                                                           rt::time_point deadline) {
  while (true) {
    if (wanted.from < partition.log_start()) co_return fail(errc::offset_out_of_range);
    if (wanted.from >= wanted.upper_bound) co_return storage::read_result();
    auto found = try_read(partition, wanted);
    if (found && *found) co_return **std::move(found);
    if (found) break;
    MOLDAU_CO_TRY(co_await wait(partition, found.error(), deadline));
  }
  // The topic was compacted once, and the last remote segment ends with a gap.
  wanted.from = std::max(wanted.from, partition.log().log_start());
  const auto local = co_await broker::read_log(partition.log(), wanted);
  if (wanted.from < partition.log().log_start()) co_return fail(errc::would_block);
  MOLDAU_CO_TRY(local);
  storage::read_result out{.chunks = {}, .size_bytes = local->size()};
  if (!local->empty()) out.chunks.emplace_back(*local);
  co_return out;
}

rt::task<result<std::vector<storage::aborted_transaction>>> remote_reader::aborted_transactions(
    replica::partition& partition, offset from, offset to, rt::time_point deadline) {
  while (true) {
    // Nothing suspends between the two tiers, so no segment can move from one to the other unseen.
    MOLDAU_CO_TRY_ASSIGN(auto out, co_await partition.log().aborted_transactions(from, to));
    if (from < partition.log_start() && to <= partition.log_start()) co_return fail(errc::offset_out_of_range);
    std::optional<error> missing;
    const metadata::remote_log& remote = *partition.remote();
    for (auto segment = remote.find(from); segment != remote.segments.end(); ++segment) {
      if (segment->aborted_from >= to) continue;
      const auto described = cache_.find_manifest(partition, *segment);
      if (!described) {
        if (!missing || missing->code == errc::would_block) missing = described.error();
        continue;
      }
      for (const storage::aborted_entry& one : (*described)->aborted) {
        if (one.last_offset >= from && one.first_offset < to) out.push_back({one.producer_id, one.first_offset});
      }
    }
    if (!missing) {
      std::ranges::sort(out, {}, [](const auto& one) { return std::pair(one.first_offset, one.producer_id); });
      out.erase(std::ranges::unique(out).begin(), out.end());
      co_return out;
    }
    MOLDAU_CO_TRY(co_await wait(partition, *missing, deadline));
  }
}

rt::task<result<std::optional<storage::timestamp_offset>>> remote_reader::offset_for_timestamp(
    replica::partition& partition, std::int64_t timestamp_ms, rt::time_point deadline) {
  offset from(0);
  while (true) {
    from = std::max(from, partition.log_start());
    const offset local_start = partition.log().log_start();
    // The iterators of a place point into it.
    const auto remote = partition.remote();
    result<std::optional<place>> found = std::nullopt;
    if (from < local_start) found = locate(partition, from, timestamp_ms);
    if (found && (!*found || (*found)->segment->base >= local_start)) {
      auto local = co_await partition.log().offset_for_timestamp(timestamp_ms);
      if (partition.log().log_start() != local_start) continue;
      // This replica may not have deleted yet as much as the metadata says.
      if (local && *local && (*local)->offset < from) co_return fail(errc::offset_not_available);
      co_return local;
    }
    result<shared_bytes> batches =
        found ? cache_.find_chunk(partition, *(*found)->segment, *(*found)->in) : std::unexpected(found.error());
    if (!batches) {
      MOLDAU_CO_TRY(co_await wait(partition, batches.error(), deadline));
      continue;
    }
    cache_.release(partition, *(*found)->segment, *(*found)->in);
    MOLDAU_CO_TRY_ASSIGN(const auto record,
                         co_await core_.world().offload([&] { return search_chunk(*batches, timestamp_ms, from); }));
    if (record) {
      co_return storage::timestamp_offset{record->timestamp_ms, record->offset, partition.epoch_at(record->offset)};
    }
    from = (*found)->in->end;
  }
}

}  // namespace moldau::tiering
