#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/log.hpp"
#include "core/wire/protocol/heartbeat_request.hpp"
#include "core/wire/protocol/join_group_request.hpp"
#include "core/wire/protocol/sync_group_request.hpp"
#include "server/coord/classic_group.hpp"
#include "server/coord/consumer_group.hpp"
#include "server/coord/consumer_settings.hpp"
#include "server/coord/consumer_topics.hpp"
#include "server/coord/coordinator.hpp"
#include "server/coord/group_api.hpp"
#include "server/coord/offset_store.hpp"
#include "server/coord/rebalance_history.hpp"
#include "server/coord/runtime.hpp"
#include "server/coord/share/share_api.hpp"
#include "server/coord/share/share_group.hpp"
#include "server/coord/share/share_settings.hpp"
#include "server/coord/streams/streams_api.hpp"
#include "server/coord/streams/streams_settings.hpp"
#include "server/coord/timers.hpp"

namespace moldau::wire::protocol {
struct consumer_group_heartbeat_request;
struct share_group_heartbeat_request;
struct streams_group_heartbeat_request;
}  // namespace moldau::wire::protocol

namespace moldau::coord {

class consumer_edit;
class consumer_reconciler;
struct streams_request;

struct group_options {
  /// `group.initial.rebalance.delay.ms`.
  std::int32_t initial_rebalance_delay_ms = 3000;
  /// `group.min.session.timeout.ms` and `group.max.session.timeout.ms`.
  std::int32_t min_session_timeout_ms = 6000;
  std::int32_t max_session_timeout_ms = 1'800'000;
  /// `group.max.size`.
  std::int32_t max_size = INT32_MAX;
  /// `offset.metadata.max.bytes`, in UTF-16 units as Kafka counts.
  std::int32_t offset_metadata_max = 4096;
  /// `offsets.retention.minutes`.
  std::int64_t offsets_retention_ms = std::int64_t{7} * 24 * 60 * 60 * 1000;
  /// `offsets.retention.check.interval.ms`.
  std::int64_t retention_check_interval_ms = 600'000;
  /// `offsets.commit.timeout.ms`.
  std::int64_t commit_timeout_ms = 5000;
  /// The most that one batch may take (`max.message.bytes` of the topic); the most that one request may write before it
  /// is compressed, if that is more.
  std::size_t batch_bytes_max = 1'048'588;
  std::size_t write_bytes_max = 0;
  /// 64 random bits, for member ids.
  std::function<std::uint64_t()> random;
};

/// The group coordinator of one partition of `__consumer_offsets`: classic groups, consumer groups (KIP-848), share
/// groups (KIP-932), streams groups (KIP-1071) and committed offsets. `coordinator` says how it is driven.
class group_coordinator final : public coordinator, private state_machine {
 public:
  group_coordinator(group_options options, runtime::appender append, base::logger log);

  // Loading.
  /// Record types without a handler here are skipped.
  void replay(bytes_view key, std::optional<bytes_view> value, record_place place) override {
    apply(key, value, place);
  }
  void end_transaction(producer_id transaction, bool commit) override { offsets_.end_transaction(transaction, commit); }
  /// Replay is over: sessions begin to run.
  void loaded(instant now) override;
  /// The broker stops, or the partition goes: parked requests get `not_coordinator`, and nothing may be handed in any
  /// more. What waits for its commit may still get it.
  void resign() override;
  /// The same, and nothing will be committed any more.
  void unload() override;

  /// Call before `loaded`, and whenever the cluster's metadata changes. Groups follow at their next heartbeats.
  void set_cluster(std::shared_ptr<const metadata::image> image, consumer_settings settings,
                   share_group_settings share_settings = {}) {
    topics_.set_image(std::move(image));
    consumer_settings_ = std::move(settings);
    share_settings_ = share_settings;
  }
  [[nodiscard]] const metadata::image& image() const { return topics_.image(); }

  // The consumer protocol.
  void consumer_heartbeat(const wire::protocol::consumer_group_heartbeat_request& request, const caller& from,
                          const topic_rights& rights, instant now, reply<consumer_heartbeat_result> done);

