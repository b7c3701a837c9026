#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "client/consumer/consumer_partition.hpp"
#include "client/consumer/fetch_user.hpp"
#include "client/consumer/fetched.hpp"
#include "core/rt/spawn.hpp"

namespace moldau::client {

/// Holds a consumer's fetched records until polls take them, and decompresses them ahead on a worker. Lives on the
/// client's thread.
///
/// Parts are numbered in the order of their arrival, and each partition's are handed out in that order. A part from
/// before a seek or a revocation is dropped.
class fetch_buffer {
 public:
  fetch_buffer(rt::world& world, consumed_partitions& assigned, rt::gate& tasks, fetch_user& user)
      : world_(world), assigned_(assigned), tasks_(tasks), user_(user) {}

  /// Adds the records at the partition's fetch position, and moves that behind them. `is_end`: the partition has no
  /// more for now.
  void add(consumed_partition& state, fetched_partition records, std::size_t bytes, const batches_summary& summary,
           bool is_end);
  /// The partition has no records at its position. The next poll reports that, once for each offset.
  void reach_end(consumed_partition& state);
  /// Reports an end again, because its poll wasn't taken.
  void repeat_end(topic_partition partition);

  /// Hands out at most `most` records, and the ends. Errors: the next batch can't be opened; it stays.
  [[nodiscard]] result<void> give(polled& into, std::size_t most);
  /// Starts the worker on the next compressed part, if it is idle and not too far ahead.
  void open_ahead();
  /// Empties the buffer if it has only records that no poll may take now. They are fetched again later.
  void make_room();
  /// From now on, the worker gets no more parts.
  void stop() { is_stopped_ = true; }

  /// As fetched.
  [[nodiscard]] std::size_t bytes() const { return bytes_; }
  [[nodiscard]] std::uint64_t next_part_number() const { return next_part_; }
  /// Whether a poll may take records of a part with a lower number.
  [[nodiscard]] bool has_readable_before(std::uint64_t part_number) const;
  [[nodiscard]] bool has_records_of(const topic_partition& partition) const;
  [[nodiscard]] body_pool& bodies() const { return *bodies_; }

 private:
  /// One partition's records from one response.
  struct part {
    std::uint64_t number = 0;
    std::shared_ptr<const topic_partition> of;
    std::uint64_t round = 0;
    std::size_t bytes = 0;
    /// Empty while the worker has it.
    std::optional<fetched_partition> fetched;
    bool is_compressed = false;
    /// Whether the partition ends behind it.
    bool is_end = false;
    /// The opened records, of which the first `given` have been handed out.
    body_ptr opened;
    std::size_t given = 0;
    std::optional<error> wrong;
  };

  /// Null if the part is outdated.
  [[nodiscard]] consumed_partition* state_of(const part& one) const;
  [[nodiscard]] bool is_readable(const part& one) const;
  rt::task<void> open_on_worker(std::uint64_t number, fetched_partition what);
  bool give_from(part& from, consumed_partition& state, std::size_t most, polled& into);
  std::size_t drop_part(std::size_t index);

  rt::world& world_;
  consumed_partitions& assigned_;
  rt::gate& tasks_;
  fetch_user& user_;
  /// Those before `first_part_` have been dropped.
  std::vector<part> parts_;
  std::size_t first_part_ = 0;
  std::uint64_t next_part_ = 1;
  /// The sum over the parts.
  std::size_t bytes_ = 0;
  /// Reached since the last poll. A seek may have outdated some.
  std::vector<topic_partition> ends_;
  std::shared_ptr<body_pool> bodies_ = std::make_shared<body_pool>();
  decode_context decoding_here_;
  decode_context decoding_on_worker_;
  bool is_opening_ = false;
  bool is_stopped_ = false;
};

}  // namespace moldau::client
