#pragma once

#include <string>

#include "moldau/client/admin.hpp"

namespace moldau::operations {

/// A further sentence for a warning about this disk, such as ". Its largest topics are a (9 GiB), b (1 GiB)…".
/// If the topics take less than half of the used space, it says so, and leaves out the tiny ones.
[[nodiscard]] std::string name_largest_topics(const client::described_log_dir& directory);

}  // namespace moldau::operations
