#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "server/broker/request.hpp"
#include "server/broker/share/share_partition.hpp"
#include "server/broker/share/share_sessions.hpp"

namespace moldau::broker {

/// The steps that ShareFetch and ShareAcknowledge have in common: the session, the acknowledgements, and the leaders in
/// the response. Lives in the handler's frame.
class share_call {
 public:
  /// A partition that the request names.
  struct named_partition {
    topic_id_partition id;
    std::vector<acknowledgement> ranges = {};
    bool has_acknowledgements = false;
    result<share_partition::receipt> outcome = {};
  };

  share_call(shard& at, request& what) : shard_(at), what_(what) {}

  /// Checks the request's group and member, and reads its partitions. Errors are those of the whole response.
  template <typename Request>
  [[nodiscard]] result<void> read(const Request& message) {
    MOLDAU_TRY(check(message.group_id, message.member_id));
    for (const auto& topic : message.topics) {
      for (const auto& partition : topic.partitions) {
        named_partition& one = named_.emplace_back(topic_id_partition{topic.topic_id, partition.partition_index});
        for (const auto& batch : partition.acknowledgement_batches) {
          add_ranges(one, batch.first_offset, batch.last_offset, batch.acknowledge_types, message.is_renew_ack);
        }
      }
    }
    return {};
  }
  /// With `adds`, the named partitions join the session. Errors: as `share_sessions::advance`.
  [[nodiscard]] rt::task<result<void>> advance_session(std::int32_t epoch, bool adds,
                                                       std::span<const topic_id_partition> forgotten = {});
  /// Applies the acknowledgements and waits until they are stored; then closes the session if its epoch asked for that.
  [[nodiscard]] rt::task<void> acknowledge();

  /// Errors: `unknown_topic_id`, `topic_authorization_failed`, `unknown_topic_or_partition`.
  [[nodiscard]] result<void> check_readable(const topic_id_partition& id);
  [[nodiscard]] const std::string& group() const { return key_.group; }
  [[nodiscard]] const std::string& member() const { return key_.member; }
  [[nodiscard]] const share_sessions::view& session() const { return session_; }
  [[nodiscard]] const std::vector<named_partition>& named() const { return named_; }
  [[nodiscard]] std::int32_t lock_duration_ms() const;

  /// Adds a partition to a response. `names_leader` tells the client where to go instead (KIP-951).
  template <typename Response>
  auto& add_to(Response& out, const topic_id_partition& id, bool names_leader) {
    if (out.responses.empty() || out.responses.back().topic_id != id.topic)
      out.responses.emplace_back().topic_id = id.topic;
    auto& part = out.responses.back().partitions.emplace_back();
    part.partition_index = id.partition;
    const leader found = leader_of(id, names_leader);
    part.current_leader = {.leader_id = found.id, .leader_epoch = found.epoch};
    const auto is_listed = [&](const auto& one) { return one.node_id == found.id; };
    if (!found.host.empty() && std::ranges::none_of(out.node_endpoints, is_listed)) {
      out.node_endpoints.push_back({.node_id = found.id, .host = found.host, .port = found.port, .rack = found.rack});
    }
    return part;
  }
  [[nodiscard]] std::optional<std::string_view> keep_message(const error& why) {
    return what_.arena.store(std::string_view(why.message));
  }

 private:
  struct leader {
    broker_id id = no_broker;
    leader_epoch epoch = no_leader_epoch;
    std::string_view host = {};
    std::int32_t port = 0;
    std::optional<std::string_view> rack = {};
  };

  [[nodiscard]] result<void> check(std::optional<std::string_view> group, std::optional<std::string_view> member);
  static void add_ranges(named_partition& to, offset first, offset last, std::span<const std::int8_t> types,
                         bool may_renew);
  [[nodiscard]] leader leader_of(const topic_id_partition& id, bool names_leader);

  shard& shard_;
  request& what_;
  share_session_key key_;
  share_sessions::view session_;
  bool closes_ = false;
  std::vector<named_partition> named_;
};

}  // namespace moldau::broker
