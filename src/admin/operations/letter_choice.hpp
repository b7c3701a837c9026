#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "admin/operations/dead_letter.hpp"

namespace moldau::operations {

/// The dead letters that `--letter`, `--since` and `--until` choose; all of them by default.
class letter_choice {
 public:
  /// Each range is "partition:offset" or "partition:first-last". Errors: `invalid_argument`.
  [[nodiscard]] static result<letter_choice> from(const std::vector<std::string>& ranges, std::int64_t since_ms,
                                                  std::int64_t until_ms);

  /// Call it for each letter that could be sent.
  [[nodiscard]] bool chooses(const job_origin& letter, std::int64_t timestamp_ms);
  /// The values of `--letter` that have chosen nothing so far.
  [[nodiscard]] std::vector<std::string> unmatched() const;

 private:
  struct letter_range {
    std::string text;
    std::int32_t partition = 0;
    std::int64_t first = 0;
    std::int64_t last = 0;
    bool has_matched = false;
  };

  std::vector<letter_range> ranges_;
  std::int64_t since_ms_ = INT64_MIN;
  std::int64_t until_ms_ = INT64_MAX;
};

}  // namespace moldau::operations
