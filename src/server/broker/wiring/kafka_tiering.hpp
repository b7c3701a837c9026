#pragma once

#include <span>
#include <string>

#include "core/rt/file.hpp"
#include "moldau/core/result.hpp"
#include "server/metadata/image.hpp"

namespace moldau::broker {

/// Looks for partitions whose older records are only in Apache Kafka's tiered storage. Opening such a log would cut its
/// leader epochs down to the local segments, and Kafka would no longer find the remote ones.
///
/// Only reads, and blocks. Errors: `invalid_config`, which names the topics.
[[nodiscard]] result<void> check_no_kafka_tiering(rt::file_system& files, std::span<const std::string> directories,
                                                  const metadata::image& image);

/// The same before the node has written anything, by the copy of the metadata that is on its disk. It passes if that
/// copy can't be read, so the check has to be repeated with the cluster's metadata.
[[nodiscard]] result<void> check_no_kafka_tiering_on_disk(rt::file_system& files,
                                                          std::span<const std::string> directories,
                                                          const std::string& metadata_directory);

}  // namespace moldau::broker
