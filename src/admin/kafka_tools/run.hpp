#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>

#include "core/rt/file.hpp"

/// Stand-ins for Apache Kafka's command-line tools, with their options, output and exit codes. The image installs them
/// under Kafka's names.
namespace moldau::kafka_tools {

/// The parts of the system that the tools use.
struct environment {
  rt::file_system& files;
  /// Unpredictable numbers, for ids and salts.
  std::function<std::uint64_t()> random;
  std::string version;
};

/// Runs the tool that the first word names, such as `kafka-topics`, and returns its exit code: 0, 1 for a failure or a
/// usage error as in Kafka, or 2 for an option that isn't supported. Returns nothing if there is no such tool.
[[nodiscard]] std::optional<int> run(std::span<const char* const> words, const environment& system);

}  // namespace moldau::kafka_tools
