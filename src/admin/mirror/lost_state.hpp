#pragma once

#include "admin/mirror/acls.hpp"

namespace moldau::mirror {

/// Call it if the state has no link to the source. If the destination has copies of that source, the state was lost.
/// The ACLs that equal the source's, and the idle groups' offsets in the copies, are then recorded as the mirror's
/// again. Returns the ACLs that only the destination has.
[[nodiscard]] rt::task<result<acl_set>> recover_lost_state(site& source, site& destination, state_log& log,
                                                           scope copied, note_sink note);

}  // namespace moldau::mirror
