#pragma once

#include <string>

namespace moldau::streams {

/// The message of the exception that is being handled, whatever its type.
[[nodiscard]] std::string current_exception_text();
/// Whether that exception is a failed assertion, which no handler may skip.
[[nodiscard]] bool is_broken_invariant();

}  // namespace moldau::streams
