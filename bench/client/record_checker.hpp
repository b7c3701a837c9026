#pragma once

#include <atomic>
#include <cstdint>
#include <string>
#include <vector>

#include "bench/client/values.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/record.hpp"

namespace moldau::bench {

/// Writes the value of record `index`: the pool's value, with the index in its first eight bytes.
void make_value(const values& pool, std::int64_t index, std::string& value);

/// Checks that a group gets each record once, unchanged, and in its producer's order within its partition. Record N
/// comes from producer N % `producers`. The group's consumers share one checker.
class record_checker {
 public:
  record_checker(const values& pool, std::int64_t records, std::int64_t partitions, std::int64_t producers);

  /// Returns the record's index. A wrong record ends the program.
  std::int64_t check(partition_id partition, const record_view& record);

 private:
  const values& pool_;
  std::int64_t producers_;
  std::vector<std::atomic<bool>> seen_;
  /// By partition and producer.
  std::vector<std::atomic<std::int64_t>> last_index_;
};

}  // namespace moldau::bench