  // Share groups. A change of offsets needs a group without members; a reset creates a missing group.
  void share_heartbeat(const wire::protocol::share_group_heartbeat_request& request, const caller& from, instant now,
                       reply<share_heartbeat_result> done);
  /// The connection that carried the member's heartbeats has closed. The member is removed unless it sends the next
  /// one.
  void note_share_disconnect(std::string_view id, const std::string& member, instant now);
  /// Of any type.
  [[nodiscard]] bool has_group(std::string_view id) const { return groups_.contains(id); }
  void reset_share_offsets(std::string_view id, const std::map<topic_id_partition, offset>& starts, instant now,
                           reply<result<share_work>> done);
  /// Without `topics`: of all.
  void delete_share_offsets(std::string_view id, const std::optional<std::set<topic_id>>& topics, instant now,
                            reply<result<share_work>> done);
  void finish_share_work(const share_work& work, const topic_errors& failed, instant now, reply<errc> done);
  [[nodiscard]] described_consumer_group describe_share(std::string_view id) const;
  /// The partitions that have been initialized.
  [[nodiscard]] partition_set share_partitions(std::string_view id) const;

  // Streams groups.
  void set_streams_settings(const streams_settings& settings) { streams_settings_ = settings; }
  void streams_heartbeat(const wire::protocol::streams_group_heartbeat_request& message, const caller& from,
                         instant now, reply<streams_heartbeat_result> done);
  [[nodiscard]] described_streams_group describe_streams(std::string_view id) const;

  // The classic protocol, also in a consumer group.
  void join(const wire::protocol::join_group_request& request, const caller& from, instant now,
            reply<join_result> done);
  void sync(const wire::protocol::sync_group_request& request, instant now, reply<sync_result> done);
  void heartbeat(const wire::protocol::heartbeat_request& request, instant now, reply<errc> done);
  void leave(std::string_view group, std::span<const leaving_member> members, instant now, reply<leave_result> done);

  // Offsets.
  void commit_offsets(const commit_request& request, const caller& from, instant now, reply<commit_result> done);
  void fetch_offsets(const fetch_request& request, instant now, reply<fetch_result> done);
  /// Answers one code a partition, or one for all as the result's error.
  void delete_offsets(const delete_offsets_request& request, instant now, reply<commit_result> done);
  /// Topics that are no more: their offsets go.
  void topics_deleted(const std::map<topic_id, std::string>& topics, instant now);

  // Administration. What is listed and described is what stands now.
  [[nodiscard]] std::vector<listed_group> list(const group_filter& wanted) const;
  [[nodiscard]] described_group describe(std::string_view group, std::int16_t api_version) const;
  [[nodiscard]] described_consumer_group describe_consumer(std::string_view group) const;
  /// Null for a group that has had no rebalance here.
  [[nodiscard]] const rebalance_history* find_rebalances(std::string_view group) const;
  /// Answers one code a group, in order. A share group gets `would_block` until its offsets have been deleted.
  void remove_groups(std::span<const std::string_view> groups, instant now, reply<std::vector<errc>> done);

  // What the owner drives.
  [[nodiscard]] runtime& writes() override { return runtime_; }
  void flush() { runtime_.flush(); }
  [[nodiscard]] bool has_gathered() const { return runtime_.has_gathered(); }
  [[nodiscard]] std::optional<offset> uncommitted_end() const { return runtime_.uncommitted_end(); }
  void committed(offset end, instant now) override;
  /// Expires sessions, completes rebalances whose time is over, drops offsets past their retention.
  void poll(instant now) override;
  [[nodiscard]] std::optional<std::int64_t> next_deadline_ms() const override;

  // For tests and tools.
  [[nodiscard]] const classic_group* find_classic(std::string_view group) const;
  [[nodiscard]] const consumer_group* find_consumer(std::string_view group) const;
  [[nodiscard]] const streams_group* find_streams(std::string_view group) const;
  [[nodiscard]] const offset_store& offsets() const { return offsets_; }

 private:
  /// KIP-394: from this version of JoinGroup on, a new member is first given its id.
  static constexpr std::int16_t member_id_required_since = 4;

  /// `join` and `sync` are a classic group's, or in a consumer group a classic member's. In a streams group
  /// `join` is the initial delay.
  enum class timer_kind : std::uint8_t { session, join, sync, revocation, retention };
  struct timer_key {
    timer_kind kind;
    std::string group;
    std::string member;
    friend auto operator<=>(const timer_key&, const timer_key&) = default;
  };
  /// One of the four.
  struct entry {
    std::unique_ptr<classic_group> classic;
    std::unique_ptr<consumer_group> consumer;
    std::unique_ptr<share_group> share;
    std::unique_ptr<streams_group> streams;
    /// Null until the first one. A share group has none.
    std::unique_ptr<rebalance_history> rebalances;

    [[nodiscard]] bool is_empty() const;
    [[nodiscard]] std::vector<record> tombstones() const;
  };
  /// Takes the time in and appends what was gathered, before and after: only commits are gathered over calls.
  class turn {
   public:
    turn(group_coordinator& of, instant now) : of_(of) {
      of_.set_time(now);
      of_.runtime_.flush();
    }
    turn(const turn&) = delete;
    turn& operator=(const turn&) = delete;
    ~turn() { of_.runtime_.flush(); }

