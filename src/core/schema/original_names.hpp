#pragma once

#include <string_view>

namespace moldau::schema {

/// A parameter of a field's type: the field's own name, where Avro doesn't allow it and has it scrubbed.
inline constexpr std::string_view original_name_parameter = "moldau.field.name";

}  // namespace moldau::schema
