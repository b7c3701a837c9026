#include "server/raft/wire_messages.hpp"

#include <gtest/gtest.h>

#include "core/base/topic_name.hpp"
#include "server/raft/batches.hpp"

namespace moldau::raft {
namespace {

const replica_key asked{.id = broker_id(2), .directory = *uuid::parse("Y8b8PKVSQHK2M_T8Ct7fJw")};
const replica_key asking{.id = broker_id(1), .directory = *uuid::parse("AAAAAAAAAAAAAAAAAAAAAQ")};

/// As it arrives.
template <typename Message>
result<peer_request> sent(const Message& message) {
  const shared_bytes bytes = encode(message, Message::max_stable_version);
  wire::reader from(bytes);
  return from_wire(*Message::decode(from, Message::max_stable_version));
}

TEST(PeerRequests, AVoteArrivesAsItWasSent) {
  const peer_request request{.what = peer_request::kind::pre_vote,
                             .to = asked,
                             .from = asking,
                             .epoch = leader_epoch(7),
                             .end = {.end = offset(42), .epoch = leader_epoch(6)},
                             .endpoints = {},
                             .candidates = {},
                             .voter_incarnation = *uuid::parse("MAZ7bQ18RgODfEqE7adniw")};
  const auto got = sent(to_vote(request, "cluster"));
  ASSERT_TRUE(got);
  EXPECT_EQ(got->what, request.what);
  EXPECT_EQ(got->to, asked);
  EXPECT_EQ(got->from, asking);
  EXPECT_EQ(got->epoch, request.epoch);
  EXPECT_EQ(got->end, request.end);
  EXPECT_EQ(got->voter_incarnation, request.voter_incarnation);
}

TEST(PeerRequests, BeginAndEndOfAnEpochTellWhereTheLeaderIs) {
  const peer_request request{.what = peer_request::kind::end_epoch,
                             .to = asked,
                             .from = asking,
                             .epoch = leader_epoch(7),
                             .end = {},
                             .endpoints = {{.name = "CONTROLLER", .host = "host", .port = 9093}},
                             .candidates = {asked}};
  const auto begun = sent(to_begin_epoch(request, std::nullopt));
  const auto ended = sent(to_end_epoch(request, std::nullopt));
  ASSERT_TRUE(begun && ended);
  EXPECT_EQ(begun->to, asked);
  EXPECT_EQ(begun->from.id, asking.id);
  EXPECT_EQ(begun->endpoints, request.endpoints);
  EXPECT_EQ(ended->endpoints, request.endpoints);
  EXPECT_EQ(ended->candidates, request.candidates);
}

TEST(PeerRequests, AreAboutTheMetadataLogAlone) {
  auto vote = to_vote({.to = asked, .from = asking}, std::nullopt);
  vote.topics.front().topic_name = "orders";
  EXPECT_EQ(sent(vote).error().code, errc::invalid_request);
}

TEST(PeerRequests, AnAnswerIsReadBack) {
  wire::protocol::vote_response response;
  write_answer({.error = errc::none, .leader = broker_id(3), .epoch = leader_epoch(9), .granted = true},
               base::metadata_topic, response);
  const peer_answer got = read_answer(response);
  EXPECT_TRUE(got.granted);
  EXPECT_EQ(got.leader, broker_id(3));
  EXPECT_EQ(got.epoch, leader_epoch(9));
  response.error_code = errc::inconsistent_cluster_id;
  EXPECT_EQ(read_answer(response).error, errc::inconsistent_cluster_id);
}

}  // namespace
}  // namespace moldau::raft
