#include "server/broker/share/batch_reads.hpp"

#include <algorithm>
#include <variant>

#include "core/wire/record_batch.hpp"
#include "server/broker/remote_storage.hpp"
#include "server/broker/shard.hpp"
#include "server/broker/wiring/paced_read.hpp"
#include "server/broker/wiring/read_log.hpp"
#include "server/broker/wiring/stall_guard.hpp"
#include "server/replica/partition.hpp"

namespace moldau::broker {
namespace {

result<void> split_batches(const shared_bytes& bytes, std::vector<shared_bytes>& into) {
  wire::batch_iterator batches(bytes);
  for (;;) {
    MOLDAU_TRY_ASSIGN(const auto batch, batches.next());
    if (!batch) return {};
    into.push_back(bytes.slice(batch->bytes()));
  }
}

/// False if the bytes aren't in memory.
result<bool> read_resident_batches(storage::log& log, const storage::read_options& options,
                                   std::vector<shared_bytes>& into) {
  const auto found = log.try_read(options);
  if (!found && found.error().code == errc::would_block) return false;
  if (!found) return std::unexpected(found.error());
  for (const rt::chunk& chunk : found->chunks) {
    if (const auto* cached = std::get_if<shared_bytes>(&chunk)) {
      MOLDAU_TRY(split_batches(*cached, into));
      continue;
    }
    // A range of a file is the only chunk.
    const auto& range = std::get<rt::file_range>(chunk);
    shared_bytes bytes = shared_bytes::allocate(range.size_bytes);
    if (range.source->read_resident(range.position, bytes.writable()).value_or(0) != range.size_bytes) return false;
    MOLDAU_TRY(split_batches(bytes, into));
  }
  return true;
}

}  // namespace

rt::task<result<std::vector<shared_bytes>>> read_batches(shard& at, replica::partition& partition, batch_span wanted) {
  storage::log& log = partition.log();
  std::vector<shared_bytes> out;
  // The batches that lie wholly below the wanted end; without any, the one that crosses it.
  storage::read_options options{.from = wanted.first,
                                .max_bytes = wanted.max_bytes,
                                .min_one_batch = false,
                                .upper_bound = std::min(wanted.wanted_end, wanted.readable_end)};
  for (int step = 0; step < 2 && out.empty(); ++step) {
    options.verifies = true;
    if (partition.is_remote(options.from)) {
      MOLDAU_CO_TRY_ASSIGN(const auto remote, co_await read_remote_records(at, partition, options));
      for (const rt::chunk& one : remote.chunks) MOLDAU_CO_TRY(split_batches(std::get<shared_bytes>(one), out));
    } else {
      if (options.from >= partition.log_start()) options.from = std::max(options.from, log.log_start());
      MOLDAU_CO_TRY_ASSIGN(const bool was_resident, read_resident_batches(log, options, out));
      if (!was_resident) {
        options.is_background = true;
        MOLDAU_CO_TRY(co_await await_read_turn(at, partition, options, wanted.requested));
        const auto bytes = co_await unless_disk_stalls(at, partition, read_log(log, options));
        if (!bytes && partition.is_remote(options.from)) co_return fail(errc::would_block);
        if (!bytes) co_return std::unexpected(bytes.error());
        MOLDAU_CO_TRY(split_batches(*bytes, out));
      }
    }
    options = {.from = wanted.first, .max_bytes = 1, .min_one_batch = true, .upper_bound = wanted.readable_end};
  }
  co_return out;
}

rt::task<result<std::set<offset>>> find_aborted(shard& at, replica::partition& partition,
                                                std::span<const shared_bytes> batches) {
  MOLDAU_CO_TRY_ASSIGN(const auto nearby, co_await find_aborted_transactions(
                                              at, partition, wire::batch_view(batches.front()).base_offset(),
                                              wire::batch_view(batches.back()).next_offset()));
  std::set<offset> out;
  for (const shared_bytes& bytes : batches) {
    const wire::batch_view batch(bytes);
    const auto is_its_producer = [&](const storage::aborted_transaction& one) {
      return one.producer_id == batch.producer_id();
    };
    if (!batch.is_transactional() || std::ranges::none_of(nearby, is_its_producer)) continue;
    // The same producer may have committed transactions in between.
    MOLDAU_CO_TRY_ASSIGN(const auto around, co_await find_aborted_transactions(at, partition, batch.base_offset(),
                                                                               batch.base_offset() + 1));
    if (std::ranges::any_of(around, is_its_producer)) out.insert(batch.base_offset());
  }
  co_return out;
}

}  // namespace moldau::broker
