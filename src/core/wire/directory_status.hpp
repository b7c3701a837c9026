#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "moldau/core/bytes.hpp"

namespace moldau::wire {

/// The tagged field of a directory in a DescribeLogDirs response, in which moldau adds to Kafka's fields.
inline constexpr std::uint32_t directory_status_tag = 0x6d6f6c;

/// Encoded as strings that each begin with a letter for their kind, and end with a zero byte.
struct directory_status {
  /// Equal for directories of one broker that share their free space. Empty if it is unknown.
  std::string file_system_id;
  /// Sentences that name their directory. Problems hinder clients now; warnings are risks.
  std::vector<std::string> problems;
  std::vector<std::string> warnings;

  [[nodiscard]] std::string encode() const {
    std::string out = 'i' + file_system_id + '\0';
    for (const std::string& text : problems) out += 'p' + text + '\0';
    for (const std::string& text : warnings) out += 'w' + text + '\0';
    return out;
  }

  /// Skips the kinds that it doesn't know.
  [[nodiscard]] static directory_status decode(bytes_view field) {
    directory_status out;
    for (std::string_view rest = as_text(field); !rest.empty();) {
      const std::string_view entry = rest.substr(0, rest.find('\0'));
      rest.remove_prefix(std::min(rest.size(), entry.size() + 1));
      if (entry.starts_with('i')) out.file_system_id = entry.substr(1);
      if (entry.starts_with('p')) out.problems.emplace_back(entry.substr(1));
      if (entry.starts_with('w')) out.warnings.emplace_back(entry.substr(1));
    }
    return out;
  }

  /// From a directory's `unknown_tags`. Empty for Apache Kafka.
  template <typename Tags>
  [[nodiscard]] static directory_status find(const Tags& tags) {
    for (const auto& field : tags) {
      if (field.tag == directory_status_tag) return decode(field.data);
    }
    return {};
  }
};

}  // namespace moldau::wire
