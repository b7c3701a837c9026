#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "admin/mirror/site.hpp"
#include "admin/mirror/topics.hpp"

/// A plain mirror's topics at the destination, which may be any Kafka.
namespace moldau::mirror {

/// For all brokers of a cluster to learn of a new topic.
inline constexpr std::int64_t new_topic_timeout_ms = 30'000;

/// By the names of the copies.
using copy_ids = std::map<std::string, topic_id>;

class plain_copies {
 public:
  /// A replication factor of 0 stands for the source's, if there are enough brokers.
  plain_copies(site& source, site& destination, std::string prefix, std::int16_t replication_factor, note_sink note)
      : source_(source),
        destination_(destination),
        prefix_(std::move(prefix)),
        replication_factor_(replication_factor),
        note_(std::move(note)) {}

  /// Creates the missing copies and partitions, and waits until the destination lists them. Errors: `not_found` if the
  /// copy of a `followed` topic was deleted; `invalid_config` if a copy would change the records' timestamps.
  [[nodiscard]] rt::task<result<copy_ids>> prepare(const topic_table& sources, std::set<std::string> followed);

 private:
  /// By the names of the sources. A missing copy has no partitions.
  rt::task<result<topic_table>> describe_copies(const topic_table& sources);
  rt::task<result<void>> check_not_deleted(std::string name, topic_facts copy);
  /// The existing copies, by their own names. A copy whose settings can't be read has none.
  rt::task<result<copy::description>> describe_destination(const topic_table& copies);
  /// Only a topic that isn't followed yet gets its settings.
  rt::task<result<copy::description>> describe_source(const topic_table& sources, const copy::description& destination,
                                                      const std::set<std::string>& followed);
  rt::task<result<void>> update_copies(const topic_table& sources, const topic_table& copies,
                                       const std::set<std::string>& followed);

  site& source_;
  site& destination_;
  std::string prefix_;
  std::int16_t replication_factor_;
  note_sink note_;
  /// As the last `prepare` found them.
  copy_ids ids_;
  /// A broker logs each request that it denies.
  std::set<std::string> undescribable_;
};

/// Fails if `sources` lacks a named topic: with `invalid_argument` for an internal one, and otherwise with
/// `unknown_topic_or_partition` and the nearest name.
[[nodiscard]] rt::task<result<void>> check_named_topics(site& source, const topic_table& sources,
                                                        const std::vector<std::string>& named);

}  // namespace moldau::mirror
