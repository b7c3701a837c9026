#pragma once

#include <cstdint>
#include <string>

#include "core/schema/formats/schema_cache.hpp"

/// A Protobuf converter can describe its data in two ways that aren't compatible: see
/// `alternative_protobuf_definition`. It continues with the one that its subject has.
namespace moldau::connect {

struct subject_schema {
  std::string subject;
  moldau::schema::definition schema;
};

/// The way in which a converter gets the id that it writes.
enum class id_source : std::uint8_t { registration, lookup, latest_version };

/// Whether to write with `alternative`; a new subject gets `usual`. Errors: the registry is unavailable.
[[nodiscard]] result<bool> continues_alternative(const moldau::schema::schema_cache& schemas,
                                                 const subject_schema& usual, const subject_schema& alternative,
                                                 id_source source, bool normalize);

}  // namespace moldau::connect
