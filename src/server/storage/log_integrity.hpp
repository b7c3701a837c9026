#pragma once

#include <cstdint>
#include <string>

#include "core/rt/file.hpp"
#include "moldau/core/result.hpp"

namespace moldau::storage {

/// Whether a replicated log still holds every record that it has confirmed. Best first.
///
/// Recovery leaves a consistent log whatever it had to cut, so the next start would find nothing wrong. A loss is
/// therefore noted in the log's folder before anything is cut, and stays there until the replica is in sync again.
enum class log_integrity : std::uint8_t {
  intact,
  /// Recovery cut off a tail that looks like an unfinished write.
  torn,
  /// The process crashed while it confirmed records before it synced them.
  unsynced,
  /// Records are missing: recovery met damage, the log ends below its recorded end, or it is still being filled.
  incomplete,
};

/// The note in a partition's folder: `intact` if there is none, `incomplete` if it can't be understood. Blocks.
[[nodiscard]] result<log_integrity> read_integrity(rt::file_system& files, const std::string& directory);
/// Durably writes the note, or removes it for `intact`. Blocks.
[[nodiscard]] result<void> write_integrity(rt::file_system& files, const std::string& directory, log_integrity state);
/// The same, unless the folder has a worse note already.
[[nodiscard]] result<void> lower_integrity(rt::file_system& files, const std::string& directory, log_integrity state);

/// Whether the bad batch at `position` of a segment with `size` bytes looks like a write that a crash interrupted: it
/// reaches past the end of the file, or one of its disk sectors holds only zeros. Blocks.
[[nodiscard]] result<bool> looks_torn(rt::file& segment, std::uint64_t position, std::uint64_t size);

}  // namespace moldau::storage
