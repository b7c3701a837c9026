#pragma once

#include <string_view>

#include "moldau/connect/transform.hpp"
#include "records/form.hpp"

/// The forms from `text` on, which need neither a parser nor a registry.
namespace moldau::records {

/// Whether it is UTF-8 without the control characters that binary numbers usually have.
[[nodiscard]] bool looks_like_text(std::string_view data);

/// Errors: `invalid_record`.
[[nodiscard]] result<connect::typed_value> read_simple_form(form as, bytes_view data);

}  // namespace moldau::records
