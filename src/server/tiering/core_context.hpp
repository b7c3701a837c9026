#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "core/base/metrics.hpp"
#include "core/rt/callback_list.hpp"
#include "core/rt/spawn.hpp"
#include "server/broker/shard.hpp"
#include "server/metadata/remote_log.hpp"
#include "server/replica/partition.hpp"
#include "server/tiering/async_store.hpp"
#include "server/tiering/chunk_receiver.hpp"
#include "server/tiering/manifest.hpp"
#include "server/tiering/rate_limit.hpp"

namespace moldau::tiering {

struct broker_limits {
  rate_limit uploads;
  rate_limit downloads;
};

/// The error for a range of an object whose checksum is wrong.
[[nodiscard]] std::unexpected<error> damaged_range(std::string_view key, std::uint64_t position,
                                                   std::uint64_t size_bytes);

/// The things that all tasks of one core's tiered storage use.
///
/// No task holds a partition while it waits for the store: a partition's deletion, and with it all later metadata,
/// would wait too. Tasks keep its id, and find it again.
class core_context {
 public:
  core_context(broker::shard& at, std::unique_ptr<async_store> store, std::shared_ptr<broker_limits> limits);

  [[nodiscard]] broker::shard& shard() { return shard_; }
  [[nodiscard]] rt::world& world() { return shard_.world(); }
  [[nodiscard]] const base::logger& log() const { return log_; }
  [[nodiscard]] const config::broker_config& config() const { return shard_.config(); }
  /// A round is `remote.log.manager.task.interval.ms`.
  [[nodiscard]] rt::time_point after_rounds(int count);
  /// Null unless this broker leads the partition in that epoch.
  [[nodiscard]] replica::partition* find_led(const topic_id_partition& id, leader_epoch epoch);
  [[nodiscard]] std::string folder_of(const replica::partition& partition);

  [[nodiscard]] rt::task<result<object_store::response>> send(object_store::request what);
  /// Downloads a range and compares its checksum. Errors: the store's; `corrupt_message`.
  [[nodiscard]] rt::task<result<shared_bytes>> download(object_store::request what, std::uint32_t crc);
  /// Downloads adjacent chunks of the object `what.key` in one request. Errors: the store's. The result says which
  /// chunks are intact.
  [[nodiscard]] rt::task<result<chunk_receiver>> download_chunks(object_store::request what,
                                                                 std::span<const chunk> wanted,
                                                                 chunk_receiver::mode how);
  [[nodiscard]] rt::task<result<manifest>> download_manifest(std::string folder, metadata::remote_segment segment,
                                                             bool is_urgent);
  /// Wait for the broker's limits. Errors: `closed`.
  [[nodiscard]] rt::task<result<void>> pace_upload(topic_id_partition id, std::uint64_t bytes);
  [[nodiscard]] rt::task<result<void>> pace_download(topic_id_partition id, std::uint64_t bytes);
  /// Names the limit that holds up a transfer of the partition for many minutes; otherwise empty.
  [[nodiscard]] std::string long_wait_of(const topic_id_partition& id) const;

  /// Asks the controller. Errors: its refusal; `timed_out`, after which the change may have been made.
  [[nodiscard]] rt::task<result<void>> commit(const metadata::remote_change& change, std::int64_t timeout_ms = 30'000);
  /// Returns at `deadline`, or earlier if the partition's readers are woken. Errors: `closed`.
  [[nodiscard]] rt::task<result<void>> wait_for(topic_id_partition id, rt::time_point deadline);
  /// Errors: `closed`.
  [[nodiscard]] rt::task<result<void>> sleep_until(rt::time_point at) { return wait_for({}, at); }

  /// Counts and logs a failure. A long outage is logged once a minute for each kind, and a damaged or missing
  /// object once a minute for each partition.
  enum class activity : std::uint8_t { upload, download, deletion, retention };
  void note_failure(activity what, std::string_view subject, const error& why);
  void note_success(activity what);
  base::counter& uploaded_bytes() { return *uploaded_bytes_; }
  base::counter& downloaded_bytes() { return *downloaded_bytes_; }

  void spawn(rt::task<void> what) { tasks_.spawn(std::move(what)); }
  [[nodiscard]] bool is_stopping() const { return is_stopping_; }
  [[nodiscard]] rt::task<void> stop();

 private:
  struct failures {
    std::unique_ptr<base::counter> count;
    std::optional<rt::time_point> logged_at = {};
    bool is_recovery_due = false;
  };

  rt::task<result<void>> pace(rate_limit& limit, std::string_view property, topic_id_partition id, std::uint64_t bytes);

  broker::shard& shard_;
  base::logger log_;
  std::unique_ptr<async_store> store_;
  std::shared_ptr<broker_limits> limits_;
  std::unique_ptr<base::counter> uploaded_bytes_;
  std::unique_ptr<base::counter> downloaded_bytes_;
  std::array<failures, 4> failures_;
  std::map<std::string, rt::time_point, std::less<>> damage_logged_at_;
  std::optional<rt::time_point> hang_logged_at_;
  /// The properties of the limits that transfers wait long for.
  std::multimap<topic_id_partition, std::string_view> long_waits_;
  std::optional<rt::time_point> long_wait_logged_at_;
  rt::callback_list on_stop_;
  rt::gate tasks_;
  bool is_stopping_ = false;
};

}  // namespace moldau::tiering
