#include "server/replica/partition.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "core/base/assert.hpp"
#include "core/wire/record_batch.hpp"
#include "server/metadata/remote_log.hpp"
#include "server/storage/sound_prefix.hpp"

namespace moldau::replica {
namespace {

const error& lead_lost() {
  static const error why{errc::not_leader_or_follower, "This broker has lost the lead of the partition."};
  return why;
}

const error& followers_late() {
  static const error why{errc::request_timed_out, "The in-sync replicas haven't taken the records in time."};
  return why;
}

/// How far a record's timestamp may be ahead of this broker's clock: the default of `message.timestamp.after.max.ms`.
constexpr std::int64_t clock_difference_max_ms = 3'600'000;

/// Whether compaction has removed a record from `batches`, which were read at `from`.
bool lacks_records(bytes_view batches, offset from) {
  wire::batch_iterator walk(batches);
  for (auto batch = walk.next(); batch && *batch; batch = walk.next()) {
    const wire::batch_view& one = **batch;
    const bool is_thinned = !one.is_legacy() && one.header().record_count <= one.last_offset_delta();
    if (one.base_offset() > from || is_thinned) return one.is_crc_ok();
    from = one.next_offset();
  }
  return false;
}

/// Needs both signs, since either may be outdated: the follower's metadata, or the high watermark of a new leader.
bool has_all_committed(const partition& follower, broker_id self, const fetched_records& got) {
  return follower.state().is_in_sync(self) && follower.log().log_end() >= got.high_watermark;
}

std::uint64_t new_copy_id(rt::world& world) {
  return world.random() | 1U;
}

}  // namespace

partition::partition(rt::world& world, storage::log& log, topic_id_partition id, const surroundings& around)
    : world_(world),
      log_(log),
      id_(id),
      around_(around),
      leadership_({.self = around.self, .lag_max = around.lag_max}),
      committed_(log.high_watermark()),
      changing_(world),
      copy_id_(new_copy_id(world)) {
  log_.set_listener(this);
}

partition::~partition() {
  log_.set_listener(nullptr);
}

rt::task<void> partition::assume(assignment now) {
  const use held(*this);
  set_remote(std::move(now.remote));
  if (has_role_ && (now.epoch < epoch() || now.partition_epoch < state().partition_epoch)) co_return;
  const std::vector<broker_id> in_sync_before = has_role_ ? state().in_sync : now.in_sync;
  if (has_role_ && now.epoch == epoch()) {
    leadership_.update(now);
    note_in_sync(in_sync_before);
    find_high_watermark();
    continue_handover();
    low_watermark_news_.notify_all();
    co_return;
  }
  if (now.leader != state().leader || now.epoch.value() - 1 != epoch().value()) is_fresh_copy_ = false;
  MOLDAU_ASSERT(!has_role_ || now.epoch > epoch());
  const bool led = leads_;
  const bool leads = now.leader == around_.self;
  // Nothing is served or taken from here on in the older epoch.
  leads_ = led && leads;
  // A new leader hides its end until it has committed all that it found, as another leader may have shown more
  // (KIP-207). The only replica has no such rival: its writes under way don't count again in each epoch.
  const bool stays_alone = has_role_ && now.replicas.size() == 1 && now.replicas == state().replicas;
  const auto epoch_start = [&] { return stays_alone ? leadership_.began_at() : log_.log_end(); };
  leadership_.begin(now, epoch_start(), world_.now());
  has_role_ = true;
  // From here on it mustn't fetch: the new leader would count on records that it is about to discard.
  const bool repairs = may_repair();
  if (repairs) ++truncations_;
  wake_fetches();
  if (led && !leads) committed_.turn_away(lead_lost());
  if (repairs) {
    co_await repair();
    --truncations_;
  }
  if (leads && !led) {
    const auto alone = co_await changing_.lock();
    // Another change may have come while a truncation ended.
    if (closed_ || now.epoch != epoch()) co_return;
    // After an unclean election or the loss of a disk, the object store has records that this log lacks.
    if (!continues_remote_log()) restart_in_ = now.epoch;
    if (!awaits_restart()) begin_leading(epoch_start());
  }
  // Without segments there is nothing to download.
  if (leads && awaits_restart() && !has_remote_segments()) {
    static_cast<void>(co_await restart_after_remote(remote_->end(), {}));
    co_return;
  }
  if (leads_) {
    log_.begin_epoch(now.epoch);
    find_high_watermark();
  }
  note_in_sync(in_sync_before);
  continue_handover();
  // Readers learn of the new epoch by their next answer.
  wake_all();
}

void partition::begin_leading(offset epoch_start) {
  committed_.retreat(log_.high_watermark());
  leads_ = true;
  leads_since_ = epoch();
  acknowledged_end_ = offset(0);
  leadership_.begin(assignment(state()), epoch_start, world_.now());
}

void partition::note_in_sync(const std::vector<broker_id>& before) {
  if (state().leader != no_broker && state().is_in_sync(around_.self)) log_.mark_intact();
  if (state().is_in_sync(around_.self) && std::ranges::count(before, around_.self) == 0) is_fresh_copy_ = false;
  if (is_keeping_tombstones_ && state().out_of_sync().empty()) is_keeping_tombstones_ = false;
  if (!leads_ || state().in_sync == before) return;
  around_.on_in_sync_changed(*this, before);
  followers_.call_all();
}

bool partition::may_purge() const {
  // Followers keep them too: any of them may be the leader when the missing replica returns.
  if (!has_role_ || !state().out_of_sync().empty()) return false;
  // A replica that has lost its disk fetches before the metadata says so.
  return state().leader != around_.self || leadership_.have_all_reached(high_watermark());
}

void partition::on_purge_held() {
  std::vector<std::int32_t> missing;
  for (const broker_id id : state().out_of_sync()) missing.push_back(id.value());
  if (missing.empty() || std::exchange(is_keeping_tombstones_, true) || !leads_) return;
  world_.log()
      .named("replicas")
      .warn(
          "{}-{} keeps tombstones and transaction markers beyond delete.retention.ms until broker(s) {} are in sync. "
          "If a broker won't return, move its replicas to other brokers",
          topic(), id_.partition.value(), fmt::join(missing, ", "));
}

bool partition::may_miss_purged(const fetched_records& got) const {
  // A leader removes none while a replica copies from it. But another leader, or Apache Kafka, may have removed some.
  if (!log_.options().cleanup_compact || is_fresh_copy_) return false;
  // The missing records are younger than this log's last one, and every tombstone stays for the retention.
  const std::int64_t age_ms = world_.wall_ms() - log_.last_append_ms();
  if (age_ms + clock_difference_max_ms < log_.options().delete_retention_ms) return false;
  return !has_all_committed(*this, around_.self, got) && lacks_records(got.batches, log_.log_end());
}

bool partition::may_repair() const {
  return log_.is_damaged() && leader_to_follow() != no_broker && !state().is_in_sync(around_.self) &&
         !state().is_eligible(around_.self);
}

rt::task<void> partition::repair() {
  const auto alone = co_await changing_.lock();
  if (closed_) co_return;
  // A failure has failed the log's directory, which takes the partition offline.
  static_cast<void>(co_await shorten(
      log_.discard_damaged(), fmt::format("the damaged part is fetched again from broker {}", state().leader.value())));
}

rt::task<result<void>> partition::shorten(rt::task<result<void>> change, std::string why) {
  MOLDAU_ASSERT(!leads_);
  const offset end_before = log_.log_end();
  const bool had_records = log_.log_start() < end_before;
  ++truncations_;
  copy_id_ = new_copy_id(world_);
  wake_fetches();
  auto done = co_await std::move(change);
  --truncations_;
  wake_fetches();
  // A lead begins only when `changing_` is free.
  MOLDAU_ASSERT(!leads_);
  if (done && had_records && log_.log_end() != end_before) {
    world_.log()
        .named("replicas")
        .warn("{}-{} was truncated, and ends at offset {} instead of {}: {}", topic(), id_.partition.value(),
              log_.log_end().value(), end_before.value(), why);
  }
  co_return done;
}

void partition::wake_fetches() {
  readers_.call_all();
  followers_.call_all();
}

void partition::wake_all() {
  const use held(*this);
  wake_fetches();
  low_watermark_news_.notify_all();
}

result<void> partition::check_epoch(leader_epoch current) const {
  if (!leads_) return fail(errc::not_leader_or_follower);
  return check_replica_epoch(current);
}

result<void> partition::check_replica_epoch(leader_epoch current) const {
  if (!has_role_ || state().leader == no_broker) return fail(errc::not_leader_or_follower);
  // A follower that is being filled would tell consumers that their offsets are out of range.
  const bool is_whole = !is_truncating() && !awaits_restart() && !log_.is_damaged() &&
                        log_.integrity() != storage::log_integrity::incomplete;
  if (!leads_ && (!serves_as_follower_ || !is_whole)) return fail(errc::not_leader_or_follower);
  if (current == no_leader_epoch || current == epoch()) return {};
  if (current < epoch()) return fail(errc::fenced_leader_epoch);
  return fail(errc::unknown_leader_epoch);
}

result<std::optional<storage::epoch_end>> partition::find_divergence(leader_epoch last_read, offset from) const {
  if (last_read == no_leader_epoch) return std::nullopt;
  const storage::epoch_end end =
      remote_ == nullptr ? log_.end_offset_for_epoch(last_read) : end_offset_for_epoch(last_read);
  if (end.epoch == no_leader_epoch) return fail(errc::offset_out_of_range);
  if (end.epoch < last_read || end.end_offset < from) return end;
  return std::nullopt;
}

result<storage::append_info> partition::append(shared_bytes batch, bool acks_all, storage::append_origin origin) {
  if (closed_ || !leads_) return fail(errc::not_leader_or_follower);
  if (acks_all && is_under_min_in_sync()) {
    return fail(
        errc::not_enough_replicas,
        fmt::format("The size of the current ISR {} is insufficient to satisfy the min.isr requirement of {} "
                    "for partition {}-{}",
                    state().in_sync.size(), log_.options().min_in_sync_replicas, topic(), id_.partition.value()));
  }
  MOLDAU_ASSERT(!is_truncating() && state().leader == around_.self && leads_since_ <= epoch());
  auto done = log_.append_as_leader(std::move(batch), epoch(), origin);
  // They only post to their own cores, so nothing of this partition changes in between.
  if (done && !followers_.empty()) followers_.call_all();
  return done;
}

result<offset> partition::append_restored(offset expected_end, shared_bytes batches) {
  if (closed_ || !leads_) return fail(errc::not_leader_or_follower);
  if (is_under_min_in_sync()) return fail(errc::not_enough_replicas);
  std::optional<std::size_t> new_from;
  if (log_.log_end() == expected_end) new_from = 0;
  offset end = expected_end;
  for (std::size_t at = 0; at < batches.size();) {
    MOLDAU_TRY_ASSIGN(const wire::batch_view batch, wire::first_batch(batches.view().subspan(at)));
    if (batch.has_producer_id() || batch.is_control() || batch.is_transactional() || batch.last_offset() < end) {
      return fail(errc::invalid_record, "Restored batches must ascend, and have no producer id.");
    }
    if (!batch.is_legacy()) wire::set_leader_epoch(batches.writable().subspan(at, batch.size_bytes()), epoch());
    at += batch.size_bytes();
    end = batch.next_offset();
    if (end == log_.log_end()) new_from = at;
  }
  if (!new_from) {
    return fail(errc::offset_out_of_range,
                fmt::format("The log ends at offset {}, not at {}.", log_.log_end().value(), expected_end.value()));
  }
  MOLDAU_TRY(log_.append_as_follower(batches.slice(*new_from, batches.size() - *new_from)));
  followers_.call_all();
  return end;
}

storage::offset_gate::awaiter partition::await_committed(offset end, leader_epoch appended_in,
                                                         rt::time_point deadline) {
  if (!leads_ || appended_in < leads_since_) return committed_.refuse(lead_lost());
  // Nobody else is waited for: the own disk gets the time that it needs.
  if (state().replicas.size() <= 1 || deadline == rt::time_point::max()) return committed_.wait(end);
  if (end > committed_.reached()) arm(deadline);
  return committed_.wait(end, deadline);
}

void partition::arm(rt::time_point deadline) {
  if (closed_ || deadline >= timer_at_) return;
  timer_at_ = deadline;
  timer_ = world_.post_at(deadline, [this] {
    const auto fired = std::move(timer_);
    timer_at_ = rt::time_point::max();
    const use held(*this);
    arm(committed_.expire(world_.now(), followers_late()));
  });
}

result<void> partition::fetched_by(const follower_fetch& what) {
  if (!leads_) return fail(errc::not_leader_or_follower);
  MOLDAU_TRY(leadership_.fetched(what, log_.log_end(), world_.now(), around_.brokers));
  on_confirmed(what.follower);
  low_watermark_news_.notify_all();
  return {};
}

void partition::synced_by(const follower_sync& what) {
  if (closed_ || !leads_ || !leadership_.synced(what, log_.log_end(), world_.now(), around_.brokers)) return;
  const use held(*this);
  on_confirmed(what.follower);
}

void partition::on_confirmed(broker_id follower) {
  find_high_watermark();
  continue_handover();
  // It could be elected as soon as it is in sync.
  if (is_leaving() && !leadership_.has_early_records(follower, high_watermark())) return;
  // Records before this log's start can't be compared, and may never have been committed: the follower drops them
  // first.
  const offset start = leadership_.log_start_of(follower);
  if (start == no_offset || start >= intended_start()) {
    propose(leadership_.grown_by(follower, high_watermark(), around_.brokers));
  }
}

rt::task<result<offset>> partition::await_low_watermark(offset wanted, rt::time_point deadline) {
  const use held(*this);
  std::unique_ptr<rt::timer> timer;
  for (;;) {
    if (closed_ || !leads_) co_return std::unexpected<error>(lead_lost());
    const offset reached = leadership_.low_watermark(log_start(), around_.brokers);
    if (reached >= wanted) co_return reached;
    if (world_.now() >= deadline) {
      co_return fail(errc::request_timed_out, "Not all replicas have deleted the records in time.");
    }
    if (timer == nullptr) timer = world_.post_at(deadline, [this] { low_watermark_news_.notify_all(); });
    co_await low_watermark_news_.wait();
  }
}

void partition::look_for_laggards() {
  if (!leads_ || closed_) return;
  // The controller may have been replaced by one that takes note of early records.
  announced_in_ = -1;
  propose(leadership_.without_laggards(log_.log_end(), world_.now()));
  // One that lags behind may have been waited for as one about to join.
  find_high_watermark();
  continue_handover();
}

void partition::propose(std::optional<std::vector<isr_proposal::member>> in_sync, std::optional<broker_id> successor) {
  if (!in_sync) return;
  MOLDAU_ASSERT(leads_);
  leadership_.propose(*in_sync, successor.has_value());
  around_.propose({.partition = id_,
                   .epoch = epoch(),
                   .partition_epoch = state().partition_epoch,
                   .in_sync = *std::move(in_sync),
                   .successor = successor,
                   .has_early_records = acknowledged_end_ > offset(0)});
}

void partition::decided(const isr_answer& answer) {
  if (!leads_) return;
  const std::vector<broker_id> in_sync_before = state().in_sync;
  leadership_.decided(answer);
  note_in_sync(in_sync_before);
  find_high_watermark();
  // A refused answer is repeated only after news, or it would be refused again at once.
  if (!state().is_handing_over) continue_handover();
}

void partition::send_readers_away() {
  serves_as_follower_ = false;
  wake_all();
}

void partition::resign() {
  if (!leads_) return;
  leads_ = false;
  const use held(*this);
  committed_.turn_away(lead_lost());
  wake_all();
}

broker_id partition::leader_to_follow() const {
  return !has_role_ || leads_ || has_failed_ || state().leader == around_.self ? no_broker : state().leader;
}

std::int64_t partition::lag() const {
  if (leader_to_follow() == no_broker) return 0;
  return std::max<std::int64_t>(leader_high_watermark_.value() - log_.log_end().value(), 0);
}

std::optional<follower_position> partition::position() const {
  if (leader_to_follow() == no_broker || is_truncating() || awaits_restart()) return std::nullopt;
  return follower_position{.leader = state().leader,
                           .epoch = epoch(),
                           .fetch_from = log_.log_end(),
                           .last_fetched = log_.latest_epoch().value_or(no_leader_epoch),
                           .log_start = log_.log_start(),
                           .copy_id = copy_id_};
}

bool partition::is_current(const follower_position& asked) const {
  return !closed_ && !leads_ && epoch() == asked.epoch && log_.log_end() == asked.fetch_from &&
         log_.latest_epoch().value_or(no_leader_epoch) == asked.last_fetched;
}

storage::offset_gate::awaiter partition::await_own() {
  return around_.ack_after_sync ? log_.await_synced(log_.log_end()) : log_.await_written(log_.log_end());
}

rt::task<result<void>> partition::take(follower_position asked, fetched_records got) {
  const use held(*this);
  const auto alone = co_await changing_.lock();
  if (!is_current(asked)) co_return result<void>{};
  if (got.diverging) co_return co_await part_ways(*got.diverging);
  if (got.is_damaged) co_return co_await take_around_damage(asked, {}, {errc::corrupt_message, "its copy is damaged"});
  has_unchecked_batches_ = false;
  if (!got.batches.empty()) {
    if (log_.log_start() == log_.log_end() && !log_.producers().has_open_transactions()) is_fresh_copy_ = true;
    if (may_miss_purged(got)) {
      co_return co_await shorten(
          log_.discard_all(std::max(got.log_start, offset(0))),
          fmt::format("broker {} has compacted records that this replica lacks, perhaps tombstones or transaction "
                      "markers, so the whole log is fetched again",
                      asked.leader.value()));
    }
    auto done = log_.append_as_follower(got.batches, asked.epoch);
    if (!done && done.error().code == errc::offset_out_of_range && log_.log_start() == log_.log_end()) {
      // DeleteRecords has cut into a batch, which comes whole: the log begins where it does.
      wire::batch_iterator batches(got.batches);
      MOLDAU_CO_TRY_ASSIGN(const auto first, batches.next());
      MOLDAU_CO_TRY(
          co_await shorten(log_.truncate_fully_and_start_at(first->base_offset()), "its first batch is longer"));
      if (closed_ || epoch() != asked.epoch) co_return result<void>{};
      done = log_.append_as_follower(got.batches, asked.epoch);
    }
    if (!done && (done.error().code == errc::corrupt_message || done.error().code == errc::offset_out_of_range)) {
      co_return co_await take_around_damage(asked, std::move(got.batches), done.error());
    }
    MOLDAU_CO_TRY(done);
  }
  leader_high_watermark_ = got.high_watermark;
  if (has_all_committed(*this, around_.self, got)) is_fresh_copy_ = false;
  // What was visible stays so, even if a new leader doesn't know yet that it was.
  if (const offset to = std::min(got.high_watermark, log_.log_end()); to > high_watermark()) advance_high_watermark(to);
  if (got.log_start > log_.log_start() && got.log_start <= high_watermark()) {
    MOLDAU_CO_TRY(co_await log_.delete_records(got.log_start));
  }
  // The next fetch can make it in sync, and it may crash before it hears of that. The high watermark alone isn't
  // enough: a new leader's can lag behind the records that earlier leaders committed.
  const bool has_caught_up = log_.latest_epoch() == asked.epoch && log_.log_end() >= got.high_watermark;
  if (has_caught_up && log_.integrity() != storage::log_integrity::intact) co_return co_await save_intact();
  co_return result<void>{};
}

rt::task<result<void>> partition::take_around_damage(follower_position asked, shared_bytes fetched, error why) {
  shared_bytes sound = storage::sound_prefix(fetched, log_.log_end());
  const bool is_own = sound.empty();
  if (is_own) sound = co_await log_.read_set_aside();
  if (sound.empty()) co_return std::unexpected<error>(std::move(why));
  if (!is_current(asked)) co_return result<void>{};
  MOLDAU_CO_TRY(log_.append_as_follower(std::move(sound), asked.epoch));
  if (log_.log_end() == asked.fetch_from) co_return std::unexpected<error>(std::move(why));
  has_unchecked_batches_ = is_own;
  co_return result<void>{};
}

bool partition::needs_leader_end() const {
  return !has_unchecked_batches_ && log_.integrity() == storage::log_integrity::incomplete && position() && lag() == 0;
}

rt::task<result<void>> partition::take_leader_end(leader_epoch asked_in, offset end) {
  const use held(*this);
  const auto alone = co_await changing_.lock();
  const bool has_caught_up = !closed_ && epoch() == asked_in && needs_leader_end() && log_.log_end() >= end;
  if (has_caught_up) co_return co_await save_intact();
  co_return result<void>{};
}

rt::task<result<void>> partition::save_intact() {
  MOLDAU_CO_TRY(co_await await_own());
  if (closed_ || log_.is_damaged()) co_return result<void>{};
  co_return co_await log_.save_intact();
}

result<void> partition::check_keeps_committed(offset shared_end) {
  const offset committed = high_watermark();
  if (std::max(shared_end, log_.log_start()) >= committed) return {};
  // A replica that is in sync or eligible has caught up since the last unclean election.
  const bool is_given_up = state().unclean_epoch > log_.epochs().epoch_for(committed - 1) &&
                           !state().is_in_sync(around_.self) && !state().is_eligible(around_.self);
  const base::logger log = world_.log().named("replicas");
  if (is_given_up) {
    log.warn("{}-{} loses its committed records from offset {} to {}, because of the unclean election in epoch {}",
             topic(), id_.partition.value(), shared_end.value(), committed.value(), state().unclean_epoch.value());
    return {};
  }
  if (std::exchange(ahead_in_, epoch()) != epoch()) {
    log.error(
        "{0}-{1} keeps its committed records from offset {2} to {3}, and doesn't follow broker {4}, which lacks them "
        "(was it restored from a snapshot?). If the controller doesn't replace that leader within seconds, choose a "
        "log. To keep this one, stop broker {4} and any others in sync with it, and run 'moldau cluster elect "
        "--unclean {0}'. To keep the leader's, stop this broker and remove {5}",
        topic(), id_.partition.value(), shared_end.value(), committed.value(), state().leader.value(),
        log_.directory());
    around_.on_damaged(*this);
  }
  return fail(errc::offset_out_of_range, "the leader lacks committed records that this replica keeps");
}

rt::task<result<void>> partition::part_ways(storage::epoch_end leaders) {
  // The logs agree at most up to where both have the end of the same or an older epoch. If that isn't the whole truth,
  // the next fetch is told of the next older one (KIP-279).
  offset to = leaders.end_offset == no_offset ? high_watermark() : std::min(leaders.end_offset, log_.log_end());
  if (const auto own = log_.end_offset_for_epoch(leaders.epoch); own.epoch != no_leader_epoch) {
    to = std::min(to, own.end_offset);
  }
  // Not `to`: that is also below the high watermark when compaction has removed a whole epoch from the leader's log.
  if (leaders.end_offset != no_offset) MOLDAU_CO_TRY(check_keeps_committed(leaders.end_offset));
  co_return co_await shorten(log_.truncate_to(to),
                             fmt::format("its leader, broker {}, doesn't have these records", state().leader.value()));
}

rt::task<result<void>> partition::start_anew(follower_position asked, offset start) {
  const use held(*this);
  const auto alone = co_await changing_.lock();
  if (!is_current(asked)) co_return result<void>{};
  co_return co_await shorten(log_.truncate_fully_and_start_at(start),
                             fmt::format("the log of its leader, broker {}, begins there", asked.leader.value()));
}

rt::task<result<void>> partition::truncate(follower_position asked, offset end) {
  const use held(*this);
  const auto alone = co_await changing_.lock();
  if (!is_current(asked)) co_return result<void>{};
  MOLDAU_CO_TRY(check_keeps_committed(end));
  co_return co_await shorten(log_.truncate_to(end),
                             fmt::format("the log of its leader, broker {}, ends there", asked.leader.value()));
}

void partition::on_written() {
  if (!around_.ack_after_sync) find_high_watermark();
}

void partition::on_synced() {
  if (around_.ack_after_sync) find_high_watermark();
}

void partition::on_damaged() {
  around_.on_damaged(*this);
  wake_fetches();
}

void partition::on_failed(const error& why) {
  has_failed_ = true;
  // Who waited goes on inside, and may close this partition.
  const use held(*this);
  committed_.fail(why);
  wake_all();
}

void partition::find_high_watermark() {
  if (!leads_) return;
  const auto to = leadership_.committed_end(own_end(), log_.log_end(), log_.options().min_in_sync_replicas,
                                            world_.now(), around_.brokers);
  if (to && (*to > high_watermark() || *to > committed_.reached())) advance_high_watermark(*to);
}

void partition::advance_high_watermark(offset to) {
  // A leader commits only records that it keeps itself.
  MOLDAU_ASSERT(to <= (leads_ ? own_end() : log_.log_end()));
  log_.set_high_watermark(std::max(to, high_watermark()));
  MOLDAU_ASSERT(log_.log_start() <= log_.last_stable_offset() && log_.last_stable_offset() <= high_watermark());
  const use held(*this);
  if (leads_) committed_.advance(to);
  readers_.call_all();
}

rt::task<void> partition::close() {
  closed_ = true;
  timer_.reset();
  handover_timer_.reset();
  committed_.fail(lead_lost());
  wake_all();
  while (uses_ > 0) {
    rt::completion<bool> last;
    last_use_ = &last;
    co_await last;
  }
}

void partition::leave() {
  // Called by a destructor, which must not run anybody else's coroutine.
  if (--uses_ == 0 && last_use_ != nullptr) {
    world_.post([last = std::exchange(last_use_, nullptr)] { last->set(true); });
  }
}

}  // namespace moldau::replica
