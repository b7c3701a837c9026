#pragma once

#include <cstdint>
#include <string>

#include "core/rt/file.hpp"

namespace moldau::storage {

/// Evicts a synced file from `position` to its end, so that reads see only bytes that the disk has. Blocks.
void evict_tail(rt::file& file, std::uint64_t position, std::uint64_t size_bytes);

/// After a failed write, the page cache keeps bytes that the disk lacks, and no later sync writes them. So this marks
/// the log directory for the next start to write them again. If the disk refuses the mark, it evicts the directory's
/// files instead, and the next start reads what the disk really has. Blocks.
void distrust_page_cache(rt::file_system& files, const std::string& directory);

}  // namespace moldau::storage
