#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "admin/cli/admin/dead_letter.hpp"
#include "admin/cli/commands.hpp"

namespace moldau::cli {

/// The dead letters that `--letter`, `--since` and `--until` choose; all of them by default.
class letter_choice {
 public:
  /// Errors: `invalid_argument`.
  [[nodiscard]] static result<letter_choice> from(const group_arguments& told);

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

}  // namespace moldau::cli
