#pragma once

#include "mirror/site.hpp"
#include "mirror/state_log.hpp"

namespace moldau::mirror {

/// Creates the source's ACLs at the destination, and deletes those that it created earlier and the source no longer
/// has. The destination's own ACLs stay. Does nothing if the source has no authorizer.
[[nodiscard]] rt::task<result<void>> copy_acls(site& source, site& destination, state_log& log);

}  // namespace moldau::mirror
