#pragma once

#include <span>
#include <string>

#include "metadata/image.hpp"
#include "moldau/core/result.hpp"
#include "rt/file.hpp"

namespace moldau::broker {

/// Looks for partitions whose older records are only in Apache Kafka's tiered storage. Opening such a log would cut its
/// leader epochs down to the local segments, and Kafka would no longer find the remote ones.
///
/// Only reads, and blocks. Errors: `invalid_config`, which names the topics.
[[nodiscard]] result<void> check_no_kafka_tiering(rt::file_system& files, std::span<const std::string> directories,
                                                  const metadata::image& image);

}  // namespace moldau::broker
