#include "skipped_records.hpp"

#include <algorithm>
#include <functional>

#include "common/topic_lookup.hpp"

namespace moldau::connectors::search {
namespace {

/// About 64 MB. These hold the offset back for any further skips, and so many can't be confirmed by chance.
constexpr std::size_t tracked_skips_max = 1'000'000;

std::size_t document_hash(const bulk_item& item) {
  return std::hash<std::string>()(item.index + "/" + item.id);
}

std::unexpected<error> foreign_version(const std::string& topic, std::int32_t partition, std::int64_t offset,
                                       std::int64_t version) {
  return connect::fatal(
      topic + "-" + std::to_string(partition) + " offset " + std::to_string(offset) +
      " can't be written: the index has its document with version " + std::to_string(version) +
      ", but this partition has no record for that document at that offset. The version may be from another cluster, "
      "a topic that was re-created or restored, or another partition. Set document.versions=none; or stop the "
      "connector, delete the index, reset the connector's offsets and resume it");
}

}  // namespace

result<void> skipped_records::add(const bulk_item& item, std::int64_t version, const connect::sink_context& context) {
  const connect::record& one = *item.from;
  const auto refuse = [&](std::int64_t offset) {
    return foreign_version(one.original_topic, one.original_partition, offset, version);
  };
  partition_skips& skips = partitions_[{one.original_topic, one.original_partition}];
  if (version >= skips.end_offset) {
    const auto end = topic_lookup(context).end_offset(one.original_topic, one.original_partition);
    skips.end_offset = end.value_or(version + 1);
    if (version >= skips.end_offset) return refuse(one.original_offset);
  }
  std::size_t count = 0;
  for (const auto& [partition, each] : partitions_) count += each.by_version.size();
  if (count >= tracked_skips_max && !skips.by_version.empty()) return {};
  const skip added{one.original_offset, document_hash(item)};
  const skip& known = skips.by_version.try_emplace(version, added).first->second;
  if (known.document_hash != added.document_hash) return refuse(std::min(known.offset, added.offset));
  return {};
}

void skipped_records::confirm(const bulk_item& item) {
  if (partitions_.empty()) return;
  const auto skips = partitions_.find({item.from->original_topic, item.from->original_partition});
  if (skips == partitions_.end()) return;
  auto& by_version = skips->second.by_version;
  const auto found = by_version.find(item.from->original_offset);
  if (found != by_version.end() && found->second.document_hash == document_hash(item)) by_version.erase(found);
}

result<void> skipped_records::check(const connect::topic_offset& next) const {
  const auto skips = partitions_.find({next.topic, next.partition});
  if (skips == partitions_.end() || skips->second.by_version.empty()) return {};
  const auto& [version, first] = *skips->second.by_version.begin();
  if (version < next.offset) return foreign_version(next.topic, next.partition, first.offset, version);
  return {};
}

result<std::int64_t> skipped_records::safe_offset(const connect::topic_offset& next) const {
  MOLDAU_TRY(check(next));
  std::int64_t out = next.offset;
  if (const auto skips = partitions_.find({next.topic, next.partition}); skips != partitions_.end()) {
    for (const auto& [version, one] : skips->second.by_version) out = std::min(out, one.offset);
  }
  return out;
}

}  // namespace moldau::connectors::search
