#include "server/broker/lag/backlog.hpp"

#include <algorithm>
#include <array>
#include <optional>
#include <span>
#include <variant>
#include <vector>

#include "core/wire/record_batch.hpp"
#include "core/wire/record_search.hpp"
#include "server/broker/shard.hpp"
#include "server/metadata/remote_log.hpp"
#include "server/replica/partition.hpp"

namespace moldau::broker {
namespace {

constexpr int backlog_search_steps_max = 10'000;
constexpr unsigned backlog_reads_per_turn = 64;
constexpr std::size_t backlog_heads_max = 8;
constexpr double backlog_time_error_ms = 1000;

struct batch_summary {
  offset base;
  offset next;
  std::int64_t timestamp_ms = -1;
  /// False for a marker, an aborted batch, and one that compaction has emptied.
  bool has_records = true;
  /// `timestamp_ms` may be far from that of the wanted record.
  bool is_time_vague = false;
  std::uint32_t size_bytes = 0;
  /// Of a batch with data, aborted or not.
  std::int64_t record_count = 0;
  bool is_transactional = false;
};

using header_bytes = std::array<std::byte, wire::batch_layout::header_size>;

rt::task<result<header_bytes>> copy_header(rt::world& world, const rt::chunk& from) {
  header_bytes out{};
  if (const auto* cached = std::get_if<shared_bytes>(&from)) {
    std::copy_n(cached->data(), std::min(cached->size(), out.size()), out.begin());
    co_return out;
  }
  const auto& range = std::get<rt::file_range>(from);
  const auto into = std::span(out).first(std::min<std::size_t>(range.size_bytes, out.size()));
  if (range.source->read_resident(range.position, into).value_or(0) == into.size()) co_return out;
  MOLDAU_CO_TRY_ASSIGN(const std::size_t got,
                       co_await world.offload([&] { return range.source->read_at(range.position, into); }));
  if (got != into.size()) co_return fail(errc::corrupt_message);
  co_return out;
}

/// The first batch that reaches `at` and ends below `end`.
rt::task<result<std::optional<batch_summary>>> summarize_batch(storage::log& log, offset at, offset end) {
  rt::world& world = log.disk_world();
  MOLDAU_CO_TRY_ASSIGN(const auto found, co_await log.read({.from = at, .max_bytes = 1, .upper_bound = end}));
  if (found.chunks.empty()) co_return std::nullopt;
  MOLDAU_CO_TRY_ASSIGN(const header_bytes bytes, co_await copy_header(world, found.chunks.front()));
  const wire::batch_view batch{bytes_view(bytes)};
  // Only the records of an old, compressed message tell its first offset.
  const offset base = batch.is_legacy() ? at : batch.base_offset();
  // A mirror or a restore clears the flag of a delete horizon, which stays as the base timestamp.
  const bool has_horizon = batch.delete_horizon_ms() || batch.base_timestamp_ms() > batch.max_timestamp_ms();
  const bool knows_first_time = at <= base && batch.timestamp_type() == timestamp_type::create_time && !has_horizon;
  batch_summary out{.base = base,
                    .next = batch.next_offset(),
                    .timestamp_ms = knows_first_time ? batch.base_timestamp_ms() : batch.max_timestamp_ms(),
                    .has_records = !batch.is_control() && batch.record_count() != 0};
  if (!knows_first_time && !batch.is_legacy() && batch.timestamp_type() == timestamp_type::create_time) {
    out.is_time_vague = static_cast<double>(batch.max_timestamp_ms()) - static_cast<double>(batch.base_timestamp_ms()) >
                        backlog_time_error_ms;
    MOLDAU_CO_TRY_ASSIGN(const auto header, wire::batch_header::decode(bytes));
    out.size_bytes = static_cast<std::uint32_t>(header.size_bytes());
  }
  if (out.has_records) out.record_count = batch.record_count().value_or(static_cast<std::int32_t>(out.next - base));
  out.is_transactional = batch.is_transactional();
  if (out.has_records && batch.is_transactional()) {
    MOLDAU_CO_TRY_ASSIGN(const auto aborted, co_await log.aborted_transactions(base, base + 1));
    out.has_records = std::ranges::count(aborted, batch.producer_id(), &storage::aborted_transaction::producer_id) == 0;
  }
  co_return out;
}

/// Reads the whole batch for the timestamp of its first record from `at` on.
rt::task<result<std::int64_t>> read_record_time(storage::log& log, batch_summary of, offset at) {
  rt::world& world = log.disk_world();
  MOLDAU_CO_TRY_ASSIGN(const auto found,
                       co_await log.read({.from = at, .max_bytes = of.size_bytes, .upper_bound = of.next}));
  co_return co_await world.offload([&]() -> result<std::int64_t> {
    std::vector<std::byte> bytes;
    for (const rt::chunk& one : found.chunks) {
      if (const auto* cached = std::get_if<shared_bytes>(&one)) {
        bytes.insert(bytes.end(), cached->data(), cached->data() + cached->size());
        continue;
      }
      const auto& range = std::get<rt::file_range>(one);
      bytes.resize(bytes.size() + range.size_bytes);
      MOLDAU_TRY(range.source->read_at(range.position, std::span(bytes).last(range.size_bytes)));
    }
    MOLDAU_TRY_ASSIGN(const auto header, wire::batch_header::decode(bytes));
    // Compaction may have replaced the batch meanwhile.
    if (header.size_bytes() != bytes.size()) return of.timestamp_ms;
    const wire::batch_view batch{bytes_view(bytes)};
    wire::codec_context codecs;
    MOLDAU_TRY_ASSIGN(const auto first, wire::first_since(batch, INT64_MIN, at, codecs));
    return first ? first->timestamp_ms : of.timestamp_ms;
  });
}

}  // namespace

rt::task<std::int64_t> count_records(rt::world& world, replica::partition& of, offset from, bool counts_aborted,
                                     rt::time_point deadline) {
  constexpr unsigned batches_max = 1000;
  // After so many in a row without a transaction or a gap, the offsets are taken for records.
  constexpr unsigned plain_batches_max = 16;
  const offset end = of.high_watermark();
  from = std::max(from, of.log_start());
  // Monitoring downloads nothing.
  if (of.is_remote(from)) co_return end - from;
  from = std::max(from, of.log().log_start());
  std::int64_t count = 0;
  unsigned plain = 0;
  for (unsigned read = 1; read <= batches_max && plain < plain_batches_max && from < end; ++read) {
    if (read % backlog_reads_per_turn == 0) co_await world.sleep_for(rt::duration::zero());
    if (world.now() >= deadline) break;
    const auto found = co_await summarize_batch(of.log(), from, end);
    if (!found) break;
    // Compaction has left nothing up to the end.
    if (!*found) co_return count;
    const batch_summary& batch = **found;
    const std::int64_t records = std::min(batch.record_count, batch.next - from);
    if (batch.has_records || counts_aborted) count += records;
    plain = !batch.is_transactional && records == batch.next - from ? plain + 1 : 0;
    from = batch.next;
  }
  co_return count + std::max<std::int64_t>(end - from, 0);
}

backlog_finder::known_ranges& backlog_finder::known_of(shard& at, const replica::partition& of) {
  if (known_.size() > 2 * at.partitions().size()) {
    std::erase_if(known_, [&](const auto& one) { return at.find_partition(one.first) == nullptr; });
  }
  known_ranges& out = known_[of.id()];
  // Another leader may have replaced the log's end in between.
  if (out.epoch != of.epoch()) out = {.epoch = of.epoch()};
  return out;
}

rt::task<void> backlog_finder::count_read(rt::world& world) {
  if (++reads_ % backlog_reads_per_turn == 0) co_await world.sleep_for(rt::duration::zero());
}

rt::task<backlog_finder::empty_range> backlog_finder::search_back(rt::world& world, replica::partition& of,
                                                                  empty_range known, offset lowest,
                                                                  rt::time_point deadline) {
  empty_range out{.from = of.high_watermark(), .to = of.high_watermark()};
  if (known.is_exact && known.to == out.to) co_return known;
  for (int step = 0; step < backlog_search_steps_max; ++step) {
    if (out.from > known.from && out.from <= known.to) out.from = known.from;
    if (out.from <= lowest || world.now() >= deadline) break;
    const auto batch = co_await summarize_batch(of.log(), out.from - 1, out.from);
    if (!batch) break;
    // Without a batch, compaction has left a gap here.
    out.is_exact = !*batch || (*batch)->has_records;
    if (out.is_exact) break;
    out.from = (*batch)->base;
    co_await count_read(world);
  }
  co_return out;
}

rt::task<backlog_finder::empty_range> backlog_finder::search_forward(rt::world& world, replica::partition& of,
                                                                     empty_range known, offset end,
                                                                     rt::time_point deadline) {
  if (known.is_exact) co_return known;
  known.next_ms = -1;
  for (int step = 0; step < backlog_search_steps_max && known.to < end && world.now() < deadline; ++step) {
    co_await count_read(world);
    const offset stable_end = of.log().last_stable_offset();
    const auto batch = co_await summarize_batch(of.log(), known.to, end);
    if (!batch) break;
    if (*batch && (*batch)->has_records) {
      known.to = std::max(known.to, (*batch)->base);
      known.next_ms = (*batch)->timestamp_ms;
      if ((*batch)->is_time_vague)
        known.next_ms = (co_await read_record_time(of.log(), **batch, known.to)).value_or(-1);
      // An open transaction may still be aborted.
      known.is_exact = (*batch)->next <= stable_end;
      break;
    }
    known.to = *batch ? (*batch)->next : end;
  }
  co_return known;
}

rt::task<backlog> backlog_finder::find(shard& at, replica::partition& of, offset from, rt::time_point deadline) {
  const std::int64_t expired = std::max<std::int64_t>(of.log_start() - std::max(from, offset(0)), 0);
  backlog out = co_await find_waiting(at, of, from, deadline);
  out.expired = expired;
  co_return out;
}

rt::task<backlog> backlog_finder::find_waiting(shard& at, replica::partition& of, offset from,
                                               rt::time_point deadline) {
  from = std::max(from, of.log_start());
  // Monitoring downloads nothing: the oldest record is at least as old as the newest of its segment.
  if (of.is_remote(from)) {
    co_return backlog{.records = of.high_watermark() - from, .oldest_ms = of.remote()->find(from)->max_timestamp_ms};
  }
  from = std::max(from, of.log().log_start());
  if (from >= of.high_watermark()) co_return backlog();
  const leader_epoch epoch = of.epoch();
  const empty_range tail = co_await search_back(at.world(), of, known_of(at, of).tail, from, deadline);
  if (of.epoch() == epoch && (tail.is_exact || tail.from < tail.to)) known_of(at, of).tail = tail;
  if (from >= tail.from) co_return backlog();

  empty_range head{.from = from, .to = from};
  for (const empty_range& one : known_of(at, of).heads) {
    if (one.from == from) head = one;
  }
  head = co_await search_forward(at.world(), of, head, tail.from, deadline);
  if (of.epoch() == epoch) {
    std::vector<empty_range>& heads = known_of(at, of).heads;
    std::erase_if(heads, [&](const empty_range& one) { return one.from == from; });
    if (heads.size() == backlog_heads_max) heads.erase(heads.begin());
    heads.push_back(head);
  }
  if (head.to >= tail.from) co_return backlog();
  co_return backlog{.records = tail.from - head.to, .oldest_ms = head.next_ms};
}

}  // namespace moldau::broker
