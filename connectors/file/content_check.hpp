#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "file_position.hpp"
#include "log_file.hpp"

namespace moldau::connectors::file {

/// Compares all bytes that were read of a file with the position's checksum. A position's fingerprint covers only their
/// start and end, which an export that is written again may well keep.
///
/// A check reads the file in steps, between its lines. A growing log is checked the less often the larger it is.
class content_check {
 public:
  using time_point = std::chrono::steady_clock::time_point;

  /// Takes the file as checked in this state.
  void assume_checked(const file_status& status) { checked_ = status; }
  [[nodiscard]] bool is_due(const file_status& status, time_point now) const;
  /// Takes the next step of a check that is due. Returns false once it has found a difference.
  [[nodiscard]] result<bool> step(log_file& file, const file_status& status, file_position& at, time_point now);

 private:
  struct running_check {
    file_position expected;
    std::int64_t done_bytes = 0;
    std::uint32_t checksum = 0;
  };

  /// The file's state when the last check began.
  file_status checked_ = {};
  time_point next_check_ = time_point::min();
  std::optional<running_check> running_;
};

}  // namespace moldau::connectors::file
