#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "moldau/connect/config.hpp"

namespace moldau::connectors {

/// The `csv.*` settings of a source. An unset value is detected for each file.
struct csv_options {
  std::optional<char> delimiter = {};
  /// Unset: quotes are ordinary characters.
  std::optional<char> quote = '"';
  /// Makes the next quote, delimiter or escape character an ordinary one.
  std::optional<char> escape = {};
  /// Unset: a header is expected, and a first row that looks like data is refused.
  std::optional<bool> has_header = {};
  std::optional<std::int64_t> skipped_lines = {};
  /// Replaces the header's names.
  std::vector<std::string> columns = {};
  /// A cell with this text and without quotes is null.
  std::optional<std::string> null_text = {};
  std::optional<bool> trims = {};
  /// Numbers such as `1.300,00` become `1300.00`.
  bool rewrites_numbers = true;
  /// Whether a row of totals is left out. Unset: a certain one is, and a possible one is a problem.
  std::optional<bool> skips_totals = {};
  bool skips_bad_rows = false;

  /// The keys that `read` needs in the connector's definition.
  [[nodiscard]] static connect::config_definition definition();
  [[nodiscard]] static csv_options read(const connect::settings& with);
  /// Finds settings that contradict each other.
  [[nodiscard]] static std::vector<connect::config_mistake> check(const connect::settings& with);
};

}  // namespace moldau::connectors
