#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "mirror/site.hpp"
#include "mirror/topics.hpp"

/// A plain mirror's topics at the destination, which may be any Kafka.
namespace moldau::mirror {

/// For all brokers of a cluster to learn of a new topic.
inline constexpr std::int64_t new_topic_timeout_ms = 30'000;

/// The properties of a new copy, from those of its source. `note` gets a line for each that is left out.
[[nodiscard]] std::map<std::string, std::string> properties_of_copy(const std::string& topic,
                                                                    const std::vector<client::config_entry>& source,
                                                                    const note_sink& note);

/// Creates the missing copies and partitions, and waits until the destination lists them. A replication factor of 0
/// stands for the source's, if there are enough brokers.
[[nodiscard]] rt::task<result<void>> create_plain_copies(site& source, site& destination, const topic_table& sources,
                                                         std::string prefix, std::int16_t replication_factor,
                                                         note_sink note);

/// Fails if `sources` lacks a named topic: with `invalid_argument` for an internal one, and otherwise with
/// `unknown_topic_or_partition` and the nearest name.
[[nodiscard]] rt::task<result<void>> check_named_topics(site& source, const topic_table& sources,
                                                        const std::vector<std::string>& named);

}  // namespace moldau::mirror
