#include "tests/sim/served_records.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <set>
#include <utility>

#include "core/wire/record_batch.hpp"
#include "core/wire/record_control.hpp"
#include "core/wire/record_reader.hpp"
#include "server/broker/wiring/read_log.hpp"

namespace moldau::scenarios {
namespace {

/// Drops aborted records as a consumer does.
class committed_filter {
 public:
  void add_aborted(const storage::aborted_transaction& one) { aborts_.emplace(one.first_offset, one.producer_id); }

  result<void> apply(const wire::batch_view& batch, key_table& to) {
    while (!aborts_.empty() && aborts_.begin()->first <= batch.last_offset()) {
      aborting_.insert(aborts_.extract(aborts_.begin()).mapped());
    }
    auto records = wire::record_reader::over(batch.header(), batch.payload());
    record_view record;
    while (true) {
      MOLDAU_TRY_ASSIGN(const bool more, records.next(record));
      if (!more) return {};
      if (batch.is_control()) {
        if (wire::decode_control_key(record.key) == wire::control_record_type::abort) {
          aborting_.erase(batch.producer_id());
        }
      } else if (record.key && !(batch.is_transactional() && aborting_.contains(batch.producer_id()))) {
        to.erase(std::string(as_text(*record.key)));
        if (record.value) to.emplace(as_text(*record.key), as_text(*record.value));
      }
    }
  }

 private:
  std::multimap<offset, producer_id> aborts_;
  std::set<producer_id> aborting_;
};

/// A search for a batch's timestamp must not end behind that batch.
rt::task<result<void>> check_time_search(storage::log& log, std::int64_t timestamp_ms, offset last) {
  MOLDAU_CO_TRY_ASSIGN(const auto found, co_await log.offset_for_timestamp(timestamp_ms));
  if (found && found->offset <= last) co_return result<void>{};
  co_return fail(errc::corrupt_message, fmt::format("a search by time misses offset {}", last.value()));
}

}  // namespace

rt::task<result<key_table>> read_served_table(storage::log& log) {
  key_table out;
  const offset end = log.last_stable_offset();
  const std::uint64_t size_bytes = log.size_bytes();
  for (offset at = log.log_start(); at < end;) {
    MOLDAU_CO_TRY_ASSIGN(const auto part, co_await broker::read_log(log, {.from = at, .upper_bound = end}));
    if (part.empty()) break;
    MOLDAU_CO_TRY_ASSIGN(const auto aborted, co_await log.aborted_transactions(at, end));
    committed_filter filter;
    for (const auto& one : aborted) filter.add_aborted(one);
    std::int64_t timestamp_ms = -1;
    for (wire::batch_iterator batches(part);;) {
      MOLDAU_CO_TRY_ASSIGN(const auto batch, batches.next());
      if (!batch) break;
      if (log.epochs().epoch_for(batch->last_offset()) != batch->leader_epoch()) {
        co_return fail(errc::corrupt_message,
                       fmt::format("offset {} has the wrong epoch", batch->last_offset().value()));
      }
      MOLDAU_CO_TRY(filter.apply(*batch, out));
      at = batch->next_offset();
      timestamp_ms = batch->max_timestamp_ms();
    }
    // Compaction may remove the batch before the search.
    if (!log.options().cleanup_compact) MOLDAU_CO_TRY(co_await check_time_search(log, timestamp_ms, at - 1));
  }
  // A reader that overlaps a compaction may get a key's old value, and then miss its expired tombstone.
  if (log.options().cleanup_compact && log.size_bytes() < size_bytes) co_return co_await read_served_table(log);
  co_return out;
}

std::string describe_difference(const key_table& served, const key_table& expected) {
  const auto [found, wanted] = std::ranges::mismatch(served, expected);
  if (found != served.end() && (wanted == expected.end() || found->first <= wanted->first)) {
    return fmt::format("it serves {}={}, which is deleted, replaced or aborted", found->first, found->second);
  }
  return wanted == expected.end() ? std::string() : fmt::format("it lacks {}={}", wanted->first, wanted->second);
}

}  // namespace moldau::scenarios
