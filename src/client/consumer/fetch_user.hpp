#pragma once

#include <cstdint>
#include <memory>

#include "client/consumer/consumer_partition.hpp"
#include "moldau/core/result.hpp"

namespace moldau::client {

/// The consumer, as its `fetcher` and its `fetch_buffer` need it.
class fetch_user {
 public:
  virtual ~fetch_user() = default;

  [[nodiscard]] virtual std::shared_ptr<void> keep_alive() = 0;
  /// See `consumed_partition::round`.
  [[nodiscard]] virtual std::uint64_t next_round() = 0;
  /// A broker can take the next fetch, and the buffer may have new records.
  virtual void on_fetch_ended() = 0;
  /// A worker has decompressed records.
  virtual void on_records_opened() = 0;
  /// A batch that begins at the partition's position is about to be handed out.
  virtual void on_next_batch(const consumed_partition& state) = 0;
  /// The leader doesn't have the partition's position.
  virtual void on_out_of_range(consumed_partition& state) = 0;
  virtual void fail_with(error why) = 0;
};

}  // namespace moldau::client
