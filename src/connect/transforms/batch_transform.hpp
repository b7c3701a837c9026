#pragma once

#include <span>
#include <string>
#include <vector>

#include "moldau/connect/transform.hpp"

namespace moldau::connect {

/// A built-in transform whose calls cost much more than its records. The chain passes it all records of a poll.
class batch_transform : public transform {
 public:
  /// Changes the records in place. Returns for each whether it goes on, or its own error.
  [[nodiscard]] virtual result<std::vector<result<bool>>> apply_all(std::span<record* const> records) = 0;
  [[nodiscard]] virtual std::vector<std::string> take_warnings() = 0;

  result<std::optional<record>> apply(record in) final {
    record* const only = &in;
    MOLDAU_TRY_ASSIGN(const auto outcomes, apply_all({&only, 1}));
    MOLDAU_TRY(outcomes[0]);
    if (!*outcomes[0]) return std::nullopt;
    return in;
  }
};

}  // namespace moldau::connect
