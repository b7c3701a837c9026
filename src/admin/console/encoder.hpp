#pragma once

#include <optional>
#include <string>

#include "admin/console/actions.hpp"

/// Turns the text of a form into a record's bytes.
namespace moldau::console {

/// The bytes that the parameters of `part`, "key" or "value", describe; nothing for null.
[[nodiscard]] result<std::optional<std::string>> encode_field(const action_context& in, const parameters& given,
                                                              const std::string& part, const std::string& topic);

/// An example of the latest schema of a topic's key and of its value.
[[nodiscard]] result<json> show_record_template(const action_context& in, const parameters& given);

}  // namespace moldau::console
