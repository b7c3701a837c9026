#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "core/rt/callback_list.hpp"
#include "core/rt/event.hpp"
#include "core/wire/share_backlog.hpp"
#include "server/broker/cluster_view.hpp"
#include "server/broker/share/record_window.hpp"
#include "server/replica/partition.hpp"
#include "server/storage/async_mutex.hpp"

namespace moldau::broker {

class shard;
class share_service;

/// One share group's records in one partition, for one unbroken lead: it loads the `record_window` from the share
/// coordinator, delivers from it, and stores its changes. Lives on the partition's core.
class share_partition : public std::enable_shared_from_this<share_partition> {
 public:
  /// The batches that hold a claim's records, and the limit of their size.
  struct delivery {
    std::vector<shared_bytes> batches;
    std::uint64_t size_bytes = 0;
    std::uint64_t max_bytes = 0;
    /// The first batch may exceed the limit (KIP-74).
    bool may_exceed = false;
    /// When the request arrived.
    rt::time_point requested{};
  };
  /// Names applied acknowledgements for `await_stored`.
  struct receipt {
    std::uint64_t generation = 0;
    std::uint64_t version = 0;
    /// The span of the rejected records; empty without any.
    offset first_rejected{0};
    offset last_rejected{-1};
  };

  share_partition(share_service& service, coord::share_key key, const replica::partition& of);

  [[nodiscard]] const coord::share_key& key() const { return key_; }
  [[nodiscard]] leader_epoch epoch() const { return epoch_; }
  /// The same broker leads in the next epoch, so the locks stay.
  void advance_epoch() { epoch_ = leader_epoch(epoch_.value() + 1); }

  /// Call before each fetch, with the time of its request. A new holder or an expired `share_state_lease` makes the
  /// partition compare its state with the coordinator's, because the group's offsets may have been reset.
  void attach(lock_holder holder, const std::string& member, rt::time_point received);
  /// Whether a load that should end soon holds back records. A fetch that passed the partition by would never get
  /// them, if its member polls less often than the lease lasts.
  [[nodiscard]] bool is_delivery_pending() const;
  /// Returns when the present load has ended, has failed once or is overdue, and at `deadline` at the latest.
  [[nodiscard]] rt::task<void> await_load(rt::time_point deadline = rt::time_point::max());
  /// Why there is nothing to deliver, if the state can't be loaded.
  [[nodiscard]] const std::optional<error>& load_error() const { return load_error_; }
  /// About how many bytes could be delivered, up to `enough`.
  [[nodiscard]] std::uint64_t deliverable_bytes(std::uint32_t enough);
  /// Acquires records, if there are any. Errors: as `storage::log::read`, if nothing was acquired.
  [[nodiscard]] rt::task<result<void>> fetch(record_claim& claim, delivery& into);
  /// Changes whenever a fetch that found nothing may find something.
  [[nodiscard]] std::pair<std::uint64_t, offset> progress() const;
  /// `on_release` and `on_append` are each called once, at the next such change.
  void watch(rt::callback& on_release, rt::callback& on_append);

  /// Errors: `invalid_record_state`.
  [[nodiscard]] result<receipt> acknowledge(lock_holder holder, std::span<const acknowledgement> ranges);
  /// After an error the acknowledgements may or may not take effect.
  /// Errors: `not_leader_or_follower`, `request_timed_out`.
  [[nodiscard]] rt::task<result<void>> await_stored(receipt acknowledged, rt::time_point deadline);
  void release_all(lock_holder holder);
  [[nodiscard]] bool has_locks_of(lock_holder holder) const { return window_ && window_->has_locks_of(holder); }

  /// Counts the unfinished records, with a state that it loads if needed. Nothing if that fails or is slow.
  [[nodiscard]] rt::task<std::optional<wire::share_backlog>> measure_backlog(bool lists_held, rt::time_point deadline);

  /// The lead has ended. Unstored changes are lost.
  void close();

 private:
  /// Counts the failures of a retried operation, and reports when they last.
  class retry;

  [[nodiscard]] std::int64_t now_ms() const;
  [[nodiscard]] replica::partition* partition() const;
  [[nodiscard]] offset readable_end(const replica::partition& of) const;
  [[nodiscard]] bool can_deliver() const { return window_ && !is_loading_ && !is_store_failing_; }
  [[nodiscard]] bool is_load_timely() const { return is_loading_ && !is_closed_ && now_ms() < load_due_ms_; }
  void refresh_settings();
  result<void> take_batch(const shared_bytes& bytes, offset& next, bool is_aborted, record_claim& claim,
                          delivery& into);

  // share_partition_state.cpp
  void start_load();
  rt::task<void> load(std::shared_ptr<share_partition> self);
  [[nodiscard]] rt::task<result<void>> load_once();
  [[nodiscard]] rt::task<result<offset>> choose_start();
  [[nodiscard]] bool needs_store() const { return window_ && window_->version() > stored_version_ && !is_storing_; }
  void start_store();
  rt::task<void> store(std::shared_ptr<share_partition> self);
  rt::task<void> send_dead_letters(std::shared_ptr<share_partition> self);
  /// Call after each change of the window: starts the writes and the timer that it needs.
  void after_change();
  void on_timer();
  void drop_window();
  /// Wakes `await_stored`, `await_load` and, with `has_records`, the fetches.
  void notify(bool has_records);

  // share_partition_rewind.cpp
  /// Rewinds the stored state if an unclean election has followed its last leader. Returns that leader's epoch.
  [[nodiscard]] rt::task<result<leader_epoch>> check_for_truncation();
  /// If the log has lost records that `stored` covers, cuts it to the end of `written_in`, also at the coordinator.
  [[nodiscard]] rt::task<result<void>> rewind_if_truncated(coord::share_state& stored, leader_epoch written_in);

  share_service& service_;
  shard& shard_;
  coord::share_key key_;
  std::string topic_;
  leader_epoch epoch_;
  /// The view that `settings_` come from.
  std::weak_ptr<const metadata::image> settings_image_;
  coord::delivery_settings settings_;

  std::optional<record_window> window_;
  /// Changes with the window.
  std::uint64_t generation_ = 0;
  std::int32_t state_epoch_ = 0;
  std::uint64_t stored_version_ = 0;
  offset stored_start_ = no_offset;
  rt::time_point lease_end_ = rt::time_point::min();
  std::optional<error> load_error_;
  std::int64_t load_again_at_ms_ = 0;
  /// Requests wait for the present load until then.
  std::int64_t load_due_ms_ = 0;
  std::string stuck_reason_;
  /// With their member ids.
  std::map<lock_holder, std::string> holders_;
  std::int64_t used_at_ms_ = 0;
  bool is_loading_ = false;
  bool is_storing_ = false;
  bool is_store_failing_ = false;
  bool is_sending_dead_letters_ = false;
  bool is_closed_ = false;
  bool has_warned_of_deletion_ = false;

  /// One fetch reads at a time, so that two don't read the same records from the disk.
  storage::async_mutex reading_;
  std::uint64_t releases_ = 0;
  rt::callback_list watchers_;
  rt::event stored_;
  std::unique_ptr<rt::timer> timer_;
  std::int64_t timer_at_ms_ = 0;
};

}  // namespace moldau::broker
