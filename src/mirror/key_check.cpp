#include "mirror/key_check.hpp"

#include <map>
#include <set>
#include <string_view>
#include <unordered_map>

#include "mirror/log_calls.hpp"

namespace moldau::mirror {
namespace {

std::size_t hash_of_key(const record_view& record) {
  return std::hash<std::string_view>()(as_text(*record.key));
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

rt::task<result<std::optional<offset>>> find_undeleted_key(site& source, site& destination, topic_partition of) {
  const client::offset_spec earliest = client::offset_spec::earliest();
  std::unordered_map<std::size_t, offset> values;
  const auto forget = [&](const record_view& record) {
    if (record.key) values.erase(hash_of_key(record));
  };
  const auto remember = [&](const record_view& record) {
    forget(record);
    if (record.key && record.value) values[hash_of_key(record)] = record.offset;
  };
  MOLDAU_CO_TRY_ASSIGN(const offset copy_start, co_await find_one_offset(destination, of, earliest));
  MOLDAU_CO_TRY_ASSIGN(const offset copy_end, co_await scan_records(destination, of, copy_start, remember));
  MOLDAU_CO_TRY_ASSIGN(offset start, co_await find_one_offset(source, of, earliest));
  MOLDAU_CO_TRY_ASSIGN(const offset end, co_await scan_records(source, of, start, forget));
  if (values.empty()) co_return std::nullopt;

  // During the scans, a key may have got a tombstone that is gone already, or retention may have deleted its value.
  MOLDAU_CO_TRY(co_await await_copied(destination, of, end));
  MOLDAU_CO_TRY(co_await scan_records(destination, of, copy_end, forget));
  MOLDAU_CO_TRY_ASSIGN(start, co_await find_one_offset(source, of, earliest));
  std::set<offset> candidates;
  for (const auto& [key, at] : values) {
    if (at >= start) candidates.insert(at);
  }
  // The destination's own cleaner may have removed a value with its tombstone.
  for (const offset at : candidates) {
    bool is_there = false;
    const auto look = [&](const record_view& record) { is_there = is_there || record.offset == at; };
    MOLDAU_CO_TRY(co_await scan_records(destination, of, at, look, at + 1));
    if (is_there) co_return at;
  }
  co_return std::nullopt;
}

}  // namespace moldau::mirror
