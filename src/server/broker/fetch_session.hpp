#pragma once

#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "core/rt/callback_list.hpp"
#include "core/rt/world.hpp"
#include "core/wire/protocol/fetch_request.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"
#include "moldau/core/topic_partition.hpp"

namespace moldau::broker {

class authorizer;
class fetch_watch;
struct peer_info;

/// One partition that a fetch asks for, with what the session's client was told last about it.
struct fetch_target {
  /// From version 13 on topics come by id, before by name; the other is filled in from the image.
  topic_id id;
  std::string topic;
  partition_id partition;
  offset fetch_offset;
  std::int32_t max_bytes = 0;
  leader_epoch current_leader_epoch = no_leader_epoch;
  leader_epoch last_fetched_epoch = no_leader_epoch;
  /// A follower's own log start; -1 from consumers.
  offset log_start_offset = no_offset;
  /// As in `replica::follower_fetch`.
  std::uint64_t copy_id = 0;
  offset synced_end = no_offset;

  // What was last sent; -1 makes the next response name the partition whatever it holds.
  offset sent_high_watermark = no_offset;
  offset sent_log_start_offset = no_offset;

  /// The last response had no news of it, and nothing has changed since.
  bool is_quiet = false;
  /// Requests skip it until its watch reports a change.
  bool is_parked = false;
  /// Set while a `fetch_watch` is responsible for it.
  std::optional<topic_id_partition> watched_as;
};

/// Everything besides the partitions that a response depends on, and that may differ between a session's requests.
struct fetch_reader {
  /// Negative for a consumer.
  broker_id follower = no_broker;
  std::int64_t broker_epoch = -1;
  std::int8_t isolation_level = 0;
  std::int16_t version = 0;
  std::string rack;
  std::string principal;
  std::string address;
  std::weak_ptr<const authorizer> access;

  [[nodiscard]] bool is_same(const fetch_reader& other) const;
};

/// What a partition's answer holds, as far as the session must know.
struct fetch_outcome {
  errc error = errc::none;
  offset high_watermark = no_offset;
  offset log_start_offset = no_offset;
  std::size_t records_bytes = 0;
  /// The reader is sent elsewhere: back in its log, or to another replica.
  bool diverging = false;
};

/// A client's incremental fetch session (KIP-227): the partitions that it asks for again and again, by name or id.
///
/// A request reads only the active partitions. One that a response had no news of is watched from the next request on,
/// and parked if that has none either; a change on either side makes it active again. So idle partitions cost nothing.
class fetch_session : public std::enable_shared_from_this<fetch_session> {
 public:
  explicit fetch_session(std::int32_t id, bool by_topic_id) : id_(id), by_topic_id_(by_topic_id) {}

  [[nodiscard]] std::int32_t id() const { return id_; }
  [[nodiscard]] std::int32_t epoch() const { return epoch_; }
  [[nodiscard]] bool by_topic_id() const { return by_topic_id_; }
  [[nodiscard]] std::size_t size() const { return index_.size(); }

  /// Adds and changes the partitions that the request names and drops those that it forgets.
  void update(const wire::protocol::fetch_request& request);

  /// The active partitions, in the order to be read: what had data last time comes last, so that none starves.
  [[nodiscard]] std::list<fetch_target>& targets() { return targets_; }

  /// Whether an incremental response names the partition; remembers what it was told.
  bool must_answer(fetch_target& target, const fetch_outcome& outcome);
  /// Moves the partition to the end of the order.
  void rotate(std::list<fetch_target>::iterator target) { targets_.splice(targets_.end(), targets_, target); }

  /// Call at each request. For another reader than the last one, all partitions become active.
  void set_reader(fetch_reader reader, rt::time_point now);
  /// From now on a change of `id` concerns this quiet partition. Returns the watch of its core, for the caller to add
  /// the partition to; if that isn't done, the caller must `activate` it.
  [[nodiscard]] std::shared_ptr<fetch_watch> watch(std::list<fetch_target>::iterator target,
                                                   const topic_id_partition& id, rt::world& world, unsigned core);
  /// Call for each active partition of a response.
  void note_answered(std::list<fetch_target>::iterator target, bool had_news);
  void activate(std::list<fetch_target>::iterator target);
  /// From the watches.
  void on_changed(const std::vector<topic_id_partition>& partitions);
  /// Whether a parked partition has changed since the last call.
  [[nodiscard]] bool take_news() { return std::exchange(has_news_, false); }
  /// Called once, at the next such change.
  void add_listener(rt::callback& listener) { listeners_.add(listener); }

