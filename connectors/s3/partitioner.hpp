#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/s3/config_keys.hpp"
#include "core/values/time_zone.hpp"
#include "moldau/connect/record.hpp"
#include "path_times.hpp"

namespace moldau::connectors::s3 {

/// Chooses the folder of a record below its topic's folder. One thread at a time.
class partitioner {
 public:
  static void define(connect::config_definition& to);
  /// Adds the mistakes that it finds to `out`.
  [[nodiscard]] static partitioner read(const connect::settings& with, mistakes& out);

  [[nodiscard]] bool is_time_based() const { return kind_ == kind::time; }
  [[nodiscard]] bool uses_wall_clock() const { return clock_ == clock::wall; }
  [[nodiscard]] const values::time_zone& zone() const { return zone_; }

  /// The time that `timestamp.extractor` asks for. Errors: `bad_data`.
  [[nodiscard]] result<std::int64_t> time_of(const connect::record& one, std::int64_t now_ms) const;
  /// For a result of `time_of` that comes from a field without a unit. Empty if its year is likely.
  [[nodiscard]] std::string describe_unlikely_time(const connect::record& one, std::int64_t time_ms) const;
  /// Appends the folder, such as "partition=3". `time_ms` comes from `time_of`. Errors: `bad_data`.
  [[nodiscard]] result<void> append_folder(std::string& to, const connect::record& one, std::int64_t time_ms);
  /// Whether `append_folder` can give this folder for a record of the Kafka partition.
  [[nodiscard]] bool can_produce(std::string_view folder, std::int32_t partition) const;

 private:
  enum class kind : std::uint8_t { partition, field, time };
  enum class clock : std::uint8_t { wall, record, field };

  void read_times(const connect::settings& with, const std::string& name, mistakes& out);

  kind kind_ = kind::partition;
  clock clock_ = clock::wall;
  std::string delimiter_;
  std::vector<std::string> fields_;
  std::string time_field_;
  values::time_zone zone_;
  joda_pattern pattern_;
  std::int64_t duration_ms_ = 1;
  /// The last period's start in local time, and its folder.
  std::optional<std::int64_t> period_ms_;
  std::string period_folder_;
};

}  // namespace moldau::connectors::s3
