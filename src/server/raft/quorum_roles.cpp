// Elections: how a quorum's replica goes from one role to another (KIP-595, KIP-996).
#include <algorithm>
#include <limits>
#include <utility>

#include "core/wire/protocol/leader_change_message.hpp"
#include "server/raft/batches.hpp"
#include "server/raft/quorum.hpp"

namespace moldau::raft {
namespace {

/// After so many failures in a row the pause between two requests grows no more.
constexpr int failures_counted_max = 4;

/// Kafka writes version 0, which has no directories, whatever kraft.version says.
shared_bytes leader_change(broker_id self, const voter_set& voters, const std::set<broker_id>& granted) {
  wire::protocol::leader_change_message out;
  out.version = 0;
  out.leader_id = self;
  for (const voter& v : voters) out.voters.emplace_back().voter_id = v.key.id;
  for (const broker_id id : granted) out.granting_voters.emplace_back().voter_id = id;
  return encode(out, 0);
}

/// A vote that was read from a file of version 0 has no directory.
bool is_same_replica(const replica_key& a, const replica_key& b) {
  return a.id == b.id && (a.directory.is_zero() || b.directory.is_zero() || a.directory == b.directory);
}

bool is_vote(peer_request::kind what) {
  return what == peer_request::kind::pre_vote || what == peer_request::kind::vote;
}

}  // namespace

std::string_view name(quorum_role role) {
  switch (role) {
    case quorum_role::unattached:
      return "unattached";
    case quorum_role::follower:
      return "follower";
    case quorum_role::prospective:
      return "prospective";
    case quorum_role::candidate:
      return "candidate";
    case quorum_role::leader:
      return "leader";
    case quorum_role::resigned:
      return "resigned";
  }
  return "";
}

std::int64_t quorum::random_below(std::int64_t bound) const {
  return bound <= 0 || !options_.random
             ? 0
             : static_cast<std::int64_t>(options_.random() % static_cast<std::uint64_t>(bound));
}

std::int64_t quorum::election_wait() const {
  return options_.times.election_timeout_ms + random_below(options_.times.election_timeout_ms);
}

std::int64_t quorum::short_wait() const {
  std::int64_t turn = 0;
  for (const voter& v : voters()) {
    if (v.key.id == options_.self.id) break;
    if (v.key.id != leader_) ++turn;
  }
  return turn * options_.times.election_timeout_ms / 8 + random_below(options_.times.election_timeout_ms / 16);
}

void quorum::enter(quorum_role role) {
  role_ = role;
  peers_.clear();
  granted_.clear();
  refused_.clear();
}

void quorum::become_unattached(leader_epoch epoch, broker_id leader, std::int64_t now_ms) {
  // An election timeout that runs goes on: a voter that is always interrupted would never stand.
  const bool runs = role_ != quorum_role::follower && role_ != quorum_role::leader;
  if (epoch > epoch_) voted_ = {};
  enter(quorum_role::unattached);
  epoch_ = epoch;
  leader_ = leader;
  leader_endpoints_.clear();
  if (!runs) deadline_ms_ = now_ms + election_wait();
}

void quorum::become_follower(leader_epoch epoch, broker_id leader, std::vector<endpoint> endpoints,
                             std::int64_t now_ms) {
  if (epoch > epoch_) voted_ = {};
  enter(quorum_role::follower);
  guard_.follow(leader);
  epoch_ = epoch;
  leader_ = leader;
  leader_endpoints_ = std::move(endpoints);
  has_fetched_ = false;
  is_leader_gone_ = false;
  is_epoch_over_ = false;
  deadline_ms_ = now_ms + options_.times.fetch_timeout_ms;
}

void quorum::become_prospective(std::int64_t now_ms) {
  enter(quorum_role::prospective);
  if (is_voter()) granted_.insert(options_.self.id);
  deadline_ms_ = now_ms + election_wait();
}

void quorum::become_candidate(std::int64_t now_ms) {
  enter(quorum_role::candidate);
  ++epoch_;
  leader_ = no_broker;
  leader_endpoints_.clear();
  voted_ = options_.self;
  if (is_voter()) granted_.insert(options_.self.id);
  deadline_ms_ = now_ms + election_wait();
}

void quorum::become_leader(quorum_effects& out, std::int64_t now_ms, std::int64_t wall_ms) {
  const std::set<broker_id> granted = granted_;
  enter(quorum_role::leader);
  leader_ = options_.self.id;
  leader_endpoints_ = options_.endpoints;
  epoch_start_ = end_.end;
  high_watermark_.reset();
  replicas_.clear();
  told_.clear();
  contacted_.clear();
  deadline_ms_ = now_ms + options_.times.fetch_timeout_ms * 3 / 2;
  out.became_leader = true;

  std::vector<control_record> records;
  records.push_back({wire::control_record_type::leader_change, leader_change(options_.self.id, voters(), granted)});
  std::optional<control_state> next;
  if (control_.current().kraft_version > 0 && is_voter()) {
    // KIP-853: the log must hold what so far only the bootstrap snapshot says, and this node's present endpoints.
    const voter present{.key = options_.self,
                        .endpoints = options_.endpoints,
                        .min_kraft_version = 0,
                        .max_kraft_version = max_kraft_version};
    const voter* known = voters().find(options_.self.id);
    if (control_.current().voters_offset == no_offset || *known != present) {
      next = control_.current();
      next->voters = voters().with(present);
    }
  }
  queue_control(out, std::move(records), std::move(next), wall_ms);
}

void quorum::become_resigned(std::int64_t now_ms) {
  enter(quorum_role::resigned);
  deadline_ms_ = now_ms + election_wait();
}

void quorum::hear_of(leader_epoch epoch, broker_id leader, std::vector<endpoint> endpoints, std::int64_t now_ms) {
  if (epoch < epoch_) return;
  if (leader == options_.self.id && role_ != quorum_role::leader) leader = no_broker;
  if ((leader != leader_ || epoch > epoch_) && !guard_.may_follow(voters(), now_ms)) leader = no_broker;
  if (endpoints.empty()) {
    if (const voter* known = voters().find(leader)) endpoints = known->endpoints;
  }
  const bool can_follow = leader != no_broker && leader != options_.self.id && !endpoints.empty();
  if (epoch > epoch_) {
    if (can_follow) {
      become_follower(epoch, leader, std::move(endpoints), now_ms);
    } else {
      become_unattached(epoch, leader, now_ms);
    }
  } else if (can_follow && (leader_ == leader ? role_ == quorum_role::unattached : !has_live_leader())) {
    // An epoch gets a second leader if a restored voter has forgotten its vote. The first one can't lead any more.
    become_follower(epoch, leader, std::move(endpoints), now_ms);
  }
}

bool quorum::has_live_leader() const {
  return role_ == quorum_role::leader || (role_ == quorum_role::follower && has_fetched_ && !is_leader_gone_);
}

errc quorum::give_vote(const peer_request& request, std::int64_t now_ms, bool& granted) {
  const bool pre_vote = request.what == peer_request::kind::pre_vote;
  if (request.end.end < offset(0) || request.end.epoch < leader_epoch(0) ||
      (pre_vote ? request.end.epoch > request.epoch : request.end.epoch >= request.epoch)) {
    return errc::invalid_request;
  }
  if (voters().contains(request.from) || guard_.was_voter(request.from.id)) guard_.report(request.from.id, request.end);
  if (request.epoch < epoch_) return errc::fenced_leader_epoch;
  if (request.epoch > epoch_) {
    // A voter with a newer epoch must be able to come back, whoever leads. Somebody else must not end a quorum's
    // epoch that works; but he may vote in a set that isn't known here yet, so it is his when nobody leads.
    if (!voters().contains(request.from) && has_live_leader()) return errc::none;
    become_unattached(request.epoch, no_broker, now_ms);
  }
  if (request.to.id != no_broker && !is_same_replica(request.to, options_.self)) return errc::invalid_voter_key;
  const bool is_log_good = request.end.reaches(end_) && guard_.allows(request.end, voters(), now_ms);
  if (pre_vote) {
    granted = is_log_good && !has_live_leader();
    return errc::none;
  }
  const bool may_vote = (role_ == quorum_role::unattached || role_ == quorum_role::prospective) &&
                        leader_ == no_broker && (voted_.id == no_broker || is_same_replica(voted_, request.from));
  granted = is_log_good && may_vote;
  if (!granted) return errc::none;
  // To stand itself now would only split the votes.
  enter(quorum_role::unattached);
  voted_ = request.from;
  deadline_ms_ = now_ms + election_wait();
  return errc::none;
}

void quorum::end_of_epoch(const peer_request& request, std::int64_t now_ms) {
  if (role_ != quorum_role::follower || leader_ != request.from.id) return;
  is_leader_gone_ = is_epoch_over_ = true;
  std::int64_t wait_ms = 0;
  if (!request.candidates.empty()) {
    const std::int64_t most = options_.times.election_backoff_max_ms;
    const auto own =
        std::ranges::find(request.candidates, options_.self.id, [](const replica_key& key) { return key.id; });
    const auto place = own - request.candidates.begin();
    const auto last = std::min<std::int64_t>(std::ssize(request.candidates) - 1, 30);
    if (own == request.candidates.end()) {
      wait_ms = most;
    } else if (place > 0) {
      wait_ms = std::min(most, (most >> last) << std::min<std::int64_t>(place - 1, 30));
    }
  }
  deadline_ms_ = std::min(deadline_ms_, now_ms + wait_ms);
}

peer_answer quorum::answer(const peer_request& request, std::int64_t now_ms, quorum_effects& effects) {
  const quorum_role before = role_;
  peer_answer out;
  if (voters().contains(request.from)) guard_.note_epoch_of(request.from.id);
  if (is_vote(request.what)) {
    out.error = give_vote(request, now_ms, out.granted);
  } else if (request.epoch < epoch_) {
    out.error = errc::fenced_leader_epoch;
  } else {
    hear_of(request.epoch, request.from.id, request.endpoints, now_ms);
    if (request.what == peer_request::kind::end_epoch) {
      end_of_epoch(request, now_ms);
    } else if (role_ == quorum_role::prospective && leader_ == request.from.id) {
      // It lives.
      become_follower(epoch_, leader_, request.endpoints.empty() ? leader_endpoints_ : request.endpoints, now_ms);
    }
    if (request.to.id != no_broker && !is_same_replica(request.to, options_.self)) out.error = errc::invalid_voter_key;
  }
  out.leader = leader_;
  out.epoch = epoch_;
  settle(effects, before, now_ms);
  return out;
}

bool quorum::is_current(const peer_request& request) const {
  if (request.epoch != epoch_) return false;
  switch (request.what) {
    case peer_request::kind::pre_vote:
      return role_ == quorum_role::prospective;
    case peer_request::kind::vote:
      return role_ == quorum_role::candidate;
    case peer_request::kind::begin_epoch:
      return role_ == quorum_role::leader;
    case peer_request::kind::end_epoch:
      return role_ == quorum_role::resigned;
  }
  return false;
}

void quorum::ask_later(peer_state& peer, std::int64_t now_ms) const {
  peer.is_asked = false;
  peer.ask_at_ms = now_ms + (options_.times.retry_backoff_ms << std::min(peer.failures, failures_counted_max));
  ++peer.failures;
}

quorum_effects quorum::answered(const peer_request& request, const peer_answer& answer, std::int64_t now_ms,
                                std::int64_t wall_ms) {
  quorum_effects out;
  const quorum_role before = role_;
  if (answer.error == errc::none || answer.error == errc::fenced_leader_epoch ||
      answer.error == errc::invalid_voter_key) {
    guard_.note_epoch_of(request.to.id);
  }
  hear_of(answer.epoch, answer.leader, {}, now_ms);
  if (is_current(request)) {
    peer_state& peer = peers_[request.to.id];
    // One that doesn't know pre-votes has no objection.
    const bool knows_none = answer.error == errc::unsupported_version && request.what == peer_request::kind::pre_vote;
    if (answer.error != errc::none && !knows_none) {
      ask_later(peer, now_ms);
    } else {
      peer = {.has_answered = request.what != peer_request::kind::begin_epoch,
              .ask_at_ms = now_ms + options_.times.fetch_timeout_ms / 2};
      if (is_vote(request.what)) (answer.granted || knows_none ? granted_ : refused_).insert(request.to.id);
      if (answer.granted) guard_.report(request.to.id, request.end);
    }
    count_votes(out, now_ms, wall_ms);
  }
  settle(out, before, now_ms);
  return out;
}

quorum_effects quorum::unanswered(const peer_request& request, std::int64_t now_ms) {
  quorum_effects out;
  if (is_current(request)) ask_later(peers_[request.to.id], now_ms);
  settle(out, role_, now_ms);
  return out;
}

void quorum::count_votes(quorum_effects& out, std::int64_t now_ms, std::int64_t wall_ms) {
  if (role_ != quorum_role::prospective && role_ != quorum_role::candidate) return;
  if (granted_.size() >= majority()) {
    if (role_ == quorum_role::candidate) {
      become_leader(out, now_ms, wall_ms);
    } else if (guard_.allows(end_, voters(), now_ms)) {
      become_candidate(now_ms);
      // The only voter has won already.
      count_votes(out, now_ms, wall_ms);
    }
  } else if (refused_.size() > voters().size() - majority()) {
    if (role_ == quorum_role::candidate) {
      // Split votes: the next try comes soon, each voter in its turn.
      deadline_ms_ = std::min(deadline_ms_, now_ms + short_wait());
    } else if (!leader_endpoints_.empty()) {
      become_follower(epoch_, leader_, leader_endpoints_, now_ms);
    } else {
      become_unattached(epoch_, leader_, now_ms);
      deadline_ms_ = now_ms + election_wait();
    }
  }
}

bool quorum::has_timeouts() const {
  if (is_leader()) return !voters().is_only_voter(options_.self);
  return role_ == quorum_role::resigned || may_lead();
}

quorum_effects quorum::tick(std::int64_t now_ms, std::int64_t wall_ms) {
  quorum_effects out;
  const quorum_role before = role_;
  if (is_leader() && !may_lead()) become_resigned(now_ms);
  if (has_timeouts() && now_ms >= std::max(deadline_ms_, held_until_ms_)) {
    switch (role_) {
      case quorum_role::unattached:
      case quorum_role::follower:
      case quorum_role::candidate:
        if (!is_stopping_) become_prospective(now_ms);
        break;
      case quorum_role::prospective:
        if (!leader_endpoints_.empty()) {
          become_follower(epoch_, leader_, leader_endpoints_, now_ms);
        } else {
          become_prospective(now_ms);
        }
        break;
      case quorum_role::leader:
        // Cut off from its voters, it mustn't go on as the controller (KAFKA-15489).
        become_resigned(now_ms);
        break;
      case quorum_role::resigned:
        if (!is_stopping_) {
          become_unattached(epoch_ + 1, no_broker, now_ms);
          deadline_ms_ = now_ms + election_wait();
        }
        break;
    }
    if (is_stopping_) deadline_ms_ = std::numeric_limits<std::int64_t>::max();
  }
  count_votes(out, now_ms, wall_ms);
  settle(out, before, now_ms);
  return out;
}

std::int64_t quorum::next_tick_ms() const {
  if (!has_timeouts()) return std::numeric_limits<std::int64_t>::max();
  // Its own removal is committed.
  if (is_leader() && !may_lead()) return 0;
  std::int64_t next = std::max(deadline_ms_, held_until_ms_);
  if (role_ == quorum_role::follower || role_ == quorum_role::unattached) return next;
  for (const voter& v : voters()) {
    if (v.key.id == options_.self.id) continue;
    const auto peer = peers_.find(v.key.id);
    if (peer != peers_.end() && !peer->second.is_asked && !peer->second.has_answered) {
      next = std::min(next, peer->second.ask_at_ms);
    }
  }
  return next;
}

std::vector<replica_key> quorum::successors() const {
  std::vector<std::pair<offset, replica_key>> known;
  for (const voter& v : voters()) {
    if (v.key.id == options_.self.id) continue;
    const progress* at = progress_of(v);
    known.emplace_back(at == nullptr ? no_offset : at->end, v.key);
  }
  std::ranges::sort(known, std::greater<>());
  std::vector<replica_key> out;
  for (const auto& [end, key] : known) out.push_back(key);
  return out;
}

peer_request quorum::request_for(const voter& to) const {
  peer_request out{.to = to.key, .from = options_.self, .epoch = epoch_};
  switch (role_) {
    case quorum_role::prospective:
    case quorum_role::candidate:
      out.what = role_ == quorum_role::candidate ? peer_request::kind::vote : peer_request::kind::pre_vote;
      out.end = end_;
      break;
    case quorum_role::resigned:
      out.what = peer_request::kind::end_epoch;
      out.endpoints = options_.endpoints;
      out.candidates = successors();
      break;
    default:
      out.what = peer_request::kind::begin_epoch;
      out.endpoints = options_.endpoints;
      break;
  }
  return out;
}

void quorum::ask_voters(quorum_effects& out, std::int64_t now_ms) {
  if (role_ == quorum_role::unattached || role_ == quorum_role::follower) return;
  for (const voter& v : voters()) {
    if (v.key.id == options_.self.id) continue;
    peer_state& peer = peers_[v.key.id];
    if (peer.is_asked || peer.has_answered || now_ms < peer.ask_at_ms) continue;
    peer.is_asked = true;
    out.requests.push_back(request_for(v));
  }
}

void quorum::settle(quorum_effects& out, quorum_role before, std::int64_t now_ms) {
  check_refilled(out);
  ask_voters(out, now_ms);
  if (before == quorum_role::leader && role_ != quorum_role::leader) out.lost_lead = true;
  quorum_state state{.leader = leader_, .epoch = epoch_, .voted = voted_.id, .voted_directory = voted_.directory};
  // Kafka's leaders write no vote.
  if (leader_ == options_.self.id) {
    state.voted = no_broker;
    state.voted_directory = {};
  }
  for (const voter& v : voters()) state.voters.push_back(v.key.id);
  if (state == written_) return;
  written_ = std::move(state);
  out.quorum_state = print_quorum_state(written_, kraft_version());
}

quorum_effects quorum::leader_is_gone(std::int64_t now_ms) {
  quorum_effects out;
  if (role_ != quorum_role::follower) return out;
  if (!may_lead()) {
    become_unattached(epoch_, no_broker, now_ms);
    settle(out, quorum_role::follower, now_ms);
  } else if (!is_leader_gone_) {
    is_leader_gone_ = true;
    deadline_ms_ = std::min(deadline_ms_, now_ms + short_wait());
  }
  return out;
}

quorum_effects quorum::resign(std::int64_t now_ms) {
  quorum_effects out;
  const quorum_role before = role_;
  is_stopping_ = true;
  if (role_ == quorum_role::leader && !voters().is_only_voter(options_.self)) become_resigned(now_ms);
  settle(out, before, now_ms);
  return out;
}

bool quorum::handed_over() const {
  if (role_ != quorum_role::resigned) return true;
  return std::ranges::all_of(voters(), [&](const voter& v) {
    const auto peer = peers_.find(v.key.id);
    return v.key.id == options_.self.id || (peer != peers_.end() && peer->second.has_answered);
  });
}

}  // namespace moldau::raft
