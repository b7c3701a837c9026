#pragma once

#include <set>
#include <utility>
#include <vector>

#include "admin/mirror/site.hpp"
#include "admin/mirror/state_log.hpp"
#include "admin/mirror/topics.hpp"
#include "client/cluster/leader_calls.hpp"

namespace moldau::mirror {

/// Records that these ACLs are the destination's from now on, whichever topics a later mirror follows.
void hand_over_acls(const std::set<client::acl_binding>& acls, const std::string& source_cluster,
                    const stored_state& state, state_changes& into);

/// Reads both clusters' ACLs, plans and applies the changes, and keeps the ledger in the state topic. It does nothing
/// if the source has no authorizer. `note` gets the plan's reports in every call.
class acl_copier {
 public:
  acl_copier(site& source, site& destination, state_log& log, note_sink note)
      : source_(source), destination_(destination), log_(log), source_log_(source), note_(std::move(note)) {}

  /// `sources` are the source's topics that the link's scope includes.
  [[nodiscard]] rt::task<result<void>> copy(link_record link, const topic_table& sources, client::persistence how);

 private:
  rt::task<result<acl_set>> read_reverse_copies();
  rt::task<result<copy::plan>> plan(scope filters, copy::description from, copy::description to, copy::ledger before);
  rt::task<result<void>> store_copied(const acl_set& copied);

  site& source_;
  site& destination_;
  state_log& log_;
  state_log source_log_;
  note_sink note_;
  /// The number of promoted topics that the present changes were planned with.
  std::size_t promotions_ = 0;
};

}  // namespace moldau::mirror
