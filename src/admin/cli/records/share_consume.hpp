#pragma once

#include "admin/cli/commands.hpp"
#include "admin/cli/records/record_text.hpp"

namespace moldau::cli {

/// `consume --share`; returns the exit code. `text` is open, but for its schemas.
int consume_shared(const context& in, const consume_arguments& told, record_text& text);

}  // namespace moldau::cli
