#include "mirror/key_check.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <unordered_map>
#include <utility>

#include "mirror/log_calls.hpp"
#include "mirror/log_match.hpp"

namespace moldau::mirror {
namespace {

/// The offsets of a key's value in both logs; `no_offset` if it has none, or is deleted.
struct newest_values {
  offset original = no_offset;
  offset copy = no_offset;
};
/// By the key's hash.
using key_table = std::unordered_map<std::size_t, newest_values>;

enum class copying : bool { waits, goes_on };

void note_newest(key_table& keys, const record_digest* record, offset newest_values::* side) {
  if (record != nullptr && record->key) keys[*record->key].*side = record->is_tombstone ? no_offset : record->at;
}

/// Removes the keys that have a record from `from` on: compaction may have removed their earlier ones from either log.
/// Returns the offset that it has reached.
rt::task<result<offset>> remove_replaced(key_table& keys, site& at, const topic_partition& of, offset from) {
  const auto remove = [&](const record_view& record) {
    if (const auto key = record_digest::of(record).key) keys.erase(*key);
  };
  scan_step step{.next = from};
  while (!keys.empty() && !step.is_at_end) {
    MOLDAU_CO_TRY_ASSIGN(step, co_await scan_once(at, of, step.next, remove));
  }
  co_return step.next;
}

/// The first of the offsets that still has a record. A cleaner may have removed a value together with its tombstone.
rt::task<result<std::optional<offset>>> find_remaining(site& at, const topic_partition& of, std::set<offset> offsets) {
  for (const offset one : offsets) {
    bool is_there = false;
    const auto look = [&](const record_view& record) { is_there = is_there || record.offset == one; };
    MOLDAU_CO_TRY(co_await scan_records(at, of, one, look, one + 1));
    if (is_there) co_return one;
  }
  co_return std::nullopt;
}

rt::task<result<void>> await_copied(site& destination, const topic_partition& of, offset end) {
  client::retry_timer timer(*destination.cluster(), destination.cluster()->options().api_timeout_ms);
  do {
    MOLDAU_CO_TRY_ASSIGN(const offset reached, co_await find_offset(destination, of, client::offset_spec::latest()));
    if (reached >= end) co_return result<void>();
  } while (co_await timer.wait());
  co_return fail(errc::timed_out, "the copy lags behind the source");
}

/// Empty if retention or a cleaner has removed all of these values during the scans.
rt::task<result<std::optional<std::string>>> describe_keys(site& source, site& destination, const topic_partition& of,
                                                           const key_table& differing) {
  MOLDAU_CO_TRY_ASSIGN(const offset source_start, co_await find_offset(source, of, client::offset_spec::earliest()));
  MOLDAU_CO_TRY_ASSIGN(const offset copy_start, co_await find_offset(destination, of, client::offset_spec::earliest()));
  std::set<offset> originals;
  std::set<offset> copies;
  for (const auto& [key, newest] : differing) {
    const offset at = std::max(newest.original, newest.copy);
    if (at >= std::max(source_start, copy_start)) (at == newest.copy ? copies : originals).insert(at);
  }
  MOLDAU_CO_TRY_ASSIGN(const auto skipped, co_await find_remaining(source, of, std::move(originals)));
  if (skipped)
    co_return describe_changed_history(fmt::format("the copy lacks its record at offset {}", skipped->value()));
  MOLDAU_CO_TRY_ASSIGN(const auto undeleted, co_await find_remaining(destination, of, std::move(copies)));
  if (!undeleted) co_return std::nullopt;
  co_return fmt::format(
      "the key at offset {} was deleted at the source, and its tombstone expired (delete.retention.ms) before it was "
      "copied, or a restore of the source has removed that record",
      undeleted->value());
}

comparison describe_match(const log_match& found) {
  if (!found.differs_at) return {.unconfirmed_from = found.unconfirmed_from};
  return {describe_changed_history(fmt::format("it differs from the copy at offset {}", found.differs_at->value()))};
}

rt::task<result<comparison>> compare_range(site& source, site& destination, matched_range range, copying mode) {
  key_table keys;
  const auto note = [&](const record_digest* original, const record_digest* copy) {
    if (!range.is_compacted) return;
    note_newest(keys, original, &newest_values::original);
    note_newest(keys, copy, &newest_values::copy);
  };
  MOLDAU_CO_TRY_ASSIGN(const log_match found, co_await match_logs(source, destination, range, note));
  comparison out = describe_match(found);
  std::erase_if(keys, [](const auto& one) { return one.second.original == one.second.copy; });
  if (out.difference || keys.empty()) co_return out;

  // A new leader refuses this request until it shows all records by which its predecessor has compacted.
  MOLDAU_CO_TRY(co_await find_offset(source, range.of, client::offset_spec::latest()));
  MOLDAU_CO_TRY_ASSIGN(const offset start, co_await find_offset(source, range.of, client::offset_spec::earliest()));
  MOLDAU_CO_TRY_ASSIGN(const offset end, co_await remove_replaced(keys, source, range.of, std::max(start, range.end)));
  if (mode == copying::goes_on && !keys.empty()) {
    // During the scans, a key may have got a tombstone that the source has removed already.
    MOLDAU_CO_TRY(co_await await_copied(destination, range.of, end));
    MOLDAU_CO_TRY(co_await remove_replaced(keys, destination, range.of, range.end));
  }
  if (keys.empty()) co_return out;
  MOLDAU_CO_TRY_ASSIGN(out.difference, co_await describe_keys(source, destination, range.of, keys));
  co_return out;
}

}  // namespace

rt::task<result<comparison>> compare_histories(site& source, site& destination, topic_partition of, fingerprint last,
                                               bool is_compacted) {
  matched_range range{.of = std::move(of), .from = last.base, .end = last.end, .is_compacted = is_compacted};
  MOLDAU_CO_TRY_ASSIGN(const log_match in_batch, co_await match_logs(source, destination, range));
  if (in_batch.differs_at) co_return describe_match(in_batch);
  // A batch is written as a whole, so one of its records confirms it.
  if (in_batch.confirmed_end > last.base) co_return comparison();
  // An earlier common record wouldn't suffice: a tombstone behind it, now expired, may have removed any older key.
  range.from = offset(0);
  co_return co_await compare_range(source, destination, std::move(range), copying::waits);
}

rt::task<result<comparison>> compare_keys(site& source, site& destination, topic_partition of) {
  matched_range range{.of = std::move(of), .is_compacted = true};
  MOLDAU_CO_TRY_ASSIGN(range.end, co_await find_offset(destination, range.of, client::offset_spec::latest()));
  co_return co_await compare_range(source, destination, std::move(range), copying::goes_on);
}

}  // namespace moldau::mirror
