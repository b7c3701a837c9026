#pragma once

#include <memory>

#include "object_format.hpp"

namespace moldau::connectors::s3 {

/// Lets a format that needs a schema take JSON objects without one. Their encoder holds all records until it finishes,
/// and infers the object's columns from all of them. Records with a schema go straight to `typed`.
/// With `keeps_types`, ids, bytes and numbers of a declared type get columns of their own types.
[[nodiscard]] std::unique_ptr<object_format> with_inferred_schemas(std::unique_ptr<object_format> typed,
                                                                   bool keeps_types);

}  // namespace moldau::connectors::s3
