#pragma once

#include <gtest/gtest.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "core/wire/record_batch.hpp"
#include "server/raft/fetch_position.hpp"
#include "server/raft/quorum.hpp"

namespace moldau::raft {

/// Several quorums in memory, with a network and disks that a seed makes slow, lossy and mortal.
///
/// It checks by itself that an epoch has one leader, and that what one node holds below its high watermark every other
/// holds as well, for good.
class quorum_network {
 public:
  struct node {
    broker_id id;
    std::unique_ptr<quorum> raft;
    // The disk.
    std::string state_file;
    std::vector<shared_bytes> batches;
    offset synced{0};
    bool is_refilling = false;
    bool has_cluster_id = true;
    std::set<broker_id> voter_ids;
    int disk = 0;
    // The process.
    bool up = false;
    int life = 0;
    bool fetching = false;
    offset committed{0};

    [[nodiscard]] log_end end() const {
      if (batches.empty()) return {};
      const wire::batch_view last(batches.back());
      return {.end = last.next_offset(), .epoch = last.leader_epoch()};
    }
    /// Where the largest epoch not above `epoch` ends.
    [[nodiscard]] std::optional<log_end> end_of(leader_epoch epoch) const {
      std::optional<log_end> out;
      for (const auto& bytes : batches) {
        const wire::batch_view batch(bytes);
        if (batch.leader_epoch() > epoch) break;
        out = {.end = batch.next_offset(), .epoch = batch.leader_epoch()};
      }
      return out;
    }
  };

  quorum_network(int voters, std::uint64_t seed) : random_(seed) {
    configure_voters(voters);
    for (int id = 1; id <= voters; ++id) add(broker_id(id));
  }

  node& add(broker_id id) {
    node& out = nodes_[id];
    out.id = id;
    start(out);
    return out;
  }

  [[nodiscard]] std::int64_t now() const { return now_ms_; }
  [[nodiscard]] std::map<broker_id, node>& nodes() { return nodes_; }
  [[nodiscard]] node& at(int id) { return nodes_.at(broker_id(id)); }
  /// Whom the newest epoch has as its leader, if it is up; otherwise null.
  [[nodiscard]] node* leader() {
    node* out = nullptr;
    for (auto& [id, one] : nodes_) {
      if (one.up && one.raft->is_leader() && (out == nullptr || one.raft->epoch() > out->raft->epoch())) out = &one;
    }
    return out;
  }
  [[nodiscard]] std::uint64_t random(std::uint64_t below) { return random_() % below; }

  /// Messages between the two get lost, one of so many; 1: all.
  void lose(broker_id a, broker_id b, unsigned one_of) { losses_[{std::min(a, b), std::max(a, b)}] = one_of; }
  void heal() { losses_.clear(); }

  void start(node& one) {
    one.up = true;
    one.fetching = false;
    one.is_refilling = one.is_refilling || one.batches.empty();
    ++one.life;
    one.raft = std::make_unique<quorum>(quorum_options{.self = key_of(one.id),
                                                       .endpoints = {{"CONTROLLER", "host", 9093}},
                                                       .static_voters = voters_,
                                                       .times = {},
                                                       .random = [this] { return random_(); }});
    std::optional<quorum_state> state;
    if (!one.state_file.empty()) state = *parse_quorum_state(one.state_file);
    control_history control;
    for (const auto& batch : one.batches) ASSERT_TRUE(control.observe_batch(batch));
    auto started = one.raft->start({.state = state,
                                    .end = one.end(),
                                    .control = std::move(control),
                                    .is_refilling = one.is_refilling,
                                    .has_cluster_id = one.has_cluster_id,
                                    .voter_ids = one.voter_ids},
                                   now_ms_, now_ms_);
    ASSERT_TRUE(started) << started.error().message;
    carry_out(one, *std::move(started));
    tick(one, one.life);
    fetch_loop(one, one.life);
  }
  /// What wasn't synced is lost.
  void kill(node& one) {
    one.up = false;
    while (!one.batches.empty() && one.end().end > one.synced) one.batches.pop_back();
  }
  /// It hands over, and goes on for so long.
  void stop(node& one) { carry_out(one, one.raft->resign(now_ms_)); }
  void wipe(node& one) {
    one.batches.clear();
    one.state_file.clear();
    one.synced = offset(0);
    one.committed = offset(0);
    one.voter_ids.clear();
    ++one.disk;
  }
  /// Recovery has found damage, and keeps only so many batches.
  static void cut(node& one, std::size_t batches) {
    one.batches.resize(batches);
    one.synced = one.end().end;
    one.committed = offset(0);
    one.is_refilling = true;
  }
  /// For the next starts.
  void configure_voters(int count) {
    std::string text;
    for (int id = 1; id <= count; ++id) {
      text += (id > 1 ? "," : "") + std::to_string(id) + "@host" + std::to_string(id) + ":9093";
    }
    voters_ = *voter_set::parse(text, "CONTROLLER");
  }

