#pragma once

#include <cstdint>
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
  /// From `values::describe_unlikely_time`, for the time of a data stream.
  std::string unlikely_time = {};
};

enum class offset_use : std::uint8_t { none, ids, versions };
/// How the documents of a topic depend on their records' offsets.
[[nodiscard]] offset_use use_of_offsets(std::string_view topic, const search_options& options);

/// Where a topic's records go: lower case, without a leading '-' or '_', at most 255 bytes.
[[nodiscard]] std::string index_for(std::string_view topic, const search_options& options);

/// The name in an id that is made of the offset. Only the original one keeps topics apart that a transform merges.
enum class id_topic : std::uint8_t { routed, original };

/// How an index takes the records of one topic.
struct index_layout {
  id_topic ids = id_topic::routed;
  /// Null if it is unknown.
  connect::value mapping = {};
};

/// Errors: `bad_data`, when the record can't be a document.
[[nodiscard]] result<bulk_item> item_for(const connect::record& one, const search_options& options,
                                         const index_layout& layout = {});

/// A value without a schema may still be a date or a time.
[[nodiscard]] connect::schema type_or_own(const connect::schema& type, const connect::value& one);

/// The mapping of a field with typed values of this schema, as JSON.
[[nodiscard]] std::string field_mapping_for(const connect::schema& type);

}  // namespace moldau::connectors::search
