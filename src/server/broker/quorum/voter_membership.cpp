#include "server/broker/quorum/voter_membership.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <sstream>

#include "core/base/assert.hpp"
#include "core/base/topic_name.hpp"
#include "core/wire/protocol/add_raft_voter_request.hpp"
#include "core/wire/protocol/add_raft_voter_response.hpp"
#include "core/wire/protocol/describe_quorum_request.hpp"
#include "core/wire/protocol/describe_quorum_response.hpp"
#include "core/wire/protocol/remove_raft_voter_request.hpp"
#include "core/wire/protocol/remove_raft_voter_response.hpp"
#include "core/wire/protocol/update_raft_voter_request.hpp"
#include "core/wire/protocol/update_raft_voter_response.hpp"
#include "server/broker/quorum/founding.hpp"

namespace moldau::broker {
namespace {

template <typename Response>
result<void> outcome_of_voter_change(const result<peer::reply<Response>>& reply) {
  if (!reply) return std::unexpected<error>(reply.error());
  const errc code = reply->message.error_code;
  if (code == errc::none) return {};
  return fail(code, std::string(reply->message.error_message.value_or(name(code))));
}

/// Whether the leader had a fetch from that voter in the last `within_ms`.
bool has_fetched_lately(const wire::protocol::describe_quorum_response& told, broker_id id, std::int64_t within_ms) {
  const auto& partition = told.topics.front().partitions.front();
  std::int64_t leader_ms = -1;
  std::int64_t voter_ms = -1;
  for (const auto& voter : partition.current_voters) {
    if (voter.replica_id == partition.leader_id) leader_ms = voter.last_fetch_timestamp;
    if (voter.replica_id == id) voter_ms = voter.last_fetch_timestamp;
  }
  return voter_ms >= 0 && leader_ms - voter_ms <= within_ms;
}

std::set<broker_id> parse_voter_ids(const std::string& text) {
  std::set<broker_id> out;
  std::istringstream ids(text);
  for (std::int32_t id = 0; ids >> id;) out.emplace(id);
  return out;
}

}  // namespace

rt::task<result<bool>> voter_membership::load_voter_ids() {
  MOLDAU_CO_TRY_ASSIGN(const auto other_voters, co_await files_.read_marker(metadata_marker::other_voters));
  voter_ids_ = parse_voter_ids(other_voters.value_or(""));
  co_return other_voters.has_value();
}

rt::task<result<void>> voter_membership::store_voter_ids() {
  MOLDAU_ASSERT(options_.is_controller());
  std::set<broker_id> ids = quorum_.voter_ids_to_store(voter_ids_);
  if (ids.size() == 1 && ids.contains(options_.quorum.self.id)) ids.clear();
  if (ids == voter_ids_) co_return result<void>{};
  voter_ids_ = std::move(ids);
  if (voter_ids_.empty()) co_return co_await files_.remove_marker(metadata_marker::other_voters);
  std::string text;
  for (const broker_id id : voter_ids_) text += fmt::format("{}\n", id.value());
  co_return co_await files_.write_marker(metadata_marker::other_voters, std::move(text));
}

rt::task<result<void>> voter_membership::load_joining() {
  MOLDAU_CO_TRY_ASSIGN(const auto joining, co_await files_.read_marker(metadata_marker::joining));
  is_joining_ = joining || options_.joins_as_voter;
  if (is_joining_ && !joining) MOLDAU_CO_TRY(co_await files_.write_marker(metadata_marker::joining));
  co_return result<void>{};
}

rt::task<result<void>> voter_membership::await_voters_committed(rt::time_point deadline) {
  const leader_epoch epoch = quorum_.epoch();
  const auto timer = world_.post_at(deadline, [this] { host_.news().notify_all(); });
  while (!host_.is_ending() && quorum_.epoch() == epoch) {
    // A leader that removed itself has resigned by then.
    if (quorum_.are_voters_committed()) co_return result<void>{};
    if (!quorum_.is_leader()) break;
    if (world_.now() >= deadline) {
      co_return fail(errc::request_timed_out, "The last change of the voters wasn't committed in time.");
    }
    co_await host_.news().wait();
  }
  co_return fail(errc::not_leader_or_follower, "This node doesn't lead the metadata quorum.");
}

rt::task<result<void>> voter_membership::add_voter(raft::voter added, std::int64_t timeout_ms, bool await_commit) {
  const rt::time_point deadline = world_.now() + std::chrono::milliseconds(timeout_ms);
  MOLDAU_CO_TRY(co_await await_voters_committed(deadline));
  MOLDAU_CO_TRY(quorum_.check_new_voter(added.key, host_.now_ms()));
  const std::string& listener = options_.listener;
  const auto found = std::ranges::find(added.endpoints, listener, &raft::endpoint::name);
  if (found == added.endpoints.end()) {
    co_return fail(errc::invalid_request,
                   fmt::format("Node {} has no listener {}. A voter needs the role controller and that listener.",
                               added.key.id.value(), listener));
  }
  std::rotate(added.endpoints.begin(), found, std::next(found));
  // A voter that nobody can reach would count against the majority for good.
  const rt::endpoint address = peers_.address_of(added.endpoints);
  for (const raft::voter& other : quorum_.voters()) {
    if (other.endpoints.empty() || peers_.address_of(other.endpoints) != address) continue;
    co_return fail(errc::invalid_request,
                   fmt::format("{} is the address of voter {}.", address.to_string(), other.key.id.value()));
  }
  const auto id = co_await ask_cluster_id(world_, *options_.connections, address, options_.request_timeout_ms);
  if (!id) {
    co_return fail(errc::request_timed_out, fmt::format("The leader can't reach a controller at {}: {}",
                                                        address.to_string(), id.error().message));
  }
  if (*id != identity_.id()) {
    co_return fail(errc::invalid_request, fmt::format("The node at {} isn't of this cluster.", address.to_string()));
  }
  MOLDAU_CO_TRY(co_await await_voters_committed(deadline));
  MOLDAU_CO_TRY_ASSIGN(auto effects, quorum_.add_voter(added, host_.now_ms(), world_.wall_ms()));
  logger_.info("adds node {} to the voters, which makes {}", added.key.id.value(), quorum_.voters().size());
  host_.carry_out(std::move(effects));
  if (!await_commit) co_return result<void>{};
  co_return co_await await_voters_committed(deadline);
}

rt::task<result<void>> voter_membership::remove_voter(raft::replica_key removed, std::int64_t timeout_ms) {
  const rt::time_point deadline = world_.now() + std::chrono::milliseconds(timeout_ms);
  MOLDAU_CO_TRY(co_await await_voters_committed(deadline));
  MOLDAU_CO_TRY_ASSIGN(auto effects, quorum_.remove_voter(removed, host_.now_ms(), world_.wall_ms()));
  logger_.warn("removes node {} (directory {}) from the voters, which leaves {}", removed.id.value(),
               removed.directory.to_string(), quorum_.voters().size());
  host_.carry_out(std::move(effects));
  co_return co_await await_voters_committed(deadline);
}

bool voter_membership::wants_vote() const {
  return options_.is_controller() && !quorum_.is_voter() &&
         (options_.auto_join || is_joining_ || quorum_.voters().find(options_.quorum.self.id) != nullptr);
}

rt::task<result<void>> voter_membership::ask_for_vote() {
  MOLDAU_ASSERT(wants_vote() && !quorum_.is_leader());
  const raft::replica_key self = options_.quorum.self;
  const broker_id leader = quorum_.leader();
  const rt::endpoint leader_address = peers_.address_of(quorum_.leader_endpoints());
  const raft::voter* known = quorum_.voters().find(self.id);
  const std::optional<raft::replica_key> replaced = known == nullptr ? std::nullopt : std::optional(known->key);
  MOLDAU_CO_TRY_ASSIGN(const auto connection, co_await peers_.connection_to(leader).to(leader_address));
  wire::protocol::add_raft_voter_request addition;
  const std::string cluster_id = identity_.id();
  addition.cluster_id = cluster_id;
  addition.timeout_ms = static_cast<std::int32_t>(options_.request_timeout_ms / 2);
  addition.voter_id = self.id;
  addition.voter_directory_id = self.directory;
  for (const raft::endpoint& at : options_.quorum.endpoints) {
    addition.listeners.push_back({.name = at.name, .host = at.host, .port = at.port});
  }
  if (!replaced) {
    co_return outcome_of_voter_change(co_await connection->call<wire::protocol::add_raft_voter_response>(addition));
  }

  // Two running processes with one node.id would take the vote from each other for ever.
  wire::protocol::describe_quorum_request question;
  question.topics.push_back({.topic_name = base::metadata_topic, .partitions = {{.partition_index = partition_id(0)}}});
  MOLDAU_CO_TRY_ASSIGN(const auto told, co_await connection->call<wire::protocol::describe_quorum_response>(
                                            question, {.version_min = 1}));
  if (told->topics.empty() || told->topics.front().partitions.empty() ||
      told->topics.front().partitions.front().error_code != errc::none) {
    co_return fail(errc::not_leader_or_follower, "the leader has changed");
  }
  if (has_fetched_lately(told.message, self.id, options_.quorum.times.fetch_timeout_ms)) {
    co_return fail(errc::duplicate_voter, fmt::format("another running controller votes with the node.id {}: give this "
                                                      "one another",
                                                      self.id.value()));
  }
  // After the removal, nothing in the log says that this node had a vote.
  if (!std::exchange(is_joining_, true)) {
    if (auto written = co_await files_.write_marker(metadata_marker::joining); !written) {
      host_.on_failed(written.error());
      co_return written;
    }
  }
  wire::protocol::remove_raft_voter_request request;
  request.cluster_id = identity_.id();
  request.voter_id = replaced->id;
  request.voter_directory_id = replaced->directory;
  MOLDAU_CO_TRY(
      outcome_of_voter_change(co_await connection->call<wire::protocol::remove_raft_voter_response>(request)));
  // At once: until then the quorum has a voter less, and looks complete to an operator who waits for this node.
  co_return outcome_of_voter_change(co_await connection->call<wire::protocol::add_raft_voter_response>(addition));
}

rt::task<void> voter_membership::run(std::function<void()> on_round) {
  const std::int64_t settle_ms = options_.quorum.times.fetch_timeout_ms;
  leader_epoch epoch = quorum_.epoch();
  std::int64_t epoch_since_ms = host_.now_ms();
  std::string last_warning;
  while (!host_.is_ending()) {
    co_await host_.pause(std::max<std::int64_t>(settle_ms / 4, 1));
    if (host_.is_ending()) co_return;
    on_round();
    if (std::exchange(epoch, quorum_.epoch()) != quorum_.epoch()) epoch_since_ms = host_.now_ms();
    if (!options_.is_controller() || !quorum_.has_live_leader() || quorum_.is_refilling() ||
        !quorum_.are_voters_committed()) {
      continue;
    }
    if (quorum_.is_voter()) {
      last_warning.clear();
      peers_.clear_trouble(peers_.address_of(options_.quorum.endpoints));
      if (!std::exchange(is_joining_, false)) continue;
      if (auto removed = co_await files_.remove_marker(metadata_marker::joining); !removed)
        host_.on_failed(removed.error());
      continue;
    }
    // A new leader needs a moment to learn which voters run.
    if (quorum_.is_leader() || host_.now_ms() - epoch_since_ms < settle_ms) continue;
    std::string warning;
    if (!wants_vote()) {
      warning = fmt::format(
          "this controller has no vote in the metadata quorum. To give it one: "
          "moldau cluster add-voter {}",
          options_.quorum.self.id.value());
    } else if (const auto asked = co_await ask_for_vote(); !asked && asked.error().code != errc::closed) {
      warning = fmt::format("this controller can't get its vote yet: {}", asked.error().message);
    }
    if (!warning.empty() && std::exchange(last_warning, warning) != warning) logger_.warn("{}", warning);
  }
}

rt::task<void> voter_membership::present_self() {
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
  while (!host_.is_ending() && quorum_.epoch() == epoch && quorum_.is_voter() &&
         quorum_.fetch_target() == raft::quorum::fetch_from::leader) {
    const raft::voter* known = quorum_.voters().find(self.key.id);
    if (quorum_.kraft_version() > 0 && *known == self) co_return;
    message.cluster_id = identity_.id();
    const rt::endpoint at = peers_.address_of(quorum_.leader_endpoints());
    const auto connection = co_await peers_.connection_to(quorum_.leader()).to(at);
    if (connection) {
      const auto reply = co_await (*connection)->call<wire::protocol::update_raft_voter_response>(message);
      if (reply && reply->message.error_code == errc::none) co_return;
      if (!reply && reply.error().code == errc::unsupported_version) co_return;
    }
    co_await host_.pause(options_.quorum.times.fetch_timeout_ms);
  }
}

}  // namespace moldau::broker
