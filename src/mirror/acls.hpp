#pragma once

#include "mirror/site.hpp"
#include "mirror/state_log.hpp"

namespace moldau::mirror {

/// Creates the source's ACLs at the destination, and deletes those that it created earlier and the source no longer
/// has. The destination's own ACLs stay. Does nothing if the source has no authorizer.
///
/// While the destination refuses an ACL that denies, access is only narrowed. ACLs that it refuses because they could
/// never match are no failure if leaving them out lets nobody in; `note` gets a line for each, in every call.
[[nodiscard]] rt::task<result<void>> copy_acls(site& source, site& destination, state_log& log, note_sink note);

}  // namespace moldau::mirror
