#pragma once

#include "mongodb/bson/bson.hpp"

namespace moldau::connectors::mongodb {

enum class map_order : std::uint8_t {
  as_given,
  /// The order of Java's HashMap. MongoDB compares compound ids field by field, so ids need the Java connector's order
  /// to find the documents that it wrote.
  java_hash,
};

/// Converts a record's key or value: a structure, a map, Extended JSON text, or BSON bytes. Maps inside the field `_id`
/// always have Java's order. Errors: `bad_data`.
[[nodiscard]] result<std::string> to_document(const value& from, map_order order = map_order::as_given);

}  // namespace moldau::connectors::mongodb
