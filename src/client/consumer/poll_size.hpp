#pragma once

#include <cstddef>

#include "core/rt/world.hpp"

namespace moldau::client {

/// The most records of one poll, where `max.poll.records` isn't set: about a second of the application's work.
///
/// It starts at Java's 500 and grows for a fast application, whose polls would otherwise cost more than its records. It
/// goes below 500 only after the work on one poll has missed the deadline, because an application may also be slow for
/// each poll instead of for each record. No I/O.
class poll_size {
 public:
  static constexpr std::size_t usual_records = 500;
  static constexpr std::size_t most_records = std::size_t{16} << 10U;

  /// `deadline`: the longest that the work on one poll may take.
  explicit poll_size(rt::duration deadline) : deadline_(deadline) {}

  [[nodiscard]] std::size_t limit() const { return limit_; }
  void on_records_returned(std::size_t records, rt::time_point now);
  /// The application is done with the records that were returned last.
  void on_next_poll(rt::time_point now);

 private:
  rt::duration deadline_;
  std::size_t limit_ = usual_records;
  std::size_t returned_ = 0;
  rt::time_point returned_at_{};
};

}  // namespace moldau::client
