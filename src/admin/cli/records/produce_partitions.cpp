#include "admin/cli/records/produce_partitions.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "admin/cli/io/io_progress.hpp"

namespace moldau::cli {
namespace {

/// By the default partitioner of Java's client, librdkafka or Sarama.
bool is_partition_of_key(const std::string& key, std::int32_t partition, std::int32_t count) {
  using enum client::partitioner;
  return std::ranges::any_of(std::array{murmur2, consistent, fnv1a}, [&](client::partitioner how) {
    return client::partition_of_key(how, as_bytes(key), count) == partition_id(partition);
  });
}

}  // namespace

result<void> imported_partitions::adjust(client::producer& producer, const json& from, parsed_record& record) {
  if (told_.partition_by == "key") record.partition.reset();
  // Only an exported record has an offset. Any other names its partition on purpose.
  if (!told_.partition_by.empty() || !record.partition || !from.contains("offset")) return {};
  const std::string origin =
      from.contains("topic") && from["topic"].is_string() ? from["topic"].get<std::string>() : "";
  const std::int32_t count = count_of(producer, told_.topic);
  const std::int32_t origin_count = origin.empty() ? 0 : count_of(producer, origin);
  if (origin_count > 0 && origin_count != count) {
    note_once(
        fmt::format("'{}' doesn't have the same partitions as '{}', so the keys choose them; --partition-by input "
                    "keeps the records' own",
                    told_.topic, origin));
    record.partition.reset();
  } else if (count > 0 && *record.partition >= count) {
    return fail(errc::invalid_argument,
                fmt::format("'{}' has no partition {}. Add --partition-by key, so that the keys choose the partitions",
                            told_.topic, *record.partition));
  } else if (count > 0 && !has_noted_ && record.key && !is_partition_of_key(*record.key, *record.partition, count)) {
    note_once(
        "these records keep partitions that their keys wouldn't choose, so later records of a key may go elsewhere; "
        "--partition-by key avoids that");
  }
  return {};
}

std::int32_t imported_partitions::count_of(client::producer& producer, const std::string& topic) {
  const auto [known, is_new] = counts_.try_emplace(topic, 0);
  if (!is_new) return known->second;
  if (const auto ids = producer.partitions_of(topic).get()) known->second = static_cast<std::int32_t>(ids->size());
  return known->second;
}

void imported_partitions::note_once(const std::string& text) {
  if (!std::exchange(has_noted_, true)) io::note(text);
}

}  // namespace moldau::cli
