#include "server/raft/wire_messages.hpp"

#include <algorithm>
#include <array>
#include <string>

#include "core/base/topic_name.hpp"

namespace moldau::raft {
namespace {

/// The tagged field of Vote for `peer_request::voter_incarnation`. Other voters ignore an unknown tag (KIP-482).
constexpr std::uint32_t voter_incarnation_tag = 0x6d6f6c;

uuid read_voter_incarnation(const wire::protocol::vote_request& request) {
  std::array<std::byte, 16> bytes{};
  const auto field = std::ranges::find(request.unknown_tags, voter_incarnation_tag, &wire::unknown_tag::tag);
  if (field != request.unknown_tags.end() && field->data.size() == bytes.size()) {
    std::ranges::copy(field->data, bytes.begin());
  }
  return uuid(bytes);
}

template <typename Request>
auto& only_partition(Request& out, std::optional<std::string_view> cluster_id) {
  out.cluster_id = cluster_id;
  auto& topic = out.topics.emplace_back();
  topic.topic_name = base::metadata_topic;
  return topic.partitions.emplace_back();
}

template <typename Request>
result<void> check_partition(const Request& request) {
  if (request.topics.size() != 1 || request.topics.front().topic_name != base::metadata_topic ||
      request.topics.front().partitions.size() != 1 ||
      request.topics.front().partitions.front().partition_index != partition_id(0)) {
    return fail(errc::invalid_request, "this isn't about the metadata log");
  }
  return {};
}

template <typename Request>
void add_endpoints(const peer_request& from, Request& out) {
  for (const endpoint& at : from.endpoints) {
    out.leader_endpoints.push_back({.name = at.name, .host = at.host, .port = at.port});
  }
}

template <typename Request>
void read_endpoints(const Request& from, peer_request& out) {
  for (const auto& at : from.leader_endpoints) {
    out.endpoints.push_back({.name = std::string(at.name), .host = std::string(at.host), .port = at.port});
  }
}

}  // namespace

wire::protocol::vote_request to_vote(const peer_request& from, std::optional<std::string_view> cluster_id) {
  wire::protocol::vote_request out;
  out.voter_id = from.to.id;
  auto& to = only_partition(out, cluster_id);
  to.replica_epoch = from.epoch;
  to.replica_id = from.from.id;
  to.replica_directory_id = from.from.directory;
  to.voter_directory_id = from.to.directory;
  to.last_offset_epoch = from.end.epoch;
  to.last_offset = from.end.end;
  to.pre_vote = from.what == peer_request::kind::pre_vote;
  if (!from.voter_incarnation.is_zero()) {
    out.unknown_tags.push_back({.tag = voter_incarnation_tag, .data = from.voter_incarnation.bytes()});
  }
  return out;
}

wire::protocol::begin_quorum_epoch_request to_begin_epoch(const peer_request& from,
                                                          std::optional<std::string_view> cluster_id) {
  wire::protocol::begin_quorum_epoch_request out;
  out.voter_id = from.to.id;
  auto& to = only_partition(out, cluster_id);
  to.voter_directory_id = from.to.directory;
  to.leader_id = from.from.id;
  to.leader_epoch = from.epoch;
  add_endpoints(from, out);
  return out;
}

wire::protocol::end_quorum_epoch_request to_end_epoch(const peer_request& from,
                                                      std::optional<std::string_view> cluster_id) {
  wire::protocol::end_quorum_epoch_request out;
  auto& to = only_partition(out, cluster_id);
  to.leader_id = from.from.id;
  to.leader_epoch = from.epoch;
  for (const replica_key& one : from.candidates) {
    to.preferred_successors.push_back(one.id);
    to.preferred_candidates.push_back({.candidate_id = one.id, .candidate_directory_id = one.directory});
  }
  add_endpoints(from, out);
  return out;
}

result<peer_request> from_wire(const wire::protocol::vote_request& request) {
  MOLDAU_TRY(check_partition(request));
  const auto& from = request.topics.front().partitions.front();
  return peer_request{.what = from.pre_vote ? peer_request::kind::pre_vote : peer_request::kind::vote,
                      .to = {.id = request.voter_id, .directory = from.voter_directory_id},
                      .from = {.id = from.replica_id, .directory = from.replica_directory_id},
                      .epoch = from.replica_epoch,
                      .end = {.end = from.last_offset, .epoch = from.last_offset_epoch},
                      .endpoints = {},
                      .candidates = {},
                      .voter_incarnation = read_voter_incarnation(request)};
}

result<peer_request> from_wire(const wire::protocol::begin_quorum_epoch_request& request) {
  MOLDAU_TRY(check_partition(request));
  const auto& from = request.topics.front().partitions.front();
  peer_request out{.what = peer_request::kind::begin_epoch,
                   .to = {.id = request.voter_id, .directory = from.voter_directory_id},
                   .from = {.id = from.leader_id, .directory = {}},
                   .epoch = from.leader_epoch,
                   .end = {},
                   .endpoints = {},
                   .candidates = {}};
  read_endpoints(request, out);
  return out;
}

result<peer_request> from_wire(const wire::protocol::end_quorum_epoch_request& request) {
  MOLDAU_TRY(check_partition(request));
  const auto& from = request.topics.front().partitions.front();
  peer_request out{.what = peer_request::kind::end_epoch,
                   .to = {},
                   .from = {.id = from.leader_id, .directory = {}},
                   .epoch = from.leader_epoch,
                   .end = {},
                   .endpoints = {},
                   .candidates = {}};
  for (const auto& one : from.preferred_candidates) {
    out.candidates.push_back({.id = one.candidate_id, .directory = one.candidate_directory_id});
  }
  if (out.candidates.empty()) {
    for (const broker_id id : from.preferred_successors) out.candidates.push_back({.id = id, .directory = {}});
  }
  read_endpoints(request, out);
  return out;
}

}  // namespace moldau::raft
