#include "admin/mirror/plain/delivery_tracker.hpp"

#include <algorithm>
#include <functional>

namespace moldau::mirror {

namespace {

std::uint64_t mix_hash(std::uint64_t with, std::uint64_t value) {
  with ^= value + 0x9e3779b97f4a7c15 + (with << 6) + (with >> 2);
  return with * 0xff51afd7ed558ccd;
}

std::uint64_t mix_hash(std::uint64_t with, const std::optional<bytes_view>& bytes) {
  if (!bytes) return mix_hash(with, std::uint64_t{0x6e756c6c});
  return mix_hash(mix_hash(with, std::uint64_t{bytes->size()}), std::hash<std::string_view>{}(as_text(*bytes)));
}

/// Covers every field that a copy keeps.
std::uint64_t hash_record(const record_view& record) {
  std::uint64_t out = mix_hash(0, static_cast<std::uint64_t>(record.timestamp_ms));
  out = mix_hash(mix_hash(out, record.key), record.value);
  for (const header_view& header : record.headers) {
    out = mix_hash(mix_hash(out, std::hash<std::string_view>{}(header.key)), header.value);
  }
  return out;
}

}  // namespace

void copied_tail::add(const record_view& record) {
  if (is_compacted_) {
    by_key_[mix_hash(0, record.key)].push_back(hash_record(record));
  } else {
    ++counts_[hash_record(record)];
  }
  ++left_;
}

bool copied_tail::take(const record_view& record) {
  if (is_compacted_) return take_in_order(record);
  const auto found = counts_.find(hash_record(record));
  if (found == counts_.end()) {
    clear();
    return false;
  }
  if (--found->second == 0) counts_.erase(found);
  --left_;
  return true;
}

/// Compaction may have removed a missing record. Its second copy would be its key's newest, so the key's later records
/// are copied again too.
bool copied_tail::take_in_order(const record_view& record) {
  const auto key = by_key_.find(mix_hash(0, record.key));
  if (key == by_key_.end()) return false;
  std::deque<std::uint64_t>& there = key->second;
  const auto found = std::ranges::find(there, hash_record(record));
  const bool is_there = found != there.end();
  const auto passed = is_there ? std::next(found) : found;
  left_ -= static_cast<std::uint64_t>(passed - there.begin());
  there.erase(there.begin(), passed);
  if (there.empty()) by_key_.erase(key);
  return is_there;
}

void copied_tail::clear() {
  counts_.clear();
  by_key_.clear();
  left_ = 0;
}

void delivery_tracker::set_tail(copied_tail tail, offset target_end, offset until) {
  tail_ = std::move(tail);
  tail_end_ = target_end;
  tail_until_ = until;
}

void delivery_tracker::sent(std::size_t bytes) {
  ++sent_.records;
  sent_.bytes += bytes;
}

void delivery_tracker::finished_batch(offset next, const source_evidence& last_read) {
  position_ = std::max(position_, next);
  // The tail was copied from below this offset, so the rest of it can no longer match.
  if (position_ >= tail_until_) tail_.clear();
  // No resume point fits while the tail has records of later batches.
  if (!tail_.empty()) return;
  const std::lock_guard held(mutex_);
  marks_.push_back({sent_, position_, last_read});
  settle();
}

bool delivery_tracker::delivered(offset at) {
  const std::lock_guard held(mutex_);
  if (at >= offset(0) && at < reached_.target_end) {
    has_failed_ = reached_.has_lost_copy = true;
    return false;
  }
  ++delivered_;
  if (at >= offset(0)) last_target_end_ = at + 1;
  settle();
  return true;
}

void delivery_tracker::failed() {
  const std::lock_guard held(mutex_);
  has_failed_ = true;
}

/// The resume point moves only to the ends of batches, where the offsets of both sides are known.
void delivery_tracker::settle() {
  while (!has_failed_ && !marks_.empty() && marks_.front().sent.records <= delivered_) {
    settled_ = marks_.front().sent;
    reached_.source_next = marks_.front().next;
    reached_.last_read = marks_.front().last_read;
    reached_.target_end = std::max({reached_.target_end, last_target_end_, tail_end_});
    marks_.pop_front();
  }
}

delivery_tracker::amount delivery_tracker::copied() {
  const std::lock_guard held(mutex_);
  return has_failed_ ? settled_ : sent_;
}

resume_point delivery_tracker::reached() {
  const std::lock_guard held(mutex_);
  return reached_;
}

}  // namespace moldau::mirror
