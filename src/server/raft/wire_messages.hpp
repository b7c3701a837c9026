#pragma once

#include <optional>
#include <string_view>

#include "core/wire/protocol/begin_quorum_epoch_request.hpp"
#include "core/wire/protocol/begin_quorum_epoch_response.hpp"
#include "core/wire/protocol/end_quorum_epoch_request.hpp"
#include "core/wire/protocol/end_quorum_epoch_response.hpp"
#include "core/wire/protocol/vote_request.hpp"
#include "core/wire/protocol/vote_response.hpp"
#include "moldau/core/result.hpp"
#include "server/raft/quorum_messages.hpp"

namespace moldau::raft {

// What voters ask of one another, as it goes over the wire. Requests view `from`, and the cluster's id; null while it
// isn't known yet.
[[nodiscard]] wire::protocol::vote_request to_vote(const peer_request& from,
                                                   std::optional<std::string_view> cluster_id);
[[nodiscard]] wire::protocol::begin_quorum_epoch_request to_begin_epoch(const peer_request& from,
                                                                        std::optional<std::string_view> cluster_id);
[[nodiscard]] wire::protocol::end_quorum_epoch_request to_end_epoch(const peer_request& from,
                                                                    std::optional<std::string_view> cluster_id);

// And back. Errors: `invalid_request`, when it isn't about the one partition of the metadata log.
[[nodiscard]] result<peer_request> from_wire(const wire::protocol::vote_request& request);
[[nodiscard]] result<peer_request> from_wire(const wire::protocol::begin_quorum_epoch_request& request);
[[nodiscard]] result<peer_request> from_wire(const wire::protocol::end_quorum_epoch_request& request);

/// An answer's only partition, or the error of the whole: `Response` is that of any of the three.
template <typename Response>
[[nodiscard]] peer_answer read_answer(const Response& response) {
  if (response.error_code != errc::none) return {.error = response.error_code};
  if (response.topics.size() != 1 || response.topics.front().partitions.size() != 1) return {.error = errc::malformed};
  const auto& of = response.topics.front().partitions.front();
  peer_answer out{.error = of.error_code, .leader = of.leader_id, .epoch = of.leader_epoch};
  if constexpr (requires { of.vote_granted; }) out.granted = of.vote_granted;
  return out;
}

template <typename Response>
void write_answer(const peer_answer& answer, std::string_view topic, Response& out) {
  auto& of_topic = out.topics.emplace_back();
  of_topic.topic_name = topic;
  auto& to = of_topic.partitions.emplace_back();
  to.error_code = answer.error;
  to.leader_id = answer.leader;
  to.leader_epoch = answer.epoch;
  if constexpr (requires { to.vote_granted; }) to.vote_granted = answer.granted;
}

}  // namespace moldau::raft
