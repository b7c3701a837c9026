#pragma once

#include <optional>

#include "core/schema/formats/parsed_schema.hpp"

namespace moldau::schema {

/// The Protobuf schema of `definition_for` as the next version after `latest`. Fields keep the numbers that they have
/// there, and new ones get unused numbers. The numbers of dropped fields are reserved, and their messages stay. Nothing
/// if the shape is no struct, or if `latest` has references.
[[nodiscard]] std::optional<definition> protobuf_successor(const definition& latest, const connect::schema& shape,
                                                           const connect_options& options);

}  // namespace moldau::schema
