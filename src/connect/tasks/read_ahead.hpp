#pragma once

#include <future>
#include <optional>
#include <vector>

#include "moldau/client/consumer.hpp"
#include "moldau/connect/transform.hpp"

namespace moldau::connect {

/// A polled batch, with the values of its first records already converted.
struct prepared_batch {
  client::record_batch raw;
  std::vector<typed_value> values = {};
};

/// Holds a sink's next poll, and converts its values on another thread while the task writes the previous poll.
///
/// That thread stops at the first value that it can't convert. The task's thread converts the rest, so errors are
/// handled there, and in order. All calls belong to the task's thread.
class read_ahead {
 public:
  [[nodiscard]] bool empty() const { return batches_.empty(); }
  /// Returns the held batches, and holds `next` instead.
  [[nodiscard]] std::vector<prepared_batch> exchange(std::vector<client::record_batch> next);
  /// Starts converting. `by` may get a record twice, and nobody else may use it before `wait` or `exchange`.
  void start(converter& by);
  void wait();
  /// Leaves freeing values of an earlier poll to the next conversion's thread, whose allocator they came from.
  void free_later(std::vector<typed_value> values);
  /// Drops a partition's batches. Returns the offset of the first dropped record, if there was one.
  std::optional<offset> drop(const topic_partition& partition);

 private:
  void convert(converter& by);

  std::vector<prepared_batch> batches_;
  std::vector<typed_value> unused_;
  /// Last, because its destructor waits for the thread that uses the other members.
  std::future<void> conversion_;
};

}  // namespace moldau::connect