  void run_for(std::int64_t ms) {
    const std::int64_t until = now_ms_ + ms;
    while (!events_.empty() && events_.begin()->first <= until) {
      auto next = events_.extract(events_.begin());
      now_ms_ = next.key();
      next.mapped()();
    }
    now_ms_ = until;
  }
  /// False when `ms` were not enough.
  [[nodiscard]] bool run_until(const std::function<bool()>& reached, std::int64_t ms) {
    for (const std::int64_t until = now_ms_ + ms; now_ms_ < until;) {
      if (reached()) return true;
      run_for(5);
    }
    return reached();
  }

  /// Has the leader append one record; where it ends, or nothing without a leader.
  std::optional<offset> append(std::string_view text) {
    node* at = leader();
    if (at == nullptr) return std::nullopt;
    auto done = at->raft->append({shared_bytes::copy_of(as_bytes(text))}, now_ms_);
    if (!done) return std::nullopt;
    const offset end = done->last + 1;
    carry_out(*at, std::move(done->effects));
    return end;
  }

  /// A voter tells the leader where it is.
  errc present(int id) {
    node& to = *leader();
    quorum_effects effects;
    const errc out = to.raft->update_voter({.key = key_of(broker_id(id)),
                                            .endpoints = {{"CONTROLLER", "host", 9093}},
                                            .min_kraft_version = 0,
                                            .max_kraft_version = max_kraft_version},
                                           to.raft->epoch(), now_ms_, effects);
    carry_out(to, std::move(effects));
    return out;
  }
  result<void> raise_kraft_version() {
    node& at = *leader();
    MOLDAU_TRY_ASSIGN(auto effects, at.raft->raise_kraft_version(false, now_ms_));
    carry_out(at, std::move(effects));
    return {};
  }

  errc add_voter(broker_id id) {
    return change_voters([&](quorum& at) {
      return at.add_voter({.key = key_of(id),
                           .endpoints = {{"CONTROLLER", "host", 9093}},
                           .min_kraft_version = 0,
                           .max_kraft_version = max_kraft_version},
                          now_ms_, now_ms_);
    });
  }
  errc remove_voter(broker_id id) {
    return change_voters([&](quorum& at) {
      const voter* known = at.voters().find(id);
      return at.remove_voter(known != nullptr ? known->key : key_of(id), now_ms_, now_ms_);
    });
  }

  /// All that any node has told to be committed.
  [[nodiscard]] offset committed_end() const {
    return committed_.empty() ? offset(0) : wire::batch_view(committed_.back()).next_offset();
  }

 private:
  errc change_voters(const std::function<result<quorum_effects>(quorum&)>& change) {
    node* at = leader();
    if (at == nullptr) return errc::not_leader_or_follower;
    auto effects = change(*at->raft);
    if (!effects) return effects.error().code;
    carry_out(*at, *std::move(effects));
    return errc::none;
  }
  [[nodiscard]] replica_key key_of(broker_id id) const {
    std::array<std::byte, 16> bytes{};
    bytes.front() = static_cast<std::byte>(nodes_.at(id).disk);
    bytes.back() = static_cast<std::byte>(id.value());
    return {.id = id, .directory = directory_id(bytes)};
  }
  void after(std::int64_t ms, std::function<void()> what) { events_.emplace(now_ms_ + ms, std::move(what)); }
  /// Runs `what` if that process still runs then.
  void after(node& on, std::int64_t ms, std::function<void()> what) {
    after(ms, [&on, life = on.life, what = std::move(what)] {
      if (on.up && on.life == life) what();
    });
  }
  bool is_lost(broker_id a, broker_id b) {
    const auto found = losses_.find({std::min(a, b), std::max(a, b)});
    return found != losses_.end() && random(found->second) == 0;
  }

  void carry_out(node& on, quorum_effects effects) {
    if (effects.quorum_state) on.state_file = *effects.quorum_state;
    on.voter_ids = on.raft->voter_ids_to_store(on.voter_ids);
    if (effects.refilled) on.is_refilling = false;
    if (effects.truncate_to) {
      while (!on.batches.empty() && on.end().end > *effects.truncate_to) on.batches.pop_back();
      on.synced = std::min(on.synced, *effects.truncate_to);
      EXPECT_GE(*effects.truncate_to, on.committed);
    }
    for (const auto& bytes : effects.appends) {
      wire::batch_iterator from(bytes);
      while (const auto batch = *from.next()) on.batches.push_back(shared_bytes::copy_of(batch->bytes()));
    }
    if (!effects.appends.empty()) {
      const offset end = on.end().end;
      after(on, 1 + static_cast<std::int64_t>(random(5)), [this, &on, end] {
        on.synced = std::max(on.synced, std::min(end, on.end().end));
        carry_out(on, on.raft->log_synced(on.synced));
      });
    }
    if (effects.became_leader) {
      const auto [known, is_first] = leaders_.emplace(on.raft->epoch(), on.id);
      EXPECT_TRUE(is_first) << "epoch " << on.raft->epoch().value() << " has two leaders";
    }
    if (effects.high_watermark) commit(on, *effects.high_watermark);
    for (auto& request : effects.requests) send(on, std::move(request));
  }

