#include "server/metadata/remote_log.hpp"

#include <algorithm>
#include <utility>

#include "core/wire/reader.hpp"
#include "core/wire/writer.hpp"
#include "server/metadata/image.hpp"
#include "server/metadata/records.hpp"

namespace moldau::metadata {
namespace {

constexpr std::size_t remote_head_bytes_max = 80;
constexpr std::size_t remote_segment_bytes = 68;
constexpr std::size_t remote_epoch_bytes = 12;
/// Keeps a snapshot's records far below the size of a batch.
constexpr std::ptrdiff_t remote_entries_per_record = 1000;

result<void> extend_remote_log(remote_log& log, const remote_change& change) {
  for (const remote_segment& one : change.segments) {
    if (one.end <= one.base || (!log.segments.empty() && one.base < log.end())) {
      return fail(errc::malformed, "the metadata log adds a remote segment that overlaps another");
    }
    log.segments.push_back(one);
  }
  for (const remote_epoch& one : change.epochs) {
    if (log.epochs.empty() || one.epoch > log.epochs.back().epoch) log.epochs.push_back(one);
  }
  log.next_number = std::max(log.next_number, change.next_number);
  log.start = std::max(log.start, change.start);
  log.segments.erase(log.segments.begin(), log.find(log.start));
  const auto later = std::ranges::upper_bound(log.epochs, log.start, {}, &remote_epoch::start);
  if (later != log.epochs.begin()) log.epochs.erase(log.epochs.begin(), std::prev(later));
  if (log.segments.empty()) log.epochs.clear();
  return {};
}

/// Moves `from` past the elements that it returns.
template <typename T>
std::vector<T> take_for_record(const std::vector<T>& all, std::ptrdiff_t& from) {
  const std::ptrdiff_t first = std::exchange(from, std::min(from + remote_entries_per_record, std::ssize(all)));
  return {all.begin() + first, all.begin() + from};
}

}  // namespace

std::vector<remote_segment>::const_iterator remote_log::find(offset at) const {
  return std::ranges::upper_bound(segments, at, {}, &remote_segment::end);
}

bool operator==(const remote_topic& a, const remote_topic& b) {
  const auto is_same = [](const auto& x, const auto& y) { return x.first == y.first && *x.second == *y.second; };
  return a.name == b.name && std::ranges::equal(a.partitions, b.partitions, is_same);
}

shared_bytes encode_remote_change(const remote_change& change) {
  shared_bytes out =
      shared_bytes::allocate(remote_head_bytes_max + change.topic.size() + change.epochs.size() * remote_epoch_bytes +
                             change.segments.size() * remote_segment_bytes);
  wire::writer to(out.writable());
  to.varint(record_frame);
  to.varint(remote_log_record_type);
  to.varint(0);
  to.i8(static_cast<std::int8_t>(change.what));
  to.uuid(change.id.topic);
  to.i32(change.id.partition.value());
  to.string(change.topic, true);
  to.i32(change.current_epoch.value());
  to.i64(change.start.value());
  to.i64(change.next_number);
  to.array_count(change.segments.size(), true);
  for (const remote_segment& one : change.segments) {
    to.i64(one.number);
    to.i64(static_cast<std::int64_t>(one.attempt));
    to.i64(one.base.value());
    to.i64(one.end.value());
    to.u32(one.size_bytes);
    to.i64(one.max_timestamp_ms);
    to.i64(one.newest_ms);
    to.i64(one.aborted_from.value());
    to.u32(one.manifest_bytes);
    to.u32(one.manifest_crc);
  }
  to.array_count(change.epochs.size(), true);
  for (const remote_epoch& one : change.epochs) {
    to.i32(one.epoch.value());
    to.i64(one.start.value());
  }
  MOLDAU_ASSERT(to.status());
  return out.slice(0, to.position());
}

result<remote_change> decode_remote_change(bytes_view record) {
  MOLDAU_TRY_ASSIGN(const record_head head, take_record_head(record));
  if (head.type != remote_log_record_type || head.version != 0) {
    return fail(errc::unsupported_version, "a newer moldau wrote this record of tiered storage");
  }
  wire::reader in(record);
  remote_change out;
  out.what = static_cast<remote_change::kind>(in.i8());
  if (out.what < remote_change::kind::extend || out.what > remote_change::kind::forget) in.fail("an unknown change");
  out.id.topic = in.uuid();
  out.id.partition = partition_id(in.i32());
  out.topic = in.string(true);
  out.current_epoch = leader_epoch(in.i32());
  out.start = offset(in.i64());
  out.next_number = in.i64();
  out.segments.resize(in.array_count(true, remote_segment_bytes));
  for (remote_segment& one : out.segments) {
    one = {.number = in.i64(),
           .attempt = static_cast<std::uint64_t>(in.i64()),
           .base = offset(in.i64()),
           .end = offset(in.i64()),
           .size_bytes = in.u32(),
           .max_timestamp_ms = in.i64(),
           .newest_ms = in.i64(),
           .aborted_from = offset(in.i64()),
           .manifest_bytes = in.u32(),
           .manifest_crc = in.u32()};
  }
  out.epochs.resize(in.array_count(true, remote_epoch_bytes));
  for (remote_epoch& one : out.epochs) one = {.epoch = leader_epoch(in.i32()), .start = offset(in.i64())};
  if (in.remaining() != 0) in.fail("bytes follow a record of tiered storage");
  MOLDAU_TRY(in.status());
  return out;
}

result<void> apply_remote_change(image& to, const remote_change& change) {
  if (change.what == remote_change::kind::forget) {
    to.remote_topics.edit().erase(change.id.topic);
    return {};
  }
  const auto before = to.find_remote_log(change.id);
  auto log = before == nullptr ? std::make_shared<remote_log>() : std::make_shared<remote_log>(*before);
  if (change.what == remote_change::kind::clear) log->segments.clear();
  MOLDAU_TRY(extend_remote_log(*log, change));
  auto& entry = to.remote_topics.edit()[change.id.topic];
  auto topic = entry == nullptr ? std::make_shared<remote_topic>() : std::make_shared<remote_topic>(*entry);
  topic->name = change.topic;
  topic->partitions.insert_or_assign(change.id.partition, std::move(log));
  entry = std::move(topic);
  return {};
}

void orphan_remote_topic(image& in, const topic_id& id) {
  if (!in.remote_topics->contains(id)) return;
  auto& entry = in.remote_topics.edit().at(id);
  // A snapshot needs one partition to name the topic.
  entry = std::make_shared<const remote_topic>(
      remote_topic{.name = entry->name, .partitions = {{partition_id(0), std::make_shared<const remote_log>()}}});
}

void write_remote_logs(const image& from, std::vector<shared_bytes>& out) {
  for (const auto& [id, topic] : *from.remote_topics) {
    for (const auto& [partition, log] : topic->partitions) {
      remote_change change{
          .id = {id, partition}, .topic = topic->name, .start = log->start, .next_number = log->next_number};
      std::ptrdiff_t segment = 0;
      std::ptrdiff_t epoch = 0;
      for (bool has_more = true; has_more;) {
        change.segments = take_for_record(log->segments, segment);
        change.epochs = take_for_record(log->epochs, epoch);
        out.push_back(encode_remote_change(change));
        has_more = segment < std::ssize(log->segments) || epoch < std::ssize(log->epochs);
      }
    }
  }
}

}  // namespace moldau::metadata
