#pragma once

#include <map>
#include <optional>
#include <string>

#include "moldau/client/consumer.hpp"
#include "tests/cluster/backup/rig.hpp"

namespace moldau::backup {

/// Restores each backup over the previous one, on a cluster that is in use. Runs are interrupted and repeated at
/// random, and the operator follows the advice of each error.
class restore_operator {
 public:
  explicit restore_operator(rig& sites) : rig_(sites), random_(sites.world.random()) {}

  /// Returns after a run that has succeeded. Throws if one fails without a cause.
  void restore(const catalog& made);
  /// Changes a byte in a piece of the backup, as a failing disk does.
  void damage_piece(const catalog& made);

 private:
  [[nodiscard]] result<catalog> run_disturbed(const catalog& made);
  [[nodiscard]] bool follow_advice(const catalog& made, const std::string& message);
  void start_consumers(const catalog& made);
  void delete_topic(const std::string& name);

  rig& rig_;
  testing::sim::random_source& random_;
  std::map<std::string, topic_id> restored_;
  std::optional<client::consumer> member_;
  bool has_damaged_pieces_ = false;
};

}  // namespace moldau::backup