  void advance_epoch() { epoch_ = epoch_ == INT32_MAX ? 1 : epoch_ + 1; }

 private:
  friend class fetch_sessions;

  struct key {
    topic_id id;
    std::string topic;
    partition_id partition;
    friend bool operator==(const key&, const key&) = default;
  };
  struct key_hash {
    std::size_t operator()(const key& k) const noexcept {
      return (std::hash<uuid>{}(k.id) ^ std::hash<std::string>{}(k.topic)) * 31 +
             static_cast<std::size_t>(k.partition.value());
    }
  };

  /// Makes all partitions active, and closes the watches.
  void stop_watching();

  std::int32_t id_;
  std::int32_t epoch_ = 1;
  bool by_topic_id_;
  std::list<fetch_target> targets_;
  std::list<fetch_target> parked_;
  std::unordered_map<topic_id_partition, std::list<fetch_target>::iterator> watched_;
  /// By core; made when they are needed.
  std::vector<std::shared_ptr<fetch_watch>> watches_;
  fetch_reader reader_;
  bool has_news_ = false;
  rt::callback_list listeners_;
  std::unordered_map<key, std::list<fetch_target>::iterator, key_hash> index_;
  rt::time_point created_;
  rt::time_point last_used_;
};

/// The fetch sessions of one core's connections, bounded in number (`max.incremental.fetch.session.cache.slots`) and in
/// what they hold: a thousand partitions each, on average.
class fetch_sessions {
 public:
  /// Ids are `core` modulo `cores`, so that two cores never give out the same.
  fetch_sessions(std::size_t slots, rt::duration eviction_age, unsigned core, unsigned cores)
      : slots_(slots), eviction_age_(eviction_age), core_(core), cores_(cores) {}

  /// What a request is to be answered from: a session, or a list that lives as long as the request.
  struct context {
    /// Shared, since an eviction may come while a long poll waits.
    std::shared_ptr<fetch_session> session;
    /// Only partitions with news are answered.
    bool incremental = false;
    /// What the response names as its session; 0 if there is none.
    [[nodiscard]] std::int32_t response_session_id() const { return kept ? session->id() : 0; }
    bool kept = false;
  };

  /// Errors: `fetch_session_id_not_found`, `invalid_fetch_session_epoch`, `fetch_session_topic_id_error`; each goes
  /// into the response's top level, and the client starts a full fetch.
  ///
  /// `follower` is the connection if a follower asks. It keeps one session at most, and only while it lasts: followers
  /// reconnect whenever they get new partitions, and their old sessions would crowd out those of consumers.
  [[nodiscard]] result<context> begin(const wire::protocol::fetch_request& request, std::int16_t version,
                                      rt::world& world, const peer_info* follower = nullptr);
  void connection_closed(const peer_info* peer);

  [[nodiscard]] std::size_t size() const { return sessions_.size(); }
  /// Of all sessions.
  [[nodiscard]] std::size_t partitions() const { return partitions_; }
  [[nodiscard]] std::uint64_t evictions() const { return evictions_; }

 private:
  using kept_sessions = std::unordered_map<std::int32_t, std::shared_ptr<fetch_session>>;
  static constexpr std::size_t partitions_a_slot = 1000;

  bool make_room(std::size_t partitions, rt::time_point now);
  void forget(kept_sessions::iterator which);

  std::size_t slots_;
  rt::duration eviction_age_;
  unsigned core_;
  unsigned cores_;
  kept_sessions sessions_;
  std::unordered_map<const peer_info*, std::weak_ptr<fetch_session>> of_followers_;
  std::size_t partitions_ = 0;
  std::uint64_t evictions_ = 0;
};

}  // namespace moldau::broker
