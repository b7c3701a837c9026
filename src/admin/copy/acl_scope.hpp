#pragma once

#include <cstdint>
#include <set>
#include <string>

#include "admin/copy/ledger.hpp"
#include "admin/copy/scope.hpp"

namespace moldau::copy {

/// Decides which of the source's ACLs a mirror is in charge of.
class acl_scope {
 public:
  enum class role : std::uint8_t {
    /// It is created and revoked as at the source.
    followed,
    /// It covers promoted topics, their groups or their producers' transactions, and nothing else that was mirrored at
    /// their promotion. The destination decides on it.
    handed_over,
    /// It covers only topics that aren't mirrored. A copy that an earlier mirror made is still revoked.
    unrelated,
  };

  /// `sources` are the source's topics that `chosen` includes.
  acl_scope(name_filter chosen, const topic_table& sources, const ledger& before,
            const std::string& destination_cluster, const acl_set& source_acls = {});

  [[nodiscard]] const std::set<std::string>& followed_topics() const { return followed_topics_; }

  /// Errors: those of the filter.
  [[nodiscard]] result<role> role_of(const client::acl_binding& acl) const;
  /// Whether it was handed over, but covers something that is mirrored now.
  [[nodiscard]] bool is_contested(const client::acl_binding& acl) const;

 private:
  [[nodiscard]] result<role> find_role_by_topics(const client::acl_binding& acl) const;

  name_filter chosen_;
  std::set<client::acl_binding> handed_over_;
  std::set<std::string> followed_topics_;
  std::set<std::string> promoted_topics_;
  /// The source has these from the destination.
  std::set<std::string> reverse_topics_;
  /// The groups with copied offsets in the topics above.
  std::set<std::string> followed_groups_;
  std::set<std::string> promoted_groups_;
  /// These have grants on promoted topics, and none on followed ones.
  std::set<std::string> moved_principals_;
};

}  // namespace moldau::copy
