#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "admin/cli/commands.hpp"
#include "admin/cli/records/produce_json.hpp"
#include "moldau/client/producer.hpp"

namespace moldau::cli {

/// Decides whether the records of `consume --json` keep their partitions. In a topic with another number of partitions,
/// they would lie apart from later records with the same keys.
class imported_partitions {
 public:
  /// `told` outlives it.
  explicit imported_partitions(const produce_arguments& told) : told_(told) {}

  /// Removes the partition from `record`, which was parsed from `from`, if its key should choose one.
  /// Errors: `invalid_argument` if the topic lacks that partition.
  [[nodiscard]] result<void> adjust(client::producer& producer, const json& from, parsed_record& record);

 private:
  /// 0 if it is unknown.
  [[nodiscard]] std::int32_t count_of(client::producer& producer, const std::string& topic);
  void note_once(const std::string& text);

  const produce_arguments& told_;
  std::map<std::string, std::int32_t> counts_;
  bool has_noted_ = false;
};

}  // namespace moldau::cli
