#include "server/broker/quorum/cluster_identity.hpp"

#include <fmt/format.h>

#include "core/base/assert.hpp"
#include "server/broker/quorum/founding.hpp"
#include "server/broker/wiring/random_uuid.hpp"

namespace moldau::broker {
namespace {

constexpr std::int64_t cluster_id_retry_ms = 50;

}  // namespace

rt::task<result<void>> cluster_identity::load() {
  MOLDAU_CO_TRY_ASSIGN(const auto id, co_await files_.read_marker(metadata_marker::provisional_cluster_id));
  if (id && !is_formatted_) cluster_id_ = *id;
  if (id && is_formatted_) MOLDAU_CO_TRY(co_await files_.remove_marker(metadata_marker::provisional_cluster_id));
  co_return result<void>{};
}

void cluster_identity::create_unconfirmed() {
  MOLDAU_ASSERT(cluster_id_.empty() && !is_formatted_);
  // A silent voter may hold a cluster. The new id must exist before its first fetch can come, and keeps it out.
  cluster_id_ = random_uuid(world_).to_string();
  logger_.warn("creates the new, empty cluster {} without an answer from node {}", cluster_id_,
               quorum_.unheard_voters().empty() ? no_broker.value() : quorum_.unheard_voters().front().value());
}

bool cluster_identity::is_same_cluster(const std::optional<std::string_view>& id) const {
  return !id || cluster_id_.empty() || *id == cluster_id_ || (!is_formatted_ && !quorum_.is_leader());
}

bool cluster_identity::has_leaders_cluster_id() const {
  return is_formatted_ || id_adopted_in_ == quorum_.epoch();
}

rt::task<result<void>> cluster_identity::found_cluster() {
  MOLDAU_ASSERT(!is_formatted_);
  const leader_epoch epoch = quorum_.epoch();
  // All voters are empty, but kafka-storage may have formatted some of them.
  while (cluster_id_.empty() && quorum_.is_leader() && quorum_.epoch() == epoch) {
    const raft::voter_set voters = quorum_.voters();
    std::size_t without_id = 1;
    for (const raft::voter& voter : voters) {
      if (voter.key.id == options_.quorum.self.id || voter.endpoints.empty()) continue;
      auto id = co_await ask_cluster_id(world_, *options_.connections, peers_.address_of(voter.endpoints),
                                        options_.request_timeout_ms);
      if (host_.is_ending()) co_return fail(errc::closed, "this node is stopping");
      if (id && !id->empty()) co_return co_await adopt_cluster_id(*std::move(id));
      if (id) ++without_id;
    }
    if (without_id * 2 > voters.size()) break;
    co_await host_.pause(cluster_id_retry_ms);
    if (host_.is_ending()) co_return fail(errc::closed, "this node is stopping");
  }
  std::string id = cluster_id_.empty() ? random_uuid(world_).to_string() : cluster_id_;
  co_return co_await adopt_cluster_id(std::move(id));
}

rt::task<result<void>> cluster_identity::adopt_cluster_id(std::string id) {
  MOLDAU_ASSERT(!id.empty());
  const auto held = co_await changing_id_.lock();
  if (is_formatted_) co_return result<void>{};
  cluster_id_ = id;
  co_return co_await files_.write_marker(metadata_marker::provisional_cluster_id, std::move(id));
}

rt::task<result<void>> cluster_identity::adopt_from_leader(std::string id, leader_epoch epoch) {
  MOLDAU_CO_TRY(co_await adopt_cluster_id(std::move(id)));
  id_adopted_in_ = epoch;
  co_return result<void>{};
}

rt::task<result<void>> cluster_identity::confirm_cluster_id() {
  const auto held = co_await changing_id_.lock();
  MOLDAU_ASSERT(!cluster_id_.empty());
  is_formatted_ = true;
  MOLDAU_CO_TRY(co_await options_.on_cluster_id(cluster_id_));
  co_return co_await files_.remove_marker(metadata_marker::provisional_cluster_id);
}

void cluster_identity::note_refusal(const rt::endpoint& from, errc code) {
  if (code != errc::inconsistent_cluster_id || !is_formatted_) {
    refused_by_.erase(from);
  } else if (refused_by_.insert(from).second) {
    logger_.error(
        "the node at {} belongs to another cluster than {}, which this node's directories are formatted for. This node "
        "keeps its data. If that node lost its disk and created a new cluster: stop it, empty its directories, and "
        "start it with the other controllers in its controller.quorum.bootstrap.servers; if it was the only "
        "controller, restore its directories from a copy",
        from.to_string(), cluster_id_);
  }
}

bool cluster_identity::is_refused() const {
  return !quorum_.has_live_leader() && refused_by_.size() * 2 > peers_.other_controllers().size();
}

}  // namespace moldau::broker
