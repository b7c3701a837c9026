#pragma once

#include <string>
#include <utility>
#include <vector>

#include "admin/mirror/site.hpp"
#include "admin/mirror/state.hpp"

namespace moldau::mirror {

/// Fails, with the ids, if the source has taken schemas since the promotion of `_schemas` and the destination lacks
/// them. The records of topics that are still mirrored may need those.
[[nodiscard]] rt::task<result<void>> check_late_schemas(site& source, site& destination, const stored_state& state);

/// Whether the mirror chooses `_schemas`, and can copy it. The destination may have its own.
[[nodiscard]] bool mirrors_schemas(const link_record& link);

/// Warns of the source's schemas that the destination lacks, or whose ids it has given to other schemas.
class schema_check {
 public:
  /// It reads the registries' topics again only when they have grown. A failure to read them is a warning too.
  /// With `are_copied`, the missing schemas will arrive, so it warns only of the ids that differ.
  [[nodiscard]] rt::task<std::vector<std::string>> run(site& source, site& destination, bool are_copied = false);

 private:
  rt::task<result<void>> compare(site& source, site& destination, bool are_copied);

  std::pair<offset, offset> compared_ends_{no_offset, no_offset};
  std::vector<std::string> warnings_;
  /// A broker logs each request that it denies.
  bool is_refused_ = false;
};

}  // namespace moldau::mirror
