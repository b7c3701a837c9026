#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "admin/copy/description.hpp"

namespace moldau::copy {

struct topic_changes {
  bool is_new = false;
  /// The new total; 0 if it stays.
  std::size_t partitions = 0;
  /// Only for a new topic.
  std::size_t replicas = 0;
  std::vector<client::config_change> settings = {};
};

struct offset_changes {
  bool is_share_group = false;
  /// These come before the commits. A share group loses the offsets of their whole topics.
  std::vector<topic_partition> deletions = {};
  offset_map commits = {};
  /// These are right already. Committing them again keeps them from expiring.
  offset_map renewals = {};
  /// The offsets that the ledger must have before the commits.
  offset_map claims = {};
  /// The group has moved some offsets itself, and keeps those.
  bool keeps_own = false;
};

struct group_setting_changes {
  std::vector<client::config_change> changes = {};
  /// The names that the ledger must have before the changes.
  std::set<std::string> claims = {};
};

struct acl_changes {
  /// Denials that keep leftover copies closed. Nothing else changes until they exist.
  acl_set guards = {};
  acl_set created = {};
  acl_set revoked = {};
  /// The applier needs these two to keep a resource closed if the destination refuses an ACL: the destination's ACLs
  /// that stay, and the source's.
  acl_set kept = {};
  acl_set wanted = {};

  [[nodiscard]] bool is_empty() const { return guards.empty() && created.empty() && revoked.empty(); }
};

/// The changes to a destination, and the things to tell the operator.
struct plan {
  /// By their names at the destination.
  std::map<std::string, topic_changes> topics = {};
  /// These two have an entry for each planned group, also without changes.
  std::map<std::string, offset_changes> offsets = {};
  std::map<std::string, group_setting_changes> group_settings = {};
  acl_changes acls = {};
  std::map<client::quota_entity, client::quota_values> quotas = {};
  std::vector<client::config_change> rules = {};
  /// Sentences that hold once the changes are applied.
  std::vector<std::string> reports = {};
  /// Why no new topic may be copied: the ACLs stay as they are because the source seems to have lost its state, or a
  /// plain mirror's copy would change the records.
  std::optional<std::string> obstacle = {};

  [[nodiscard]] bool has_changes() const;
};

}  // namespace moldau::copy
