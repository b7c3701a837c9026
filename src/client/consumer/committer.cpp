#include "client/consumer/committer.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <initializer_list>
#include <string_view>

#include "client/cluster/offset_calls.hpp"
#include "client/consumer/time_lookup.hpp"
#include "client/time.hpp"
#include "core/base/assert.hpp"
#include "core/values/backoff.hpp"

namespace moldau::client {
namespace {

/// Half of the shortest `offsets.retention.minutes`. Once a group of KIP-848 is empty, its offsets expire by the time
/// of their last commit.
constexpr std::int64_t offset_renewal_ms = 30'000;

/// Longer than an election. A commit looks up the offset of a seek for longer only if the application has asked for it,
/// and no later commit waits.
constexpr std::int64_t seek_lookup_ms = 5'000;

/// Makes a request end after one attempt. The committer retries by itself, to merge newer commits into the retry.
call_token single_attempt() {
  const promise<void> over(nullptr, when_abandoned::leave);
  over.set({});
  return over.token();
}

const error* find_commit_error(const outcomes<topic_partition>& response, std::initializer_list<errc> codes) {
  for (const auto& [partition, outcome] : response) {
    if (!outcome && std::ranges::find(codes, outcome.error().code) != codes.end()) return &outcome.error();
  }
  return nullptr;
}

error rebalanced_error() {
  return {errc::rebalance_in_progress,
          "the group was rebalanced in the meantime: commit again for the partitions that this consumer still has"};
}

}  // namespace

committer::committer(const consumer_options& options, std::shared_ptr<cluster> to, consumed_partitions& assigned,
                     rt::gate& tasks, commit_user& user)
    : options_(options), cluster_(std::move(to)), assigned_(assigned), tasks_(tasks), user_(user) {}

result<group_metadata> committer::membership(bool has_offsets) const {
  if (cluster_->is_closed()) return fail(errc::closed, "the consumer has been closed");
  if (!options_.group_id) return fail(errc::invalid_argument, "committing needs a group.id");
  const auto session = user_.current_session();
  if (!session) return group_metadata{.group_id = *options_.group_id};
  // Also without offsets: the partitions went with the membership.
  if (session->is_lost()) {
    return fail(errc::unknown_member_id,
                "the group has given this consumer's partitions to others: what it read since its last commit "
                "isn't committed");
  }
  group_metadata who = session->metadata();
  if (who.generation < 0 && has_offsets) {
    return fail(errc::unknown_member_id,
                "this consumer isn't a member of its group at the moment: commit again once it is");
  }
  return who;
}

committed_offsets committer::positions() const {
  committed_offsets out;
  for (const auto& [partition, state] : assigned_) {
    if (!state.has_position() || state.is_released) continue;
    out[partition] = {.offset = state.seen().offset, .leader_epoch = state.seen().epoch, .metadata = {}};
  }
  return out;
}

time_seeks committer::pending_seeks() const {
  time_seeks out;
  for (const auto& [partition, state] : assigned_) {
    if (state.pending_seek && !state.is_released) out.emplace(partition, state.pending_seek);
  }
  return out;
}

/// A position that the application has set may be meant for a newer topic than the metadata shows.
void committer::add_topic_ids(pending_commit& to) const {
  for (const auto& [partition, at] : to.offsets) {
    const auto found = assigned_.find(partition);
    if (found == assigned_.end() || found->second.topic().is_zero()) continue;
    if (to.session || found->second.has_fetched) to.ids.try_emplace(partition.topic, found->second.topic());
  }
  to.has_all_ids = std::ranges::all_of(to.offsets, [&](const auto& each) { return to.ids.contains(each.first.topic); });
}

std::shared_ptr<committer::pending_commit> committer::accept(committed_offsets offsets, const group_metadata& who,
                                                             const call_token& call, commit_kind kind) {
  auto one = std::make_shared<pending_commit>();
  one->number = ++accepted_;
  one->offsets = std::move(offsets);
  one->session = user_.current_session();
  one->who = who;
  if (one->session) one->member = one->session->who();
  one->call = call;
  one->kind = kind;
  one->deadline = later(now(), options_.client.api_timeout_ms);
  add_topic_ids(*one);
  queue_.push_back(one);
  return one;
}

rt::task<result<void>> committer::commit(committed_offsets offsets, call_token call, time_seeks seeks,
                                         commit_kind kind) {
  const std::shared_ptr<void> keep = user_.keep_alive();
  MOLDAU_CO_TRY_ASSIGN(const group_metadata who, membership(!offsets.empty() || !seeks.empty()));
  if (offsets.empty() && seeks.empty()) co_return result<void>();
  std::shared_ptr<pending_commit> known;
  std::shared_ptr<pending_commit> sought;
  if (!offsets.empty()) known = accept(std::move(offsets), who, call, kind);
  if (!seeks.empty()) {
    committed_offsets unknown;
    for (const auto& [partition, seek] : seeks) unknown[partition].offset = no_offset;
    sought = accept(std::move(unknown), who, call, kind);
    sought->seeks = std::move(seeks);
    sought->known_part = known;
    sought->seeks_deadline = later(now(), seek_lookup_ms);
  }
  if (!std::exchange(is_sending_, true)) tasks_.spawn(send_all(keep));
  if (known && !known->outcome) co_await known->done.wait();
  if (sought && !sought->outcome) co_await sought->done.wait();
  co_return known && !(sought && *known->outcome) ? *known->outcome : *sought->outcome;
}

rt::task<result<void>> committer::look_up_seeks(std::shared_ptr<pending_commit> of) {
  std::map<topic_partition, std::int64_t> times;
  for (const auto& [partition, seek] : of->seeks) {
    if (!seek->found) times[partition] = seek->time_ms;
  }
  error why{errc::leader_not_available, "the leader didn't tell it"};
  if (!times.empty()) {
    const auto got = co_await look_up_times(cluster_, times, options_.isolation);
    for (const auto& [partition, time] : times) {
      const result<listed_offset> at = got ? got->at(partition) : std::unexpected(got.error());
      std::optional<log_position>& found = of->seeks.at(partition)->found;
      if (!at) why = at.error();
      if (at && at->offset != no_offset && !found) found = log_position{at->offset, at->leader_epoch};
    }
  }
  std::erase_if(of->seeks, [&](const auto& entry) {
    const std::optional<log_position>& found = entry.second->found;
    if (found) of->offsets[entry.first] = {.offset = found->offset, .leader_epoch = found->epoch, .metadata = {}};
    return found.has_value();
  });
  if (of->seeks.empty()) co_return result<void>();
  why.message = "the offset of a seek couldn't be found: " + why.message;
  const bool may_wait = now() < of->seeks_deadline || (of->kind == commit_kind::requested && queue_.size() == 1);
  if (may_retry(why.code) && !cluster_->is_closed() && may_wait) co_return std::unexpected(why);
  of->outcome = result<void>(std::unexpected(why));
  co_return result<void>();
}

rt::task<void> committer::keep_higher_offsets(std::shared_ptr<pending_commit> of) {
  std::vector<topic_partition> partitions;
  for (const auto& [partition, at] : of->offsets) partitions.push_back(partition);
  const auto got = co_await fetch_committed(cluster_, of->who.group_id, std::move(partitions), false, of->call);
  if (!got) {
    of->outcome = result<void>(std::unexpected(got.error()));
    co_return;
  }
  for (auto& [partition, at] : of->offsets) {
    const auto last = got->find(partition);
    if (last != got->end() && last->second.offset > at.offset) at = last->second;
  }
  of->kind = commit_kind::requested;
}

rt::task<bool> committer::await_commits_of(std::vector<topic_partition> partitions, rt::time_point until) {
  if (queue_.empty()) co_return true;
  std::ranges::sort(partitions);
  const auto is_named = [&](const auto& entry) { return std::ranges::binary_search(partitions, entry.first); };
  // Later commits don't count: an application that keeps committing would never let its partitions go.
  std::vector<std::shared_ptr<pending_commit>> awaited;
  for (const auto& one : queue_) {
    const bool is_in_known_part = one->known_part && std::ranges::any_of(one->known_part->offsets, is_named);
    if (is_in_known_part || std::ranges::any_of(one->offsets, is_named)) awaited.push_back(one);
  }
  const auto timer = cluster_->world().post_at(until, [this] { progress_.notify_all(); });
  for (const auto& one : awaited) {
    while (!one->outcome && !one->call.is_cancelled()) {
      if (now() >= until || (one->session && one->session->is_lost())) co_return false;
      co_await progress_.wait();
    }
  }
  co_return true;
}

rt::task<void> committer::await_idle() {
  while (!queue_.empty()) co_await progress_.wait();
}

bool committer::has_kept_partitions(const pending_commit& one) const {
  if (!one.session || one.session != user_.current_session() || one.session->is_lost()) return false;
  return std::ranges::all_of(one.offsets, [&](const auto& entry) {
    const auto found = assigned_.find(entry.first);
    return found != assigned_.end() && found->second.commits_before < one.number;
  });
}

bool committer::update_generation(pending_commit& one) const {
  if (!one.session) return false;
  group_metadata current = one.session->metadata();
  if (current.generation <= one.who.generation || current.memberships_lost != one.who.memberships_lost) return false;
  if (!has_kept_partitions(one)) return false;
  one.who = std::move(current);
  one.member = one.session->who();
  return true;
}

committer::merged_commit committer::merge() {
  merged_commit out;
  const pending_commit& first = *queue_.front();
  const auto has_same_id = [&](const auto& entry) {
    const auto found = out.ids.find(entry.first);
    return found == out.ids.end() || found->second == entry.second;
  };
  for (const auto& one : queue_) {
    update_generation(*one);
    // A request with a topic of unknown id names all its topics by name, so that no id is checked.
    const bool fits = first.may_merge && one->may_merge && one->seeks.empty() &&
                      one->kind != commit_kind::forward_only && one->session == first.session &&
                      one->member == first.member && one->who.generation == first.who.generation &&
                      one->has_all_ids == first.has_all_ids && std::ranges::all_of(one->ids, has_same_id);
    if (out.count > 0 && !fits) break;
    ++out.count;
    for (const auto& [partition, at] : one->offsets) out.offsets.insert_or_assign(partition, at);
    out.ids.insert(one->ids.begin(), one->ids.end());
  }
  return out;
}

rt::task<void> committer::send_all([[maybe_unused]] std::shared_ptr<void> keep) {
  const std::int64_t first_ms = options_.client.retry_backoff_ms;
  const std::int64_t longest_ms = std::max(first_ms, options_.client.retry_backoff_max_ms);
  std::int64_t backoff_ms = first_ms;
  while (!queue_.empty()) {
    const result<void> sent = co_await send_next();
    const rt::duration pause = sent ? rt::duration::zero() : with_jitter(cluster_->world(), backoff_ms);
    backoff_ms = sent ? first_ms : values::backoff_ms(backoff_ms, 1, longest_ms);
    for (const auto& one : queue_) {
      if (!sent && !one->outcome && now() + pause >= one->deadline) one->outcome = sent;
    }
    finish_settled();
    if (!sent && !queue_.empty()) static_cast<void>(co_await cluster_->nap(pause));
  }
  is_sending_ = false;
}

rt::task<result<void>> committer::send_next() {
  bool has_cancelled = false;
  for (const auto& one : queue_) {
    if (!one->call.is_cancelled()) continue;
    one->outcome = result<void>(fail(errc::cancelled, "the commit was cancelled while it waited"));
    has_cancelled = true;
  }
  if (has_cancelled) co_return result<void>();

  if (!queue_.front()->seeks.empty()) co_return co_await look_up_seeks(queue_.front());
  if (queue_.front()->kind == commit_kind::forward_only) {
    co_await keep_higher_offsets(queue_.front());
    co_return result<void>();
  }

  merged_commit request = merge();
  const std::shared_ptr<pending_commit> first = queue_.front();
  const call_token once = single_attempt();
  const auto response =
      co_await commit_offsets(cluster_, first->who, std::move(request.offsets), once, std::move(request.ids));
  if (!response) {
    if (may_retry(response.error().code) && !cluster_->is_closed()) co_return std::unexpected(response.error());
    for (std::size_t i = 0; i < request.count; ++i)
      queue_[i]->outcome = result<void>(std::unexpected(response.error()));
    co_return result<void>();
  }
  if (const error* why = find_commit_error(*response, {errc::not_coordinator, errc::coordinator_not_available,
                                                       errc::coordinator_load_in_progress, errc::request_timed_out})) {
    co_return std::unexpected(*why);
  }
  // One commit's metadata must not fail the others.
  if (request.count > 1 &&
      find_commit_error(*response, {errc::offset_metadata_too_large, errc::invalid_commit_offset_size}) != nullptr) {
    for (std::size_t i = 0; i < request.count; ++i) queue_[i]->may_merge = false;
    co_return result<void>();
  }
  const error* const refusal =
      find_commit_error(*response, {errc::illegal_generation, errc::rebalance_in_progress, errc::stale_member_epoch,
                                    errc::unknown_member_id, errc::group_id_not_found, errc::fenced_instance_id});
  if (refusal == nullptr || !first->session) {
    for (std::size_t i = 0; i < request.count; ++i) apply_response(*queue_[i], *response);
    co_return result<void>();
  }
  if (refusal->code == errc::stale_member_epoch && first->session->metadata().generation == first->who.generation) {
    co_await first->session->await_member_epoch();
  }
  co_return handle_refusal(request.count, *response, *refusal);
}

/// The coordinator has refused the membership of the first `count` commits.
result<void> committer::handle_refusal(std::size_t count, const partition_outcomes& response, const error& refusal) {
  const std::shared_ptr<member_session> session = queue_.front()->session;
  const group_membership::identity member = queue_.front()->member;
  const bool is_round = refusal.code == errc::illegal_generation || refusal.code == errc::rebalance_in_progress;
  const bool is_outdated = is_round || refusal.code == errc::stale_member_epoch;
  // This response may be older than the end of the round. Heartbeats tell of a new one.
  if (refusal.code != errc::rebalance_in_progress) session->on_commit_refused(refusal.code, member);
  bool awaits_round = false;
  for (std::size_t i = 0; i < count; ++i) {
    pending_commit& one = *queue_[i];
    if (is_outdated && update_generation(one)) continue;
    if (is_round && !session->stopping().stop_requested() && has_kept_partitions(one)) {
      awaits_round = true;
      continue;
    }
    apply_response(one, response);
    if (is_outdated && !session->is_lost()) one.outcome = result<void>(std::unexpected(rebalanced_error()));
  }
  if (refusal.code == errc::fenced_instance_id && session == user_.current_session() && session->who() == member) {
    user_.on_fenced(refusal);
  }
  if (awaits_round) return std::unexpected(rebalanced_error());
  return {};
}

void committer::apply_response(pending_commit& one, const partition_outcomes& response) {
  result<void> outcome;
  committed_offsets taken;
  for (const auto& [partition, at] : one.offsets) {
    const auto found = response.find(partition);
    if (found == response.end()) continue;
    if (!found->second) {
      if (outcome) outcome = found->second;
      const auto id = one.ids.find(partition.topic);
      if (found->second.error().code == errc::unknown_topic_or_partition && id != one.ids.end()) {
        user_.on_topic_refused(partition, id->second);
      }
      continue;
    }
    taken.emplace(partition, at);
    if (const auto state = assigned_.find(partition); state != assigned_.end()) {
      state->second.committed = at;
      // Without a membership, nothing else keeps the offsets.
      state->second.renew_at = later(now(), one.session ? offset_renewal_ms : 0);
    }
  }
  one.outcome = std::move(outcome);
  if (!taken.empty()) user_.on_committed(taken);
}

void committer::finish_settled() {
  MOLDAU_ASSERT(is_sending_);
  std::vector<std::shared_ptr<pending_commit>> settled;
  for (const auto& one : queue_) {
    if (one->outcome) settled.push_back(one);
  }
  std::erase_if(queue_, [](const auto& one) { return one->outcome.has_value(); });
  for (const auto& one : settled) one->done.notify_all();
  progress_.notify_all();
}

void committer::remember_origins(const std::vector<const consumed_partition*>& partitions) {
  std::erase_if(origins_, [](const earlier_assignment& each) { return each.name.use_count() == 1; });
  const bool is_subscribed = user_.current_session() != nullptr;
  for (const consumed_partition* state : partitions) {
    if (state->received.records == 0) continue;
    origins_.push_back({.name = state->name(), .topic = state->topic(), .was_subscribed = is_subscribed});
  }
}

result<commit_kind> committer::check_origin(const topic_partition& partition, const void* topic_text,
                                            bool is_wanted) const {
  const auto origin = std::ranges::find_if(
      origins_, [&](const auto& each) { return each.name->topic.data() == topic_text && *each.name == partition; });
  if (origin == origins_.end()) return commit_kind::requested;
  const auto refuse = [&](errc code, std::string_view why) {
    return fail(code, fmt::format("partition {} of '{}': {}", partition.partition.value(), partition.topic, why));
  };
  const topic_view* const topic = cluster_->view().topic(partition.topic);
  if (topic != nullptr && !topic->id.is_zero() && !origin->topic.is_zero() && topic->id != origin->topic) {
    return refuse(errc::unknown_topic_or_partition, "the topic was re-created since the record was read");
  }
  const auto session = user_.current_session();
  if (!session) return origin->was_subscribed ? commit_kind::forward_only : commit_kind::requested;
  MOLDAU_TRY(membership(true));
  if (!is_wanted || assigned_.contains(partition)) return commit_kind::forward_only;
  if (session->is_stable()) {
    return refuse(errc::illegal_generation, "it has gone to another member since the record was read");
  }
  return refuse(errc::rebalance_in_progress, "the group has taken it away since the record was read");
}

}  // namespace moldau::client
