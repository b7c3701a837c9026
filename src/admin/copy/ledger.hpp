#pragma once

#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "admin/copy/description.hpp"

namespace moldau::copy {

/// The settings of one group that follow the source. Any other setting is the destination's own.
struct copied_settings {
  std::set<std::string> names = {};
  /// A promotion has moved the group, so the mirror removes none of them.
  bool is_handed_over = false;
};

/// How the destination stored a topic before a rejoin. A smaller source can't tell, so the copy keeps these.
struct topic_layout {
  std::string source_cluster;
  std::size_t replicas = 0;
  /// Its own `min.insync.replicas`, and its settings for tiered storage.
  std::map<std::string, std::string> settings = {};
  /// The values that it had from its brokers, of the settings that copies inherit.
  setting_values inherited = {};
};

/// The things that earlier runs have copied from this source. Anything else at the destination is its own. A mirror
/// keeps them in its state topic, and a restore finds them in the backups that were restored before.
struct ledger {
  /// The destination's topics that follow the source.
  std::set<std::string> copies = {};
  /// Those of the copies whose original the source has deleted, or created again.
  std::set<std::string> leftovers = {};
  /// The promoted topics, with the ids of their originals.
  std::map<std::string, topic_id> promoted = {};
  /// By topic: the names and values. Only `mode::follow` also removes others.
  std::map<std::string, std::set<std::pair<std::string, std::string>>> topic_settings = {};
  /// By topic: those that rejoins to this source have recorded.
  std::map<std::string, topic_layout> layouts = {};

  acl_set acls = {};
  /// Promotions have left these to the destination.
  acl_set handed_over_acls = {};
  /// A mirror in the other direction keeps these at the source. Copying them back would undo a removal.
  acl_set reverse_acls = {};

  /// The promotions of these topics haven't recorded which groups had their own offsets.
  std::set<std::string> unknown_readers = {};
  /// The rest is by group.
  std::map<std::string, std::map<topic_partition, std::vector<offset>>> offsets = {};
  /// For a rejoin: the topics in which the group doesn't follow the source.
  std::map<std::string, std::set<std::string>> own_offsets = {};
  /// No run has set these offsets yet. A member that has joined meanwhile may have begun at the partition's end.
  std::map<std::string, std::set<topic_partition>> pending_offsets = {};
  std::map<std::string, copied_settings> group_settings = {};
  /// As `reverse_acls`.
  std::map<std::string, std::set<std::string>> reverse_group_settings = {};
};

}  // namespace moldau::copy
