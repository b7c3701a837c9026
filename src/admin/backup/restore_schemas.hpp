#pragma once

#include <optional>
#include <string_view>

#include "admin/backup/workers.hpp"

namespace moldau::backup {

/// In a catalog's `left_out`, if the cluster had schemas.
inline constexpr std::string_view schemas_left_out = "the schemas (_schemas wasn't chosen)";

/// For a restore that leaves the registry's topic out. It warns if schema ids in the restored records could name other
/// schemas in this cluster, or none. `left_out` is that topic, if the backup has it. `had_schemas` says that only its
/// source had.
void note_other_schemas(const surroundings& with, const catalog& backup, const std::optional<saved_topic>& left_out,
                        bool had_schemas);

}  // namespace moldau::backup
