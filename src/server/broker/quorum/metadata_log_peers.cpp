// What a replica of the metadata log asks other voters.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "core/wire/protocol/update_raft_voter_request.hpp"
#include "core/wire/protocol/update_raft_voter_response.hpp"
#include "server/broker/quorum/metadata_log.hpp"
#include "server/raft/wire_messages.hpp"

namespace moldau::broker {

lazy_connection& metadata_log::connection_to(broker_id voter) {
  auto& out = voters_[voter];
  if (out == nullptr) {
    out = std::make_unique<lazy_connection>(
        world_, options_.connections, node_role::controller,
        peer::connection_options{.client_id = fmt::format("raft-client-{}", options_.quorum.self.id.value()),
                                 .connect_timeout_ms = options_.request_timeout_ms,
                                 .request_timeout_ms = options_.request_timeout_ms,
                                 .traffic = options_.traffic});
    if (stopping_) out->close();
  }
  return *out;
}

rt::endpoint metadata_log::address_of(const std::vector<raft::endpoint>& listeners) const {
  const auto named = std::ranges::find(listeners, options_.listener, &raft::endpoint::name);
  const raft::endpoint& at = named != listeners.end() ? *named : listeners.front();
  return {at.host, at.port};
}

std::vector<rt::endpoint> metadata_log::other_controllers() const {
  std::vector<rt::endpoint> out;
  const auto add = [&](const rt::endpoint& at) {
    const auto is_own = [&](const raft::endpoint& own) { return own.host == at.host && own.port == at.port; };
    if (std::ranges::none_of(options_.quorum.endpoints, is_own) && std::ranges::find(out, at) == out.end()) {
      out.push_back(at);
    }
  };
  for (const rt::endpoint& at : options_.others) add(at);
  for (const raft::voter& voter : quorum_.voters()) {
    if (voter.key.id != options_.quorum.self.id && !voter.endpoints.empty()) add(address_of(voter.endpoints));
  }
  return out;
}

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
  const rt::endpoint at = address_of(voter->endpoints);
  const auto connection = co_await connection_to(request.to.id).to(at);
  if (!connection) {
    troubles_[at] = connection.error().message;
    co_return std::unexpected<error>(connection.error());
  }
  const std::string cluster = cluster_id_;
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
  troubles_.erase(at);
  if (out.error == errc::invalid_voter_key) {
    troubles_[at] = fmt::format("node {} runs with a new directory, but its vote belongs to the earlier one, {}",
                                request.to.id.value(), request.to.directory.to_string());
  }
  note_refusal(at, out.error);
  co_return out;
}

rt::task<void> metadata_log::present_self() {
  const leader_epoch epoch = quorum_.epoch();
  const raft::voter self{.key = options_.quorum.self,
                         .endpoints = options_.quorum.endpoints,
                         .min_kraft_version = 0,
                         .max_kraft_version = raft::max_kraft_version};
  wire::protocol::update_raft_voter_request message;
  message.current_leader_epoch = epoch;
  message.voter_id = self.key.id;
  message.voter_directory_id = self.key.directory;
  for (const raft::endpoint& at : self.endpoints) {
    message.listeners.push_back({.name = at.name, .host = at.host, .port = at.port});
  }
  message.kraft_version_feature = {.min_supported_version = self.min_kraft_version,
                                   .max_supported_version = self.max_kraft_version};
  while (!stopping_ && !failed_ && quorum_.epoch() == epoch && quorum_.is_voter() &&
         quorum_.fetch_target() == raft::quorum::fetch_from::leader) {
    const raft::voter* known = quorum_.voters().find(self.key.id);
    if (quorum_.kraft_version() > 0 && *known == self) co_return;
    message.cluster_id = cluster_id_;
    const rt::endpoint at = address_of(quorum_.leader_endpoints());
    const auto connection = co_await connection_to(quorum_.leader()).to(at);
    if (connection) {
      const auto reply = co_await (*connection)->call<wire::protocol::update_raft_voter_response>(message);
      if (reply && reply->message.error_code == errc::none) co_return;
      if (!reply && reply.error().code == errc::unsupported_version) co_return;
    }
    co_await pause(options_.quorum.times.fetch_timeout_ms);
  }
}

std::string metadata_log::obstacle() const {
  if (quorum_.has_live_leader()) return {};
  if (!refused_by_.empty()) {
    return fmt::format(
        "the node at {} belongs to another cluster than {}, which this node's directories are formatted for",
        refused_by_.begin()->to_string(), cluster_id_);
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
  const bool is_replaced = is_controller() && troubles_.contains(address_of(options_.quorum.endpoints));
  if (quorum_.voters().empty() && is_controller() && cluster_id_.empty() && !is_replaced) {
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
      address_of(own->endpoints) != address_of(options_.quorum.endpoints)) {
    out += fmt::format(
        "; the voters find one another by the addresses in the metadata log, which has this node at {}: if most have "
        "moved, start them at their earlier addresses, then move one at a time",
        address_of(own->endpoints).to_string());
  }
  for (const auto& [at, why] : troubles_) out += "; " + why;
  if (const std::string rollback = describe_rollback(); !rollback.empty()) {
    out += fmt::format("; {}. {}", rollback, lost_metadata_advice);
  }
  return out;
}

std::string metadata_log::why_not_ready() const {
  if (!quorum_.has_live_leader()) return obstacle();
  if (!quorum_.high_watermark()) return "the metadata quorum's leader has no majority yet";
  if (quorum_.is_refilling()) return "the metadata log is being refilled";
  if (wants_vote()) return "this controller has no vote in the metadata quorum yet";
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
