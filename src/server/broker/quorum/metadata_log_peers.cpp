// What a replica of the metadata log asks other voters.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "server/broker/quorum/metadata_log.hpp"
#include "server/raft/wire_messages.hpp"

namespace moldau::broker {

rt::task<void> metadata_log::send(raft::peer_request request) {
  request.voter_incarnation = incarnations_.last_registered(request.to.id);
  const auto answer = co_await ask(request);
  if (failed_ || (stopping_ && request.what != raft::peer_request::kind::end_epoch)) co_return;
  if (answer) {
    carry_out(quorum_.answered(request, *answer, now_ms(), world_.wall_ms()));
  } else {
    carry_out(quorum_.unanswered(request, now_ms()));
  }
}

rt::task<result<raft::peer_answer>> metadata_log::ask(const raft::peer_request& request) {
  const raft::voter* voter = quorum_.voters().find(request.to.id);
  if (voter == nullptr || voter->endpoints.empty()) co_return fail(errc::network_exception, "it has no address");
  const rt::endpoint at = peers_.address_of(voter->endpoints);
  const auto connection = co_await peers_.connection_to(request.to.id).to(at);
  if (!connection) {
    peers_.note_trouble(at, connection.error().message);
    co_return std::unexpected<error>(connection.error());
  }
  const std::string cluster = identity_.id();
  const auto id = cluster.empty() ? std::nullopt : std::optional<std::string_view>(cluster);
  raft::peer_answer out;
  switch (request.what) {
    case raft::peer_request::kind::pre_vote:
    case raft::peer_request::kind::vote: {
      // A node that is older than pre-votes (KIP-996) would take one for a vote.
      const std::int16_t version_min = request.what == raft::peer_request::kind::pre_vote ? 2 : 0;
      const auto reply =
          co_await (*connection)
              ->call<wire::protocol::vote_response>(raft::to_vote(request, id), {.version_min = version_min});
      if (!reply && reply.error().code == errc::unsupported_version) {
        out.error = errc::unsupported_version;
        break;
      }
      if (!reply) co_return std::unexpected<error>(reply.error());
      out = raft::read_answer(reply->message);
      break;
    }
    case raft::peer_request::kind::begin_epoch: {
      const auto reply =
          co_await (*connection)->call<wire::protocol::begin_quorum_epoch_response>(raft::to_begin_epoch(request, id));
      if (!reply) co_return std::unexpected<error>(reply.error());
      out = raft::read_answer(reply->message);
      break;
    }
    case raft::peer_request::kind::end_epoch: {
      const auto reply =
          co_await (*connection)->call<wire::protocol::end_quorum_epoch_response>(raft::to_end_epoch(request, id));
      if (!reply) co_return std::unexpected<error>(reply.error());
      out = raft::read_answer(reply->message);
      break;
    }
  }
  peers_.clear_trouble(at);
  if (out.error == errc::invalid_voter_key) {
    peers_.note_trouble(at,
                        fmt::format("node {} runs with a new directory, but its vote belongs to the earlier one, {}",
                                    request.to.id.value(), request.to.directory.to_string()));
  }
  identity_.note_refusal(at, out.error);
  co_return out;
}

std::string metadata_log::obstacle() const {
  if (quorum_.has_live_leader()) return {};
  if (!identity_.refused_by().empty()) {
    return fmt::format(
        "the node at {} belongs to another cluster than {}, which this node's directories are formatted for",
        identity_.refused_by().begin()->to_string(), identity_.id());
  }
  std::string out = "no node leads the metadata quorum";
  std::vector<std::int32_t> unheard;
  for (const broker_id id : quorum_.unheard_voters()) unheard.push_back(id.value());
  if (!unheard.empty() && is_controller()) {
    out += fmt::format(
        "; this node's metadata log began empty, was damaged or is an old copy, so it votes only after it has heard "
        "from every voter: start node {}",
        fmt::join(unheard, " and "));
  }
  if (is_controller() && quorum_.voters().size() > 1 && (quorum_.end_offset() > offset(0) || !unheard.empty())) {
    out +=
        "; if a voter is lost for good, start a node with its node.id, its address and empty directories in its place "
        "(see \"When most disks are lost\" in the recovery guide)";
  }
  const bool is_replaced = is_controller() && peers_.troubles().contains(peers_.address_of(options_.quorum.endpoints));
  if (quorum_.voters().empty() && is_controller() && identity_.id().empty() && !is_replaced) {
    out +=
        "; this node creates no cluster, because only the first of controller.quorum.bootstrap.servers does (to make "
        "it that one, advertise its controller listener under that name)";
  }
  if (quorum_.voters().empty() && is_controller() && quorum_.end_offset() > offset(0)) {
    out +=
        "; its metadata log names no voters (kraft.version 0): put controller.quorum.voters back, and run 'moldau "
        "cluster update-features kraft.version=1' before you remove that property";
  }
  const raft::voter* own = quorum_.kraft_version() > 0 ? quorum_.voters().find(options_.quorum.self.id) : nullptr;
  if (own != nullptr && is_controller() && !own->endpoints.empty() &&
      peers_.address_of(own->endpoints) != peers_.address_of(options_.quorum.endpoints)) {
    out += fmt::format(
        "; the voters find one another by the addresses in the metadata log, which has this node at {}: if most have "
        "moved, start them at their earlier addresses, then move one at a time",
        peers_.address_of(own->endpoints).to_string());
  }
  for (const auto& [at, why] : peers_.troubles()) out += "; " + why;
  if (const std::string rollback = describe_rollback(); !rollback.empty()) {
    out += fmt::format("; {}. {}", rollback, lost_metadata_advice);
  }
  return out;
}

std::string metadata_log::why_not_ready() const {
  if (!quorum_.has_live_leader()) return obstacle();
  if (!quorum_.high_watermark()) return "the metadata quorum's leader has no majority yet";
  if (quorum_.is_refilling()) return "the metadata log is being refilled";
  if (membership_.wants_vote()) return "this controller has no vote in the metadata quorum yet";
  return {};
}

void metadata_log::report_leader_loss() {
  if (quorum_.has_live_leader()) {
    had_leader_ms_ = now_ms();
    if (std::exchange(is_leader_loss_reported_, false)) {
      logger_.info("node {} leads the metadata quorum again", quorum_.leader().value());
    }
  } else if (had_leader_ms_ && now_ms() - *had_leader_ms_ > 2 * options_.quorum.times.fetch_timeout_ms &&
             !std::exchange(is_leader_loss_reported_, true)) {
    logger_.warn("{}. Until a majority of the voters runs, no topic can change and no partition gets another leader",
                 obstacle());
  }
}

}  // namespace moldau::broker
