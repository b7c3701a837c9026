#include "broker/share/batch_reads.hpp"

#include <algorithm>
#include <variant>

#include "broker/wiring/read_log.hpp"
#include "wire/record_batch.hpp"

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

rt::task<result<std::vector<shared_bytes>>> read_batches(rt::world& world, storage::log& log, batch_span wanted) {
  std::vector<shared_bytes> out;
  // The batches that lie wholly below the wanted end; without any, the one that crosses it.
  storage::read_options options{.from = wanted.first,
                                .max_bytes = wanted.max_bytes,
                                .min_one_batch = false,
                                .upper_bound = std::min(wanted.wanted_end, wanted.readable_end)};
  for (int step = 0; step < 2 && out.empty(); ++step) {
    MOLDAU_CO_TRY_ASSIGN(const bool was_resident, read_resident_batches(log, options, out));
    if (!was_resident) {
      MOLDAU_CO_TRY_ASSIGN(const shared_bytes bytes, co_await read_log(world, log, options));
      MOLDAU_CO_TRY(split_batches(bytes, out));
    }
    options = {.from = wanted.first, .max_bytes = 1, .min_one_batch = true, .upper_bound = wanted.readable_end};
  }
  co_return out;
}

rt::task<result<std::set<offset>>> find_aborted(storage::log& log, std::span<const shared_bytes> batches) {
  MOLDAU_CO_TRY_ASSIGN(const auto nearby,
                       co_await log.aborted_transactions(wire::batch_view(batches.front()).base_offset(),
                                                         wire::batch_view(batches.back()).next_offset()));
  std::set<offset> out;
  for (const shared_bytes& bytes : batches) {
    const wire::batch_view batch(bytes);
    const auto is_its_producer = [&](const storage::aborted_transaction& one) {
      return one.producer_id == batch.producer_id();
    };
    if (!batch.is_transactional() || std::ranges::none_of(nearby, is_its_producer)) continue;
    // The same producer may have committed transactions in between.
    MOLDAU_CO_TRY_ASSIGN(const auto around,
                         co_await log.aborted_transactions(batch.base_offset(), batch.base_offset() + 1));
    if (std::ranges::any_of(around, is_its_producer)) out.insert(batch.base_offset());
  }
  co_return out;
}

}  // namespace moldau::broker
