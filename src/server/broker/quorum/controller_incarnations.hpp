#pragma once

#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "moldau/core/bytes.hpp"
#include "moldau/core/ids.hpp"

namespace moldau::broker {

/// Recognises a metadata directory that was restored from a backup.
///
/// Each controller process notes a random incarnation id in its directory, and then registers it in the metadata log.
/// A directory that doesn't know its node's last registered process is therefore an old copy. The node learns this from
/// the records that it fetches, or from a candidate's vote request. No I/O.
class controller_incarnations {
 public:
  explicit controller_incarnations(broker_id self) : self_(self) {}

  /// Reads the text of `metadata_marker::incarnations`.
  void load(std::string_view text);
  /// Adds this process, and returns the marker's new text.
  [[nodiscard]] std::string add_own(const uuid& incarnation);
  /// Takes note of a metadata record. False if it registers a process of this node that was unknown until now.
  bool observe(bytes_view record);

  /// Whether the marker or an observed record names that process of this node.
  [[nodiscard]] bool is_own(const uuid& incarnation) const { return own_.contains(incarnation); }
  /// Zero if no registration of that controller was observed.
  [[nodiscard]] uuid last_registered(broker_id controller) const;

 private:
  broker_id self_;
  /// The marker's lines, newest first.
  std::vector<uuid> listed_;
  std::set<uuid> own_;
  std::map<broker_id, uuid> registered_;
};

}  // namespace moldau::broker
