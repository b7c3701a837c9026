#pragma once

#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <tuple>
#include <vector>

#include "server/tiering/core_context.hpp"

namespace moldau::tiering {

/// One core's downloaded chunks and manifests. No call waits: a miss starts the download and returns `would_block`,
/// and the partition's readers are woken when it ends.
///
/// A chunk is kept until it has been read to its end, or for some seconds. Otherwise many readers could evict each
/// other's chunks before any is used. A download waits while such chunks fill the cache.
class download_cache {
 public:
  download_cache(core_context& core, std::uint64_t capacity_bytes) : core_(core), capacity_bytes_(capacity_bytes) {}

  /// Errors: `would_block`; `kafka_storage_error`, once for each failed download.
  [[nodiscard]] result<std::shared_ptr<const manifest>> find_manifest(const replica::partition& partition,
                                                                      const metadata::remote_segment& segment);
  [[nodiscard]] result<shared_bytes> find_chunk(const replica::partition& partition,
                                                const metadata::remote_segment& segment, const chunk& wanted);
  /// Whether the chunk is there, is being downloaded, or has just failed. Counts as a use.
  [[nodiscard]] bool touch(const replica::partition& partition, const metadata::remote_segment& segment,
                           const chunk& wanted);
  /// The partition's share of the room for `prefetch`, which is divided among the partitions that are being read.
  [[nodiscard]] std::uint64_t prefetch_share_bytes(const topic_id_partition& id) const;
  /// Starts one download of adjacent chunks that `touch` hasn't found, for a reader that will get there soon. False if
  /// the cache has no room to spare.
  bool prefetch(const replica::partition& partition, const metadata::remote_segment& segment,
                std::span<const chunk> wanted);
  void prefetch_manifest(const replica::partition& partition, const metadata::remote_segment& segment);
  /// A reader is done with the chunk, so it may be evicted.
  void release(const replica::partition& partition, const metadata::remote_segment& segment, const chunk& done);

  /// The error of the partition's last download if that has failed lately; otherwise empty.
  [[nodiscard]] std::string last_error(const topic_id_partition& id) const;

 private:
  /// The last is the chunk's position, or -1 for the manifest.
  using key = std::tuple<topic_id_partition, std::uint64_t, std::int64_t>;
  struct entry {
    key id;
    std::uint64_t size_bytes = 0;
    bool is_loading = true;
    rt::time_point kept_until = {};
    shared_bytes batches = {};
    std::shared_ptr<const manifest> described = {};
    /// Set if the download has failed. It is retried after `kept_until`.
    std::string error = {};
    bool is_error_reported = false;
  };

  /// Null if there is none, or only a failure that may be retried now.
  entry* find(const key& id);
  [[nodiscard]] static result<void> check_ready(entry& found);
  /// Evicts entries until `size_bytes` more fit beside at most `kept_max` bytes that can't be evicted.
  bool make_room(std::uint64_t size_bytes, std::uint64_t kept_max);
  void erase(std::list<entry>::iterator which);
  entry& find_or_start_manifest(const replica::partition& partition, const metadata::remote_segment& segment);
  entry& add(const key& id, std::uint64_t size_bytes);
  void start_chunks(const replica::partition& partition, const metadata::remote_segment& segment,
                    std::span<const chunk> wanted);
  rt::task<void> load_manifest(entry& into, std::string folder, metadata::remote_segment segment);
  rt::task<void> load_chunks(std::vector<entry*> into, std::string folder, metadata::remote_segment segment,
                             std::vector<chunk> wanted);
  void finish(entry& loaded, const result<void>& done);
  /// Reports a download's outcome, and wakes its readers.
  void announce(topic_id_partition id, const std::string& folder, const metadata::remote_segment& segment,
                const result<void>& done);
  [[nodiscard]] std::uint64_t prefetch_bytes_max() const { return capacity_bytes_ / 4 * 3; }
  void wake(const topic_id_partition& id);
  void wake_crowded_out();

  core_context& core_;
  std::uint64_t capacity_bytes_;
  std::uint64_t size_bytes_ = 0;
  /// The least recently used first.
  std::list<entry> entries_;
  std::map<key, std::list<entry>::iterator> index_;
  std::set<topic_id_partition> crowded_out_;
};

}  // namespace moldau::tiering