   private:
    group_coordinator& of_;
  };

  void set_time(instant now) {
    now_ = now;
    runtime_.set_time(now.monotonic_ms);
  }
  void apply(bytes_view key, std::optional<bytes_view> value, record_place place) override;
  void apply_offset(bytes_view key, std::optional<bytes_view> value, record_place place);
  void apply_group(bytes_view key, std::optional<bytes_view> value);
  void apply_consumer(bytes_view key, std::optional<bytes_view> value);
  void apply_share(bytes_view key, std::optional<bytes_view> value);
  void apply_streams(bytes_view key, std::optional<bytes_view> value, offset at);

  [[nodiscard]] classic_group* classic(std::string_view group);
  [[nodiscard]] consumer_group* consumer(std::string_view group);
  classic_group& make_classic(std::string_view group);
  void erase_group(std::string_view group);
  /// Offsets that outlive their group's records stay readable, as those of a simple group.
  void erase_group_but_offsets(const std::string& group);
  /// Without `assignments`, the members' own count.
  [[nodiscard]] static record group_record(const classic_group& group,
                                           const std::map<std::string, shared_bytes>* assignments);
  void write_group(const classic_group& group, const std::map<std::string, shared_bytes>* assignments,
                   runtime::callback done);

  // Joining; see group_join.cpp.
  using protocols = std::vector<member_protocol>;
  void join_new(classic_group& group, const wire::protocol::join_group_request& request, const caller& from,
                protocols offered, reply<join_result> done);
  void join_known(classic_group& group, const wire::protocol::join_group_request& request, const caller& from,
                  protocols offered, reply<join_result> done);
  void add_member(classic_group& group, const wire::protocol::join_group_request& request, const caller& from,
                  std::string id, protocols offered, reply<join_result> done);
  void update_member(classic_group& group, classic_member& member, const wire::protocol::join_group_request& request,
                     protocols offered, reply<join_result> done);
  void replace_static_member(classic_group& group, const wire::protocol::join_group_request& request,
                             const caller& from, const std::string& old_id, protocols offered, reply<join_result> done);
  [[nodiscard]] bool accepts(const classic_group& group, std::string_view member) const;
  [[nodiscard]] std::string new_member_id(std::string_view prefix);
  [[nodiscard]] static join_result current_generation(const classic_group& group, const classic_member& member);

  // Rebalancing; see group_rebalance.cpp.
  void rebalance_or_complete(classic_group& group, rebalance_cause cause);
  void prepare_rebalance(classic_group& group, rebalance_cause cause);
  /// Call once the group has its entry.
  void note_rebalance(std::string_view group, rebalance_cause cause, bool has_other_members);
  [[nodiscard]] static rebalance_cause caused_by(const classic_member& member, rebalance_reason reason,
                                                 std::optional<std::string_view> detail = {});
  void complete_join_if_all_joined(classic_group& group);
  void complete_join(classic_group& group);
  void continue_initial_delay(classic_group& group);
  void expire_session(classic_group& group, const std::string& member);
  void expire_sync(classic_group& group);
  void remove_member(classic_group& group, std::string_view member);
  void propagate_assignment(classic_group& group, errc error);
  void assignment_stored(const std::string& group, std::int32_t generation,
                         const std::map<std::string, shared_bytes>& assignment, errc error);
  void stop_sync_timer(classic_group& group);
  void reset_session(const classic_group& group, const classic_member& member);
  void start_timer(timer_kind kind, const std::string& group, std::string member, std::int64_t after_ms);

  // Consumer groups; see consumer_heartbeat.cpp.
  result<consumer_group*> require_consumer_group(std::string_view id);
  result<consumer_heartbeat_result> renew_consumer(const wire::protocol::consumer_group_heartbeat_request& request,
                                                   const caller& from, const topic_rights& rights);
  result<consumer_heartbeat_result> leave_consumer_group(
      const wire::protocol::consumer_group_heartbeat_request& request);
  /// Checks that the group has room for a joining member, and gives it the place of its instance id.
  result<void> admit_consumer(const consumer_group& group, consumer_reconciler& steps, const std::string& id,
                              std::optional<std::string_view> instance, bool is_classic);
  /// May replace the group by a classic one.
  result<void> remove_consumers(consumer_group& group, const name_set& members, rebalance_reason kind,
                                std::string_view reason);
  void expire_consumer(consumer_group& group, const timer_key& due);
  /// Appends the edit's records as one batch, and keeps the edit if that succeeds. Errors are a response's.
  result<void> store(consumer_edit& edit);
  /// Appends records as one batch, without waiting for their commit. Errors are a response's.
  result<void> append_now(std::vector<record> records, runtime::write_options options = {});
  void reset_session(const consumer_group& group, const consumer_member& member);
  void start_consumer_timers(const consumer_group& group);
  void cancel_member_timers(const std::string& group, const std::string& member);
  [[nodiscard]] std::string new_consumer_id();

