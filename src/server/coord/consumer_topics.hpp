#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "server/coord/consumer_api.hpp"
#include "server/coord/regex.hpp"

namespace moldau::metadata {
class image;
struct topic;
}  // namespace moldau::metadata

namespace moldau::coord {

/// The cluster's topics as consumer groups need them. It has no topics until `set_image`.
class topic_catalog {
 public:
  topic_catalog();

  void set_image(std::shared_ptr<const metadata::image> next);
  [[nodiscard]] const metadata::image& image() const { return *image_; }
  /// Changes when a `hash` may have changed. Never 0.
  [[nodiscard]] std::uint64_t topics_version() const { return topics_version_; }
  /// Changes when the result of `match` may have changed: with topic names and ACLs. Never 0.
  [[nodiscard]] std::uint64_t names_version() const { return names_version_; }

  /// Kafka's metadata hash (KIP-1101) over the ids, sizes and racks of those of the topics that exist.
  [[nodiscard]] std::int64_t hash(const name_set& topics);
  [[nodiscard]] name_set match(const regex& pattern, const topic_rights& rights) const;
  /// One for each replica whose broker has a rack; valid until `set_image`.
  [[nodiscard]] std::vector<std::string_view> racks_of(const topic_id_partition& partition) const;
  /// Leaves out deleted topics.
  [[nodiscard]] std::vector<described_consumer_group::topic> describe(const partition_set& partitions) const;

 private:
  [[nodiscard]] std::uint64_t hash_of(const metadata::topic& topic);

  std::shared_ptr<const metadata::image> image_;
  std::map<topic_id, std::uint64_t> hashes_;
  std::uint64_t topics_version_ = 1;
  std::uint64_t names_version_ = 1;
};

}  // namespace moldau::coord
