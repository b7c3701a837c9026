#include "server/broker/quorum/metadata_log.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <limits>

#include "core/base/topic_name.hpp"
#include "core/wire/record_batch.hpp"
#include "server/broker/wiring/metadata_service.hpp"
#include "server/broker/wiring/random_uuid.hpp"
#include "server/broker/wiring/read_log.hpp"
#include "server/metadata/stored_features.hpp"

namespace moldau::broker {
namespace {

/// How long a leader that stops waits for the others to hear of it.
constexpr std::int64_t hand_over_ms_max = 1'000;
/// Where a batch of the log belongs to voters or kraft.version, it is read at the start.
constexpr std::uint32_t control_read_bytes = 1U << 20U;

/// Calls `each` with the value of every data record. Malformed batches are left to the quorum and the loader to report.
template <typename Each>
void for_each_value(bytes_view batches, Each each) {
  wire::batch_iterator all(batches);
  for (auto batch = all.next(); batch && *batch; batch = all.next()) {
    if ((*batch)->is_control()) continue;
    [[maybe_unused]] const auto read = raft::for_each_record(**batch, [&](const record_view& record) {
      if (record.value) each(*record.value);
      return result<void>{};
    });
  }
}

}  // namespace

metadata_log::metadata_log(rt::world& world, options chosen)
    : world_(world),
      options_(std::move(chosen)),
      logger_(world.log().named("metadata")),
      files_(disk_world_, options_.directory),
      tail_(options_.storage.tail_cache_bytes_per_log, options_.storage.tail_cache_bytes_per_log),
      sync_(disk_world_, options_.storage, [this](const error& why) { on_failed(why); }),
      quorum_(options_.quorum),
      incarnations_(options_.quorum.self.id) {}

metadata_log::~metadata_log() = default;

std::int64_t metadata_log::now_ms() const {
  return std::chrono::duration_cast<std::chrono::milliseconds>(world_.now().time_since_epoch()).count();
}

rt::task<result<void>> metadata_log::open() {
  MOLDAU_CO_TRY_ASSIGN(const offset written_end, co_await files_.scan());
  const offset snapshot_end = files_.snapshots().empty() ? offset(0) : files_.snapshots().rbegin()->end_offset;
  auto opened =
      co_await storage::log::open({.world = &disk_world_, .sync = &sync_, .tail = &tail_, .storage = &options_.storage},
                                  {.directory = files_.partition_directory(),
                                   .partition = {std::string(base::metadata_topic), partition_id(0)},
                                   .topic_id = metadata_topic_id,
                                   .options = options_.log,
                                   // It is small, and whether the last process met a failing disk isn't known here.
                                   .rewrite = true,
                                   // A snapshot is made of what is committed, and stands for it.
                                   .recovery_point = snapshot_end,
                                   .must_reach = std::max(snapshot_end, written_end),
                                   .written_end = written_end > snapshot_end ? written_end : offset(0),
                                   .replicated = true});
  if (!opened) co_return std::unexpected<error>(std::move(opened).error());
  log_ = *std::move(opened);
  log_->set_listener(this);

  metadata::stored_features features;
  const auto note_record = [this, &features](bytes_view value) {
    incarnations_.observe(value);
    features.observe(value);
    return result<void>{};
  };
  if (!files_.snapshots().empty()) {
    const raft::snapshot_id newest = *files_.snapshots().rbegin();
    MOLDAU_CO_TRY_ASSIGN(const shared_bytes file, co_await files_.read_snapshot(newest));
    const auto contents = raft::read_snapshot(newest, file, note_record);
    if (!contents) {
      co_return fail(contents.error().code, fmt::format("{} can't be used ({}): restore it from a copy",
                                                        files_.path_of(newest), contents.error().message));
    }
    control_.observe(*contents);
    // The process may have ended between writing a leader's snapshot and dropping the log that it replaces.
    if (log_->log_end() < newest.end_offset || log_->latest_epoch().value_or(newest.epoch) < newest.epoch) {
      MOLDAU_CO_TRY(co_await log_->truncate_fully_and_start_at(newest.end_offset));
    }
    MOLDAU_CO_TRY(co_await files_.remove_snapshots_before(std::min(log_->log_start(), newest.end_offset)));
  }
  const offset end = log_->log_end();
  for (offset at = std::max(snapshot_end, log_->log_start()); at < end;) {
    MOLDAU_CO_TRY_ASSIGN(const shared_bytes bytes,
                         co_await read_log(*log_, {.from = at, .max_bytes = control_read_bytes, .upper_bound = end}));
    wire::batch_iterator batches(bytes);
    const offset before = at;
    for (;;) {
      MOLDAU_CO_TRY_ASSIGN(const auto batch, batches.next());
      if (!batch) break;
      if (batch->last_offset() < at) continue;
      MOLDAU_CO_TRY(control_.observe_batch(batch->bytes()));
      for_each_value(batch->bytes(), [&](bytes_view value) {
        if (is_controller()) incarnations_.observe(value);
        features.observe(value);
      });
      at = batch->next_offset();
    }
    if (at == before)
      co_return fail(errc::malformed, fmt::format("the metadata log ends too early, at offset {}", at.value()));
  }
  if (features.empty() && is_alone()) {
    MOLDAU_CO_TRY_ASSIGN(const auto bootstrap, co_await files_.read_bootstrap());
    for (const shared_bytes& record : bootstrap) features.observe(record);
  }
  if (const auto supported = features.check_supported(); !supported) {
    co_return fail(supported.error().code,
                   fmt::format("{} can't be used: {}", files_.partition_directory(), supported.error().message));
  }
  MOLDAU_CO_TRY(co_await history_.load_committed_batch());
  co_return co_await load_markers();
}

rt::task<result<void>> metadata_log::load_markers() {
  MOLDAU_CO_TRY(co_await identity_.load());

  MOLDAU_CO_TRY_ASSIGN(const auto refilling, co_await files_.read_marker(metadata_marker::refilling));
  MOLDAU_CO_TRY_ASSIGN(const bool had_other_voters, co_await membership_.load_voter_ids());
  MOLDAU_CO_TRY_ASSIGN(const auto incarnations, co_await files_.read_marker(metadata_marker::incarnations));
  incarnations_.load(incarnations.value_or(""));
  // A torn tail was never synced, so never confirmed either.
  const bool is_shortened = log_->integrity() == storage::log_integrity::incomplete;
  if (is_shortened && is_alone() && had_other_voters) {
    co_return fail(errc::corrupt_message,
                   fmt::format("{} was damaged, and has lost the records that name the other voters. Give this node "
                               "empty log directories, and it is filled from the other nodes",
                               files_.partition_directory()));
  }
  was_refilling_ = refilling || ((is_shortened || log_->log_end() == offset(0)) && !is_alone());
  if (was_refilling_ && !refilling) MOLDAU_CO_TRY(co_await files_.write_marker(metadata_marker::refilling));
  log_->mark_intact();

  co_return co_await membership_.load_joining();
}

rt::task<result<void>> metadata_log::start() {
  MOLDAU_CO_TRY_ASSIGN(const auto persisted, co_await files_.read_quorum_state());
  raft::log_end end{.end = log_->log_end(), .epoch = log_->latest_epoch().value_or(leader_epoch(0))};
  if (!files_.snapshots().empty() && files_.snapshots().rbegin()->end_offset == end.end) {
    end.epoch = std::max(end.epoch, files_.snapshots().rbegin()->epoch);
  }
  MOLDAU_CO_TRY_ASSIGN(const bool is_rolled_back, co_await history_.check_applied(end, is_alone()));
  if (is_rolled_back) {
    was_refilling_ = true;
    MOLDAU_CO_TRY(co_await files_.write_marker(metadata_marker::refilling));
  }
  auto started = quorum_.start({.state = persisted,
                                .end = end,
                                .control = std::move(control_),
                                .is_refilling = was_refilling_,
                                .has_cluster_id = !identity_.id().empty(),
                                .voter_ids = membership_.stored_voter_ids(),
                                .committed = history_.applied_end()},
                               now_ms(), world_.wall_ms());
  if (!started) co_return std::unexpected<error>(std::move(started).error());
  carry_out(*std::move(started));
  co_await carried_out();
  running_.spawn(fetcher_.run());
  running_.spawn(membership_.run([this] { report_leader_loss(); }));
  co_return result<void>{};
}

rt::task<uuid> metadata_log::new_incarnation() {
  const uuid id = random_uuid(world_);
  if (auto written = co_await files_.write_marker(metadata_marker::incarnations, incarnations_.add_own(id)); !written) {
    logger_.warn("{}: after a crash, this node may take its metadata log for an old copy", written.error().message);
  }
  co_return id;
}

void metadata_log::check_record(bytes_view value) {
  if (is_controller() && !incarnations_.observe(value)) distrust_log();
}

void metadata_log::check_batches(bytes_view batches) {
  if (is_controller()) for_each_value(batches, [this](bytes_view value) { check_record(value); });
}

void metadata_log::distrust_log() {
  raft::quorum_effects effects = quorum_.distrust_log();
  if (!effects.began_refilling) return;
  logger_.warn(
      "{} predates this controller's last run, as a restored backup does: until it has caught up, this node votes only "
      "after it has heard from every voter",
      files_.partition_directory());
  carry_out(std::move(effects));
}

result<offset> metadata_log::append(const std::vector<shared_bytes>& records) {
  // Batches are stamped with the wall clock, as Kafka's; the controller itself never sees that clock.
  MOLDAU_TRY_ASSIGN(auto appended, quorum_.append(records, world_.wall_ms()));
  for (const shared_bytes& value : records) incarnations_.observe(value);
  carry_out(std::move(appended.effects));
  if (failed_) return fail(errc::kafka_storage_error, "the metadata log can't be written any more");
  return appended.last + 1;
}

rt::task<result<raft::peer_answer>> metadata_log::answer(const raft::peer_request& request) {
  // A shorter log may name a process that this node has rightly forgotten.
  if (!request.voter_incarnation.is_zero() && request.to.id == options_.quorum.self.id &&
      !incarnations_.is_own(request.voter_incarnation) && request.end.reaches(quorum_.next_fetch().end)) {
    distrust_log();
  }
  raft::quorum_effects effects;
  const raft::peer_answer out = quorum_.answer(request, now_ms(), effects);
  if (out.error == errc::invalid_voter_key && request.to.id == options_.quorum.self.id && is_controller()) {
    peers_.note_trouble(
        peers_.address_of(options_.quorum.endpoints),
        fmt::format(
            "this node's vote belongs to its earlier directory, {}, and only a leader can move it. If most voters have "
            "lost their disks, follow \"When most disks are lost\" in the recovery guide",
            request.to.directory.to_string()));
  }
  carry_out(std::move(effects));
  co_await carried_out();
  if (stopping_ || failed_) co_return fail(errc::closed, "this node is stopping");
  co_return out;
}

errc metadata_log::update_voter(const raft::voter& told, leader_epoch epoch) {
  raft::quorum_effects effects;
  const errc out = quorum_.update_voter(told, epoch, world_.wall_ms(), effects);
  carry_out(std::move(effects));
  return out;
}

result<void> metadata_log::raise_kraft_version(bool validate_only) {
  MOLDAU_TRY_ASSIGN(auto effects, quorum_.raise_kraft_version(validate_only, world_.wall_ms()));
  carry_out(std::move(effects));
  return {};
}

void metadata_log::fetched_by(const raft::log_request& request) {
  carry_out(quorum_.fetched_by(request, now_ms()));
}

void metadata_log::carry_out(raft::quorum_effects effects) {
  if (effects.lost_lead) {
    logger_.info("no longer leads the metadata quorum (epoch {})", quorum_.epoch().value());
    options_.on_lost_lead();
  }
  if (effects.became_leader && identity_.id().empty() && quorum_.is_refilling()) identity_.create_unconfirmed();
  effects_.push_back(std::move(effects));
  fetcher_.cancel_stale_request();
  arm_timer();
  if (!carrying_) running_.spawn(carry_loop());
}

rt::task<void> metadata_log::carry_loop() {
  carrying_ = true;
  while (!effects_.empty() && !failed_) {
    raft::quorum_effects next = std::move(effects_.front());
    effects_.pop_front();
    if (const auto done = co_await carry(std::move(next)); !done && !stopping_) on_failed(done.error());
  }
  carrying_ = false;
  carried_.notify_all();
}

rt::task<result<void>> metadata_log::carry(raft::quorum_effects effects) {
  if (effects.quorum_state) {
    // Each step of an election waits for such a write, here and on the other voters. On overloaded disks they take
    // longer than the timeouts, and no election would end.
    constexpr std::int64_t hold_ms_max = 15'000;
    const std::int64_t begun_ms = now_ms();
    quorum_.hold_timeouts_until(begun_ms + hold_ms_max);
    MOLDAU_CO_TRY(co_await files_.write_quorum_state(*std::move(effects.quorum_state)));
    quorum_.hold_timeouts_until(now_ms() + std::min(3 * (now_ms() - begun_ms), hold_ms_max));
    arm_timer();
  }
  if (effects.began_refilling) MOLDAU_CO_TRY(co_await files_.write_marker(metadata_marker::refilling));
  if (!identity_.is_formatted() && effects.became_leader) MOLDAU_CO_TRY(co_await identity_.found_cluster());
  if (!identity_.is_formatted() && effects.high_watermark > offset(0))
    MOLDAU_CO_TRY(co_await identity_.confirm_cluster_id());
  if (is_controller()) MOLDAU_CO_TRY(co_await membership_.store_voter_ids());
  if (effects.install) {
    std::vector<shared_bytes> file{fetcher_.take_snapshot_file()};
    MOLDAU_CO_TRY(co_await files_.write_snapshot(*effects.install, std::move(file)));
    MOLDAU_CO_TRY(co_await log_->truncate_fully_and_start_at(effects.install->end_offset));
    MOLDAU_CO_TRY(co_await files_.remove_snapshots_before(effects.install->end_offset));
  }
  if (effects.truncate_to) {
    MOLDAU_CO_TRY(co_await log_->truncate_to(*effects.truncate_to));
    // The next fetch would wait forever for the missing records to be synced.
    if (log_->log_end() != *effects.truncate_to) {
      co_return fail(errc::corrupt_message,
                     fmt::format("{} ends at offset {} after a truncation to offset {}", files_.partition_directory(),
                                 log_->log_end().value(), effects.truncate_to->value()));
    }
  }
  for (auto& batch : effects.appends) MOLDAU_CO_TRY(log_->append_as_follower(std::move(batch)));
  if (effects.high_watermark) log_->set_high_watermark(std::min(*effects.high_watermark, log_->log_end()));
  if (effects.refilled) MOLDAU_CO_TRY(co_await files_.remove_marker(metadata_marker::refilling));
  if (effects.became_leader && quorum_.voters().size() > 1 && quorum_.leader() == options_.quorum.self.id) {
    logger_.info("leads the metadata quorum in epoch {}", quorum_.epoch().value());
  }
  for (auto& request : effects.requests) {
    if (!stopping_ || request.what == raft::peer_request::kind::end_epoch) running_.spawn(send(std::move(request)));
  }
  wake_.notify_all();
  options_.on_news();
  if (effects.high_watermark && !is_saving_history_ && history_.is_save_due()) running_.spawn(save_history());
  co_return result<void>{};
}

rt::task<void> metadata_log::save_history() {
  is_saving_history_ = true;
  if (const auto saved = co_await history_.save_committed_batch(); !saved && !stopping_) on_failed(saved.error());
  is_saving_history_ = false;
}

rt::task<void> metadata_log::carried_out() {
  while (carrying_ && !failed_) co_await carried_.wait();
}

void metadata_log::arm_timer() {
  const std::int64_t next = quorum_.next_tick_ms();
  if (stopping_ || failed_ || next == std::numeric_limits<std::int64_t>::max()) {
    timer_.reset();
    return;
  }
  if (timer_ != nullptr && timer_at_ms_ == next) return;
  timer_at_ms_ = next;
  // A clock in milliseconds is up to one behind.
  const auto in = std::chrono::milliseconds(std::max<std::int64_t>(next - now_ms(), 0) + 1);
  timer_ = world_.post_at(world_.now() + in, [this] {
    const auto fired = std::move(timer_);
    carry_out(quorum_.tick(now_ms(), world_.wall_ms()));
  });
}

void metadata_log::on_synced() {
  carry_out(quorum_.log_synced(log_->synced_end()));
}

void metadata_log::on_failed(const error& why) {
  if (std::exchange(failed_, true)) return;
  timer_.reset();
  wake_.notify_all();
  ending_.notify_all();
  carried_.notify_all();
  options_.on_failed(why);
}

rt::task<void> metadata_log::resign() {
  if (log_ == nullptr || failed_) co_return;
  carry_out(quorum_.resign(now_ms()));
  const auto until = world_.now() + std::chrono::milliseconds(hand_over_ms_max);
  while (!quorum_.handed_over() && !stopping_ && !failed_ && world_.now() < until) co_await pause(50);
}

rt::task<void> metadata_log::pause(std::int64_t ms) {
  const rt::time_point until = world_.now() + std::chrono::milliseconds(ms);
  const auto timer = world_.post_at(until, [this] { ending_.notify_all(); });
  // All pauses share the event.
  while (!stopping_ && !failed_ && world_.now() < until) co_await ending_.wait();
}

rt::task<void> metadata_log::stop(bool clean) {
  stopping_ = true;
  timer_.reset();
  wake_.notify_all();
  ending_.notify_all();
  fetcher_.close();
  peers_.close();
  co_await running_.drained();
  if (log_ == nullptr) co_return;
  log_->set_listener(nullptr);
  if (auto saved = co_await history_.save_committed_batch(); !saved) logger_.warn("{}", saved.error().message);
  if (clean) {
    if (auto closed = co_await log_->close(); !closed) logger_.warn("{}", closed.error().message);
  } else {
    co_await log_->abandon();
  }
  log_.reset();
  co_await sync_.drained();
}

}  // namespace moldau::broker
