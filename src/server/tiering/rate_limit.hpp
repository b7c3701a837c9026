#pragma once

#include <cstdint>
#include <mutex>

#include "core/rt/world.hpp"

namespace moldau::tiering {

/// A limit of bytes per second that a broker's cores share. Transfers queue in bytes, not in time, so a new rate also
/// applies to those that wait already. Thread safe.
class rate_limit {
 public:
  /// A place in the queue: the bytes of all earlier transfers.
  using ticket = double;

  [[nodiscard]] ticket reserve(rt::time_point now, std::uint64_t bytes, std::int64_t bytes_per_s);
  /// The time until the transfer may begin, if the rate stays as it is; at most a year.
  [[nodiscard]] rt::duration time_left(rt::time_point now, ticket place, std::int64_t bytes_per_s);

 private:
  void advance(rt::time_point now, std::int64_t bytes_per_s);

  std::mutex guard_;
  double reserved_bytes_ = 0;
  /// Never above `reserved_bytes_`, so idle time earns no burst.
  double passed_bytes_ = 0;
  rt::time_point updated_{};
};

}  // namespace moldau::tiering
