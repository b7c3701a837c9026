#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "client/cluster/cluster.hpp"
#include "client/consumer/consumer_partition.hpp"
#include "client/consumer/fetch_answer.hpp"
#include "client/consumer/fetch_buffer.hpp"
#include "client/consumer/fetch_session.hpp"
#include "client/consumer/fetch_user.hpp"
#include "core/rt/spawn.hpp"

namespace moldau::client {

/// Sends a consumer's fetches, and puts the records into its buffer. Lives on the client's thread.
///
/// Each broker has at most one fetch under way, and each partition is in at most one whose response still counts. The
/// consumer decides which partitions are ready: it calls `begin_round`, then `add` for each, then `send`.
class fetcher {
 public:
  fetcher(const consumer_options& options, std::shared_ptr<cluster> from, consumed_partitions& assigned,
          fetch_buffer& into, rt::gate& tasks, fetch_user& user);

  void begin_round();
  /// Adds an assigned partition that is ready, in the order of the assignment. It is left out if it is being fetched,
  /// if its broker is busy, or if the buffer was full at `begin_round`.
  void add(const topic_partition& partition, consumed_partition& state, const topic_view& topic,
           const partition_view& view, rt::time_point now);
  void send();

  /// From now on, responses are dropped.
  void stop() { is_stopped_ = true; }
  /// Ends the fetch sessions of idle brokers, which would otherwise expire. Call it after `stop`.
  rt::task<void> end_sessions();

 private:
  /// The fetches from one broker. The vectors and the request keep their memory from one to the next.
  struct broker_fetches {
    fetch_session session;
    bool busy = false;
    std::vector<fetch_ask> asks;
    /// Own the names in the request, because partitions may be unassigned while it is under way.
    std::vector<std::shared_ptr<const topic_partition>> names;
    /// The topics in `names`, sorted by id. Empty if one has no id: then the request names all by name.
    std::vector<std::pair<topic_id, std::string_view>> topics;
    wire::protocol::fetch_request request;
  };

  rt::task<void> fetch(broker_id from, std::uint64_t id);
  void build_request(broker_fetches& at);
  rt::task<result<fetch_answer>> ask_for_records(broker_id from, const broker_fetches& at);
  void back_off(broker_id from, std::uint64_t id);
  void take_answer(broker_id from, std::uint64_t id, const fetch_answer& answer);
  void take_partition(broker_id from, consumed_partition& state, const fetch_answer::partition_data& data,
                      const shared_bytes& bytes);
  void take_error(broker_id from, consumed_partition& state, const fetch_answer::partition_data& data);
  void follow_redirect(consumed_partition& state, broker_id to);
  [[nodiscard]] rt::time_point after_ms(std::int64_t ms) const;

  const consumer_options& options_;
  std::shared_ptr<cluster> cluster_;
  consumed_partitions& assigned_;
  fetch_buffer& buffer_;
  rt::gate& tasks_;
  fetch_user& user_;
  std::map<broker_id, broker_fetches> brokers_;
  std::uint64_t next_request_ = 1;
  /// Until then fetches name no rack, so that leaders serve them: the replica in the rack can't be reached.
  rt::time_point ignore_rack_until_{};
  bool has_room_ = true;
  bool is_stopped_ = false;
};

}  // namespace moldau::client
