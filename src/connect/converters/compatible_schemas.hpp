#pragma once

#include <optional>

#include "connect/converters/protobuf_subjects.hpp"

namespace moldau::connect {

/// A schema that holds the same data as `own`, and continues its subject's latest version after a change of the data's
/// fields. In Protobuf, fields keep their numbers. In Avro and JSON Schema, a field is optional if it is new and has no
/// default, or if it was optional. Nothing if the subject is new or already has `own`.
/// Errors: the registry is unavailable.
[[nodiscard]] result<std::optional<moldau::schema::definition>> find_compatible_schema(
    const moldau::schema::schema_cache& schemas, const subject_schema& own, const schema& type,
    const moldau::schema::connect_options& options, bool normalize);

}  // namespace moldau::connect
