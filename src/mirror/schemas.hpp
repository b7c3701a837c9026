#pragma once

#include <string>
#include <utility>
#include <vector>

#include "mirror/site.hpp"
#include "mirror/state.hpp"

namespace moldau::mirror {

/// Fails, with the ids, if the source has taken schemas since the promotion of `_schemas` and the destination lacks
/// them. The records of topics that are still mirrored may need those.
[[nodiscard]] rt::task<result<void>> check_late_schemas(site& source, site& destination, const stored_state& state);

/// Warns of the source's schemas that the destination lacks, if the filters leave `_schemas` out.
class schema_check {
 public:
  /// It reads the registries' topics again only when they have grown. A failure to read them is a warning too.
  [[nodiscard]] rt::task<std::vector<std::string>> run(site& source, site& destination, scope filters);

 private:
  rt::task<result<void>> compare(site& source, site& destination, const scope& filters);

  std::pair<offset, offset> compared_ends_{no_offset, no_offset};
  std::vector<std::string> warnings_;
  /// A broker logs each request that it denies.
  bool is_refused_ = false;
};

}  // namespace moldau::mirror
