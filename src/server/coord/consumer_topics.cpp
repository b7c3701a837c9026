#include "server/coord/consumer_topics.hpp"

#define XXH_INLINE_ALL
#include <xxhash.h>

#include <algorithm>
#include <cstddef>
#include <utility>
#include <vector>

#include "server/metadata/image.hpp"

namespace moldau::coord {
namespace {

/// The bytes that Kafka's hash library takes for numbers and strings.
class hash_input {
 public:
  void put(std::uint64_t number, std::size_t size_bytes) {
    for (std::size_t i = 0; i < size_bytes; ++i) bytes_.push_back(static_cast<std::byte>(number >> (8 * i)));
  }
  /// Equal to Java's UTF-16 for ASCII. Another rack name costs one rebalance when Kafka takes over the group.
  void put(std::string_view text) {
    for (const char c : text) put(static_cast<unsigned char>(c), 2);
    put(text.size(), 4);
  }
  void put(const topic_id& id) {
    const auto& from = id.bytes();
    bytes_.insert(bytes_.end(), from.rbegin() + 8, from.rend());
    bytes_.insert(bytes_.end(), from.rbegin(), from.rbegin() + 8);
  }
  [[nodiscard]] bool empty() const { return bytes_.empty(); }
  [[nodiscard]] std::uint64_t hash() const { return XXH3_64bits(bytes_.data(), bytes_.size()); }

 private:
  std::vector<std::byte> bytes_;
};

std::vector<std::string_view> replica_racks(const metadata::image& image, const metadata::partition& partition) {
  std::vector<std::string_view> out;
  for (const broker_id replica : partition.replicas) {
    const metadata::broker_registration* broker = image.find_broker(replica);
    if (broker != nullptr && broker->rack) out.emplace_back(*broker->rack);
  }
  return out;
}

}  // namespace

topic_catalog::topic_catalog() {
  static const auto empty = std::make_shared<const metadata::image>();
  image_ = empty;
}

void topic_catalog::set_image(std::shared_ptr<const metadata::image> next) {
  const auto before = std::exchange(image_, std::move(next));
  if (before == image_) return;
  const bool has_same_names = before->topic_ids == image_->topic_ids;
  const bool has_same_brokers = before->brokers.same_as(image_->brokers);
  if (!has_same_names || !before->acls.same_as(image_->acls)) ++names_version_;
  const std::size_t dropped = std::erase_if(hashes_, [&](const auto& entry) {
    return !has_same_brokers || before->find_topic(entry.first) != image_->find_topic(entry.first);
  });
  if (!has_same_names || dropped > 0) ++topics_version_;
}

std::uint64_t topic_catalog::hash_of(const metadata::topic& topic) {
  const auto [cached, is_new] = hashes_.try_emplace(topic.id);
  if (!is_new) return cached->second;
  hash_input input;
  input.put(0, 1);  // The version of the hash.
  input.put(topic.id);
  input.put(topic.name);
  input.put(topic.partitions.size(), 4);
  for (std::size_t i = 0; i < topic.partitions.size(); ++i) {
    input.put(i, 4);
    std::vector<std::string_view> racks = replica_racks(*image_, *topic.partitions[i]);
    std::ranges::sort(racks);
    for (const std::string_view rack : racks) {
      input.put(rack.size(), 4);
      input.put(rack);
    }
  }
  return cached->second = input.hash();
}

std::int64_t topic_catalog::hash(const name_set& topics) {
  hash_input input;
  for (const std::string& name : topics) {
    if (const metadata::topic* topic = image_->find_topic(name)) input.put(hash_of(*topic), 8);
  }
  return input.empty() ? 0 : static_cast<std::int64_t>(input.hash());
}

std::vector<std::string_view> topic_catalog::racks_of(const topic_id_partition& partition) const {
  const metadata::topic* topic = image_->find_topic(partition.topic);
  const metadata::partition* found = topic == nullptr ? nullptr : topic->find(partition.partition);
  return found == nullptr ? std::vector<std::string_view>() : replica_racks(*image_, *found);
}

std::vector<described_consumer_group::topic> topic_catalog::describe(const partition_set& partitions) const {
  std::vector<described_consumer_group::topic> out;
  for (const topic_id_partition& one : partitions) {
    const metadata::topic* topic = image_->find_topic(one.topic);
    if (topic == nullptr) continue;
    if (out.empty() || out.back().id != one.topic) out.push_back({.id = one.topic, .name = topic->name});
    out.back().partitions.push_back(one.partition);
  }
  return out;
}

name_set topic_catalog::match(const regex& pattern, const topic_rights& rights) const {
  name_set out;
  image_->topic_ids.for_each([&](const std::string& name, const topic_id&) {
    if (pattern.matches(name) && (!rights.may_describe || rights.may_describe(name))) out.insert(name);
  });
  return out;
}

}  // namespace moldau::coord
