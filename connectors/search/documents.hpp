#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "search_config.hpp"

namespace moldau::connectors::search {

/// A record as two lines of a bulk request: what to do, and the document.
struct bulk_item {
  const connect::record* from = nullptr;
  std::string index;
  /// Empty: the cluster makes one.
  std::string id;
  std::string lines;
  bool has_version = false;
  bool has_offset_in_id = false;
  /// Set for an id that is made of the offset: see `version_for_time`.
  std::optional<std::int64_t> time_version = {};
};

/// The distance between the versions of two milliseconds. Each edit of a document in the index adds 1.
inline constexpr std::int64_t versions_per_ms = 1000;
/// The version of a document whose id is made of its offset. It falls as the record's timestamp rises. So a repeated
/// record may replace its own document, but a later record at a reused offset may not.
[[nodiscard]] std::optional<std::int64_t> version_for_time(std::optional<std::int64_t> timestamp_ms);

enum class offset_use : std::uint8_t { none, ids, versions };
/// How the documents of a topic depend on their records' offsets.
[[nodiscard]] offset_use use_of_offsets(std::string_view topic, const search_options& options);

/// Where a topic's records go: lower case, without a leading '-' or '_', at most 255 bytes.
[[nodiscard]] std::string index_for(std::string_view topic, const search_options& options);

/// Errors: `bad_data`, when the record can't be a document.
[[nodiscard]] result<bulk_item> item_for(const connect::record& one, const search_options& options);

/// The mapping of an index for records with this schema, as JSON; empty if the schema is no structure.
[[nodiscard]] std::string mapping_for(const connect::schema& type);

}  // namespace moldau::connectors::search