  void commit(node& on, offset to) {
    EXPECT_GE(to, on.committed);
    on.committed = to;
    std::size_t i = 0;
    for (const auto& bytes : on.batches) {
      if (wire::batch_view(bytes).next_offset() > to) break;
      if (i == committed_.size()) committed_.push_back(bytes);
      EXPECT_EQ(as_text(committed_[i]), as_text(bytes)) << "node " << on.id.value() << " has another batch " << i;
      ++i;
    }
  }

  void send(node& from, peer_request request) {
    const std::int64_t there = 1 + static_cast<std::int64_t>(random(8));
    node& to = nodes_.at(request.to.id);
    if (is_lost(from.id, to.id) || !to.up) {
      after(from, there, [this, &from, request] { carry_out(from, from.raft->unanswered(request, now_ms_)); });
      return;
    }
    after(there, [this, &from, &to, request, life = from.life] {
      if (!to.up) return;
      quorum_effects effects;
      const peer_answer answer = to.raft->answer(request, now_ms_, effects);
      carry_out(to, std::move(effects));
      after(1 + static_cast<std::int64_t>(random(8)), [this, &from, request, answer, life] {
        if (from.up && from.life == life) carry_out(from, from.raft->answered(request, answer, now_ms_, now_ms_));
      });
    });
  }

  void tick(node& on, int life) {
    after(2, [this, &on, life] {
      if (!on.up || on.life != life) return;
      if (now_ms_ >= on.raft->next_tick_ms()) carry_out(on, on.raft->tick(now_ms_, now_ms_));
      tick(on, life);
    });
  }

  void fetch_loop(node& on, int life) {
    after(3, [this, &on, life] {
      if (!on.up || on.life != life) return;
      if (!on.fetching && on.synced == on.end().end) fetch(on);
      fetch_loop(on, life);
    });
  }

  void fetch(node& on) {
    const auto target = on.raft->fetch_target();
    if (target == quorum::fetch_from::nobody) return;
    broker_id id = on.raft->leader();
    if (target == quorum::fetch_from::anybody) {
      id = std::next(nodes_.begin(), static_cast<long>(random(nodes_.size())))->first;
    }
    if (id == on.id) return;
    node& to = nodes_.at(id);
    on.fetching = true;
    if (!to.up || is_lost(on.id, id)) {
      const bool refused = !to.up && target == quorum::fetch_from::leader;
      after(on, 50, [this, &on, refused] {
        on.fetching = false;
        if (refused) carry_out(on, on.raft->leader_is_gone(now_ms_));
      });
      return;
    }
    const log_request request = on.raft->next_fetch();
    const broker_id leader = on.raft->leader();
    after(1 + static_cast<std::int64_t>(random(8)), [this, &on, &to, request, leader, life = on.life] {
      log_answer answer{
          .leader = to.raft->leader(), .epoch = to.raft->epoch(), .endpoints = to.raft->leader_endpoints()};
      fetch_direction direction;
      std::string records;
      if (!to.up) answer = {.error = errc::network_exception};
      if (to.up) {
        answer.error = to.raft->check_epoch(request.epoch);
        if (answer.error == errc::none) {
          direction = direct({.offset = request.end.end, .last_fetched_epoch = request.end.epoch},
                             {.start = offset(0), .last_fetched = to.end_of(request.end.epoch), .end = to.end()});
          if (direction.reads()) {
            carry_out(to, to.raft->fetched_by(request, now_ms_));
            for (const auto& batch : to.batches) {
              if (wire::batch_view(batch).base_offset() >= request.end.end) records += as_text(batch);
            }
          }
          answer.high_watermark = to.raft->high_watermark().value_or(no_offset);
        }
      }
      after(1 + static_cast<std::int64_t>(random(8)), [this, &on, request, answer, direction, records, leader, life] {
        if (!on.up || on.life != life) return;
        on.fetching = false;
        // The driver drops its connection when the leader changes.
        if (on.raft->epoch() != request.epoch || on.raft->leader() != leader) return;
        carry_out(on, on.raft->fetched(request, answer, now_ms_));
        if (answer.error != errc::none || !on.raft->follows(request)) return;
        if (direction.diverging) {
          const auto own = on.end_of(direction.diverging->epoch).value_or(log_end{});
          auto cut = on.raft->truncate(
              own.end < direction.diverging->end ? own : log_end{direction.diverging->end, own.epoch});
          ASSERT_TRUE(cut) << cut.error().message;
          carry_out(on, *std::move(cut));
          return;
        }
        auto taken = on.raft->append_fetched(shared_bytes::copy_of(as_bytes(records)), answer.high_watermark);
        ASSERT_TRUE(taken) << taken.error().message;
        carry_out(on, *std::move(taken));
      });
    });
  }

  std::mt19937_64 random_;
  voter_set voters_;
  std::int64_t now_ms_ = 1'000;
  std::map<broker_id, node> nodes_;
  std::multimap<std::int64_t, std::function<void()>> events_;
  std::map<std::pair<broker_id, broker_id>, unsigned> losses_;
  std::map<leader_epoch, broker_id> leaders_;
  std::vector<shared_bytes> committed_;
};

}  // namespace moldau::raft
