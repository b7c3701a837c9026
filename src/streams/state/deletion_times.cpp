#include "streams/state/deletion_times.hpp"

#include <functional>
#include <string_view>
#include <utility>

namespace moldau::streams {
namespace {

constexpr std::size_t recent_deletions_max = 8'192;

std::size_t hash_of_deleted_key(bytes_view key) {
  return std::hash<std::string_view>()(as_text(key));
}

}  // namespace

table_with_deletions::table_with_deletions(std::unique_ptr<state_store> table, bool is_global)
    : table_(std::move(table)), rows_(dynamic_cast<key_value_store&>(*table_)), has_only_first_rows_(is_global) {}

std::int64_t table_with_deletions::deletion_ms(bytes_view key) const {
  const std::size_t hash = hash_of_deleted_key(key);
  const std::lock_guard held(mutex_);
  for (const auto* times : {&recent_, &earlier_}) {
    if (const auto found = times->find(hash); found != times->end()) return found->second;
  }
  return -1;
}

void table_with_deletions::put(bytes_view key, std::optional<bytes_view> value, std::int64_t timestamp_ms) {
  note_update(key, !value, timestamp_ms);
  rows_.put(key, value, timestamp_ms);
  const std::lock_guard held(mutex_);
  check_update(key, timestamp_ms, !value);
}

void table_with_deletions::note_shared_lookup(bytes_view key, std::int64_t time_ms, bool is_found) {
  const std::lock_guard held(mutex_);
  note_lookup(key, time_ms, is_found, /*next_ms=*/-1);
}

void table_with_deletions::restore(const changelog_record& from) {
  note_update(from.key, !from.value, from.timestamp_ms);
  rows_.restore(from);
}

void table_with_deletions::note_update(bytes_view key, bool is_deletion, std::int64_t time_ms) {
  if (has_only_first_rows_ && rows_.get(key, old_row_)) has_only_first_rows_ = false;
  if (is_deletion) add_deletion(key, time_ms);
}

void table_with_deletions::add_deletion(bytes_view key, std::int64_t time_ms) {
  const std::lock_guard held(mutex_);
  if (recent_.size() >= recent_deletions_max) earlier_ = std::exchange(recent_, {});
  recent_[hash_of_deleted_key(key)] = time_ms;
}

}  // namespace moldau::streams
