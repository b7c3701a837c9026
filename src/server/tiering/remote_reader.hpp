#pragma once

#include <optional>
#include <vector>

#include "server/tiering/download_cache.hpp"

namespace moldau::tiering {

/// The reads of `broker::remote_storage`. Each one is tried against the cache, and again whenever a download has ended.
class remote_reader {
 public:
  remote_reader(core_context& core, download_cache& cache) : core_(core), cache_(cache) {}

  [[nodiscard]] rt::task<result<storage::read_result>> read(replica::partition& partition, storage::read_options wanted,
                                                            rt::time_point deadline);
  [[nodiscard]] rt::task<result<std::vector<storage::aborted_transaction>>> aborted_transactions(
      replica::partition& partition, offset from, offset to, rt::time_point deadline);
  [[nodiscard]] rt::task<result<std::optional<storage::timestamp_offset>>> offset_for_timestamp(
      replica::partition& partition, std::int64_t timestamp_ms, rt::time_point deadline);

 private:
  struct place {
    std::vector<metadata::remote_segment>::const_iterator segment;
    std::shared_ptr<const manifest> described;
    std::vector<chunk>::const_iterator in;
  };

  /// The first chunk that ends above `from` and has a timestamp that isn't lower; nothing if there is none.
  result<std::optional<place>> locate(const replica::partition& partition, offset from, std::int64_t timestamp_ms);
  /// Nothing if the remote log has no batch from there on.
  result<std::optional<storage::read_result>> try_read(const replica::partition& partition,
                                                       storage::read_options wanted);
  /// Moves to the next chunk. False if there is none that is only remote, or if its manifest isn't there yet.
  bool advance(const replica::partition& partition, place& at);
  /// Downloads up to `chunks_max` of the chunks after `from`, several in each request.
  void read_ahead(const replica::partition& partition, place from, std::size_t chunks_max);
  /// Errors: `why`, unless it is `would_block` and there is time left; `not_leader_or_follower`.
  rt::task<result<void>> wait(const replica::partition& partition, const error& why, rt::time_point deadline);

  core_context& core_;
  download_cache& cache_;
};

}  // namespace moldau::tiering
