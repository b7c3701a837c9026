#include "mirror/key_check.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "mirror/log_calls.hpp"

namespace moldau::mirror {
namespace {

std::size_t hash_of(bytes_view data) {
  return std::hash<std::string_view>()(as_text(data));
}

/// The keys, by their hashes, whose newest value is in only one of the two logs.
struct key_differences {
  struct copied_value {
    offset at;
    std::size_t hash = 0;
  };
  std::unordered_map<std::size_t, copied_value> only_in_copy;
  std::unordered_map<std::size_t, offset> only_in_source;

  void forget(const record_view& record) {
    if (!record.key) return;
    const std::size_t key = hash_of(*record.key);
    only_in_copy.erase(key);
    only_in_source.erase(key);
  }

  void add_copied(const record_view& record) {
    forget(record);
    if (record.key && record.value) only_in_copy[hash_of(*record.key)] = {record.offset, hash_of(*record.value)};
  }

  /// Call after all of the copy's records, for the source's records below the copy's end.
  void add_original(const record_view& record) {
    if (!record.key) return;
    const std::size_t key = hash_of(*record.key);
    only_in_source.erase(key);
    if (!record.value) return;
    const auto copied = only_in_copy.find(key);
    const bool is_known = copied != only_in_copy.end();
    if (is_known && copied->second.at == record.offset && copied->second.hash == hash_of(*record.value)) {
      only_in_copy.erase(copied);
    } else if (!is_known || copied->second.at <= record.offset) {
      only_in_source[key] = record.offset;
    }
  }
};

/// The first of the offsets that still has a record. A cleaner may have removed a value together with its tombstone.
rt::task<result<std::optional<offset>>> find_remaining(site& at, const topic_partition& of, std::set<offset> offsets,
                                                       offset start) {
  offsets.erase(offsets.begin(), offsets.lower_bound(start));
  for (const offset one : offsets) {
    bool is_there = false;
    const auto look = [&](const record_view& record) { is_there = is_there || record.offset == one; };
    MOLDAU_CO_TRY(co_await scan_records(at, of, one, look, one + 1));
    if (is_there) co_return one;
  }
  co_return std::nullopt;
}

rt::task<result<offset>> find_one_offset(site& at, const topic_partition& of, client::offset_spec which) {
  std::vector<topic_partition> one{of};
  co_return (co_await list_offsets(at, std::move(one), which, persistence::until_timeout)).at(of);
}

rt::task<result<void>> await_copied(site& destination, const topic_partition& of, offset end) {
  client::retry_timer timer(*destination.cluster(), destination.cluster()->options().api_timeout_ms);
  do {
    MOLDAU_CO_TRY_ASSIGN(const offset reached,
                         co_await find_one_offset(destination, of, client::offset_spec::latest()));
    if (reached >= end) co_return result<void>();
  } while (co_await timer.wait());
  co_return fail(errc::timed_out, "the copy lags behind the source");
}

}  // namespace

rt::task<result<std::optional<std::string>>> compare_keys(site& source, site& destination, topic_partition of) {
  const client::offset_spec earliest = client::offset_spec::earliest();
  key_differences keys;
  const auto add_copied = [&](const record_view& record) { keys.add_copied(record); };
  MOLDAU_CO_TRY_ASSIGN(offset copy_start, co_await find_one_offset(destination, of, earliest));
  MOLDAU_CO_TRY_ASSIGN(const offset copy_end, co_await scan_records(destination, of, copy_start, add_copied));
  const auto add_original = [&](const record_view& record) {
    record.offset < copy_end ? keys.add_original(record) : keys.forget(record);
  };
  MOLDAU_CO_TRY_ASSIGN(offset start, co_await find_one_offset(source, of, earliest));
  MOLDAU_CO_TRY_ASSIGN(const offset end, co_await scan_records(source, of, start, add_original));
  if (keys.only_in_copy.empty() && keys.only_in_source.empty()) co_return std::nullopt;
  if (end < copy_end) co_return fail(errc::offset_not_available, "the source's leader lags behind the copy");

  // During the scans, a key may have got a tombstone that is gone already, or retention may have deleted its value.
  MOLDAU_CO_TRY(co_await await_copied(destination, of, end));
  const auto forget = [&](const record_view& record) { keys.forget(record); };
  MOLDAU_CO_TRY(co_await scan_records(destination, of, copy_end, forget));
  MOLDAU_CO_TRY_ASSIGN(start, co_await find_one_offset(source, of, earliest));
  MOLDAU_CO_TRY_ASSIGN(copy_start, co_await find_one_offset(destination, of, earliest));
  start = std::max(start, copy_start);

  std::set<offset> originals;
  for (const auto& [key, at] : keys.only_in_source) originals.insert(at);
  MOLDAU_CO_TRY_ASSIGN(const auto skipped, co_await find_remaining(source, of, std::move(originals), start));
  if (skipped) {
    co_return fmt::format(
        "the source's history has changed, as after a restore: the copy lacks its record at offset {}, and may have "
        "records of both histories",
        skipped->value());
  }
  std::set<offset> copies;
  for (const auto& [key, value] : keys.only_in_copy) copies.insert(value.at);
  MOLDAU_CO_TRY_ASSIGN(const auto undeleted, co_await find_remaining(destination, of, std::move(copies), start));
  if (!undeleted) co_return std::nullopt;
  co_return fmt::format(
      "the key at offset {} was deleted at the source, and its tombstone expired (delete.retention.ms) before it was "
      "copied, or a restore of the source has removed that record",
      undeleted->value());
}

}  // namespace moldau::mirror