  // Classic members of consumer groups; see consumer_migration.cpp.
  /// Fills a new consumer group with the members of a classic one.
  result<void> upgrade(const classic_group& old, consumer_edit& edit, consumer_reconciler& steps);
  /// If only classic members are left, adds the records that make the group a classic one, and returns that.
  [[nodiscard]] std::unique_ptr<classic_group> downgrade(consumer_edit& edit) const;
  void install_consumer_group(std::unique_ptr<consumer_group> group);
  void install_classic_group(std::unique_ptr<classic_group> group, bool needs_rebalance);
  result<join_result> join_consumer_group(consumer_group& group, const wire::protocol::join_group_request& request,
                                          const caller& from, protocols offered);
  sync_result sync_consumer_group(const consumer_group& group, const wire::protocol::sync_group_request& request);
  errc heartbeat_consumer_group(consumer_group& group, const wire::protocol::heartbeat_request& request);
  leave_result remove_from_consumer_group(consumer_group& group, std::span<const leaving_member> members);
  void expect_classic_join(const consumer_group& group, const consumer_member& member);

  // Share groups; see share/share_members.cpp and share/share_offsets.cpp.
  [[nodiscard]] result<share_group*> require_share_group(std::string_view id) const;
  [[nodiscard]] result<share_group*> require_idle_share_group(std::string_view id) const;
  result<share_heartbeat_result> renew_share_member(const wire::protocol::share_group_heartbeat_request& request,
                                                    const caller& from);
  result<void> update_share_targets(const share_group& group);
  result<void> remove_share_member(const share_group& group, const std::string& member, std::string_view reason);
  void expire_share_member(const share_group& group, const std::string& member);
  /// The group's stored partitions, with the missing ones of these topics marked as initializing.
  [[nodiscard]] stored_partitions with_topics_initializing(const share_group& group, const name_set& topics) const;
  result<share_work> begin_share_work(share_group& group, const stored_partitions& next,
                                      const std::map<topic_id_partition, offset>& resets);
  void reply_with_work(result<share_work> work, reply<result<share_work>> done);
  void abandon_share_work(const share_work& work);

  // Streams groups; see streams/streams_heartbeat.cpp.
  [[nodiscard]] result<streams_group*> require_streams_group(std::string_view id) const;
  result<streams_heartbeat_result> renew_streams_member(const streams_request& request);
  [[nodiscard]] result<void> admit_streams_member(const streams_group& group, const streams_request& request) const;
  /// Checks the request against the group, which it may create. Stores the member, the topology and the group's epoch.
  result<std::shared_ptr<const topology_plan>> store_streams_member(const streams_request& request);
  /// Adds a status if the target is outdated, but has to wait.
  result<void> update_streams_target(const streams_group& group, const topology_plan& plan,
                                     std::vector<streams_status>& statuses);
  /// Returns whether the member's tasks have changed.
  result<bool> reconcile_streams_member(const streams_group& group, const streams_request& request);
  result<streams_heartbeat_result> leave_streams_group(const streams_request& request);
  result<void> remove_streams_member(const streams_group& group, const std::string& member, rebalance_reason kind,
                                     std::string_view reason);
  void expire_streams_member(const streams_group& group, const timer_key& due);
  void start_streams_timers(const streams_group& group);

  void drop_expired();
  [[nodiscard]] errc check_commit(const commit_request& request, const caller& from) const;
  [[nodiscard]] errc check_fetch(const fetch_request& request, bool& unknown) const;
  [[nodiscard]] std::vector<record> offset_tombstones(std::string_view group) const;

  group_options options_;
  base::logger log_;
  runtime runtime_;
  timers<timer_key> timers_;
  std::map<std::string, entry, std::less<>> groups_;
  offset_store offsets_;
  topic_catalog topics_;
  consumer_settings consumer_settings_;
  share_group_settings share_settings_;
  streams_settings streams_settings_;
  instant now_;
};

/// What a client of the group protocol is told of an append that failed.
[[nodiscard]] errc append_error_to_response(errc why);

}  // namespace moldau::coord
