#pragma once

#include <optional>

#include "backup/workers.hpp"

namespace moldau::backup {

/// For a restore that leaves the registry's topic out. It warns if schema ids in the restored records could name other
/// schemas in this cluster, or none. `left_out` is that topic, if the backup has it.
void note_other_schemas(const surroundings& with, const catalog& backup, const std::optional<saved_topic>& left_out);

}  // namespace moldau::backup
