#pragma once

#include "moldau/connect/transform.hpp"
#include "sql/records/form.hpp"

/// The forms from `text` to `session`, which need neither a parser nor a registry.
namespace moldau::records {

/// Errors: `invalid_record`.
[[nodiscard]] result<connect::typed_value> read_simple_form(form as, bytes_view data);

}  // namespace moldau::records
