#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>

#include "core/base/log.hpp"
#include "server/coord/coordinator.hpp"
#include "server/coord/share/share_state.hpp"

namespace moldau::coord {

struct share_state_options {
  /// `share.coordinator.snapshot.update.records.per.snapshot`
  std::int32_t updates_per_snapshot = 500;
  /// `share.coordinator.write.timeout.ms`
  std::int64_t write_timeout_ms = 5000;
  std::int64_t prune_interval_ms = 300'000;
  std::function<bool(const topic_id&)> topic_exists;
  /// All records below this offset have been superseded by committed ones. It must not enter the coordinator.
  std::function<void(offset)> on_prunable;
};

/// The share coordinator of one partition of `__share_group_state`. `coordinator` says how it is driven.
///
/// The topic isn't compacted: a key's state is its last snapshot and the updates after it.
class share_state_coordinator final : public coordinator, private state_machine {
 public:
  share_state_coordinator(share_state_options options, runtime::appender append, base::logger log);

  /// Responds once the state that the response depends on is committed.
  /// Errors: `invalid_request` for a key that isn't initialized, `fenced_leader_epoch`, `fenced_state_epoch`,
  /// `coordinator_not_available`, `not_coordinator`.
  void handle(const share_state_request& request, instant now, reply<share_state_result> done);

  void replay(bytes_view key, std::optional<bytes_view> value, record_place place) override {
    apply(key, value, place);
  }
  void end_transaction(producer_id, bool) override {}
  void loaded(instant now) override;
  void resign() override { runtime_.flush(); }
  void unload() override { runtime_.fail(errc::not_coordinator); }
  [[nodiscard]] runtime& writes() override { return runtime_; }
  void committed(offset end, instant now) override;
  void poll(instant now) override;
  [[nodiscard]] std::optional<std::int64_t> next_deadline_ms() const override;

 private:
  struct entry {
    share_state state;
    std::int32_t snapshot_epoch = -1;
    std::int64_t created_ms = 0;
    offset snapshot_offset = no_offset;
    std::int32_t updates = 0;
    /// The last pruning didn't find its topic. One miss may be due to old metadata.
    bool lacked_topic = false;
  };

  void apply(bytes_view key, std::optional<bytes_view> value, record_place place) override;
  void set_time(instant now);
  /// The record that carries out a request, if it needs one.
  [[nodiscard]] result<std::optional<record>> record_for(const share_state_request& request) const;
  [[nodiscard]] record snapshot_of(const share_key& key, const entry& stored) const;
  /// Writes new snapshots of the keys that keep old records alive, and reports where the log may begin.
  void prune();

  share_state_options options_;
  base::logger log_;
  runtime runtime_;
  instant now_;
  std::map<share_key, entry> entries_;
  /// Of the last applied record; and its value after the last pruning.
  offset last_offset_ = no_offset;
  offset pruned_at_ = no_offset;
  std::int64_t next_prune_ms_ = 0;
};

}  // namespace moldau::coord
