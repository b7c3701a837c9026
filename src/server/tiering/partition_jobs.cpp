#include "server/tiering/partition_jobs.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "core/config/memory_plan.hpp"
#include "core/values/backoff.hpp"
#include "server/broker/node_services.hpp"
#include "server/broker/topic_view.hpp"
#include "server/storage/file_names.hpp"
#include "server/tiering/forgotten_segments.hpp"
#include "server/tiering/garbage.hpp"
#include "server/tiering/object_keys.hpp"
#include "server/tiering/retention.hpp"
#include "server/tiering/store_marker.hpp"
#include "server/tiering/upload.hpp"

namespace moldau::tiering {
namespace {

using activity = core_context::activity;

constexpr std::int64_t first_retry_delay_ms = 200;
constexpr std::int64_t retry_delay_max_ms = 10'000;
constexpr auto job_commit_timeout = std::chrono::seconds(30);
/// A sweep lists all objects of the partition. It finds those that a former leader wrote late.
constexpr int rounds_between_sweeps = 720;
constexpr int rounds_before_second_sweep = 10;

/// These follow from a change of the metadata, which starts the jobs again.
bool is_overtaken(errc code) {
  return code == errc::not_leader_or_follower || code == errc::fenced_leader_epoch || code == errc::unknown_topic_id ||
         code == errc::invalid_update_version || code == errc::stale_broker_epoch || code == errc::closed;
}

}  // namespace

rt::task<void> upload_slots::acquire(std::size_t count_max) {
  if (used_ < count_max) {
    ++used_;
    co_return;
  }
  rt::completion<bool> turn;
  waiting_.push_back(&turn);
  co_await turn;
}

void upload_slots::release() {
  if (waiting_.empty()) {
    --used_;
    return;
  }
  world_.post([next = waiting_.front()] { next->set(true); });
  waiting_.pop_front();
}

partition_jobs::partition_jobs(core_context& core, upload_slots& slots, const replica::partition& partition)
    : core_(core),
      slots_(slots),
      id_(partition.id()),
      name_(fmt::format("{}-{}", partition.topic(), id_.partition.value())),
      folder_(core.folder_of(partition)),
      jobs_{{{&partition_jobs::restart, activity::download},
             {&partition_jobs::apply_retention, activity::retention},
             {&partition_jobs::confirm_uploads, activity::download},
             {&partition_jobs::upload, activity::upload},
             {&partition_jobs::delete_objects, activity::deletion}}} {
  base::metrics& registry = core.shard().owner().registry();
  const base::labels topic = {{"topic", partition.topic()}};
  remote_bytes_gauge_ =
      registry.make_gauge("kafka_server_brokertopicmetrics_remotelogsizebytes",
                          "Bytes in the object store of the partitions that this broker leads", topic);
  lag_bytes_gauge_ = registry.make_gauge("kafka_server_brokertopicmetrics_remotecopylagbytes",
                                         "Bytes of finished segments that await their upload", topic);
  failing_gauge_ = registry.make_gauge("moldau_tiering_failing_replicas",
                                       "Tiered replicas whose last upload, check or deletion has failed", topic);
}

void partition_jobs::start() {
  for (const job_index one : {restart_job, retention_job, confirm_job, upload_job, deletion_job}) start(one);
  update_gauges();
}

void partition_jobs::start(job_index which) {
  job& one = jobs_.at(which);
  one.is_due_again = true;
  if (!core_.is_stopping() && !std::exchange(one.is_running, true)) core_.spawn(run(shared_from_this(), one));
}

rt::task<void> partition_jobs::run([[maybe_unused]] std::shared_ptr<partition_jobs> self, job& which) {
  // The caller may be in the middle of a change of the partition.
  co_await core_.world().sleep_for({});
  std::int64_t delay_ms = 0;
  while (std::exchange(which.is_due_again, false) && find() != nullptr) {
    const result<bool> done = co_await (this->*which.run)();
    const bool has_failed = !done && !is_overtaken(done.error().code);
    if (has_failed) {
      core_.note_failure(which.kind, name_, done.error());
      which.error = done.error().message.empty() ? std::string(name(done.error().code)) : done.error().message;
    } else if (!std::exchange(which.error, {}).empty()) {
      core_.note_success(which.kind);
    }
    update_gauges();
    which.is_due_again |= has_failed || done.value_or(false);
    delay_ms = has_failed ? values::next_backoff_ms(delay_ms, first_retry_delay_ms, retry_delay_max_ms) : 0;
    const rt::time_point retry_at = core_.world().now() + std::chrono::milliseconds(delay_ms);
    if (has_failed) static_cast<void>(co_await core_.sleep_until(retry_at));
  }
  which.is_running = false;
}

void partition_jobs::update_gauges() {
  remote_bytes_ = lag_bytes_ = 0;
  const replica::partition* partition = find();
  if (partition != nullptr && partition->leads()) {
    const auto& remote = partition->remote();
    if (remote != nullptr) {
      for (const metadata::remote_segment& one : remote->segments) remote_bytes_ += one.size_bytes;
    }
    const auto local = partition->log().segment_extents();
    const broker::topic_view* topic = core_.shard().find_topic(id_.topic);
    const bool uploads =
        topic != nullptr && topic->config.remote_storage_enable && !topic->config.remote_log_copy_disable;
    for (std::size_t i = 0; uploads && i + 1 < local.size(); ++i) {
      if (remote == nullptr || local[i + 1].base > remote->end()) {
        lag_bytes_ += static_cast<std::int64_t>(local[i].written_bytes);
      }
    }
  }
  remote_bytes_gauge_->set(static_cast<double>(remote_bytes_));
  lag_bytes_gauge_->set(static_cast<double>(lag_bytes_));
  failing_gauge_->set(describe_failure().empty() ? 0 : 1);
}

std::string partition_jobs::describe_failure() const {
  const auto* const failed = std::ranges::find_if(jobs_, [](const job& one) { return !one.error.empty(); });
  return failed == jobs_.end() ? core_.long_wait_of(id_) : failed->error;
}

std::optional<bool> partition_jobs::has_kept_segments(const replica::partition& partition) const {
  if ((partition.remote() == nullptr ? checked_in_ : swept_in_) != partition.epoch()) return std::nullopt;
  return kept_segments_ > 0;
}

std::string partition_jobs::describe_unserved_records() const {
  const replica::partition* partition = core_.shard().find_partition(id_);
  if (partition == nullptr || !partition->leads()) return {};
  const bool is_checked = has_kept_segments(*partition).has_value();
  if (!is_checked && has_gap_between_tiers(*partition)) {
    return fmt::format("the store is being searched for unlisted records below offset {}. Keep its consumers stopped",
                       partition->log().log_start().value());
  }
  if (!is_checked || kept_segments_ == 0) return {};
  return fmt::format(
      "it has {} uploaded segment(s) that the metadata doesn't list, as after a rollback or an unclean election. "
      "Consumers don't get their records. They are under {}, in the folders with an object '{}'. Move those folders "
      "out of the store; 'moldau log dump --records' reads their .log files",
      kept_segments_, folder_, keep_marker_name);
}

wire::tiering_status partition_jobs::status() const {
  std::string problem = describe_failure();
  if (problem.empty()) problem = describe_unserved_records();
  return {.remote_bytes = remote_bytes_, .lag_bytes = lag_bytes_, .error = std::move(problem)};
}

rt::task<result<bool>> partition_jobs::restart() {
  if (!find()->awaits_restart()) co_return false;
  const auto remote = find()->remote();
  std::vector<std::byte> producers;
  if (!remote->segments.empty()) {
    const metadata::remote_segment& last = remote->segments.back();
    MOLDAU_CO_TRY_ASSIGN(const manifest described, co_await core_.download_manifest(folder_, last, true));
    const std::string key =
        segment_folder(folder_, last) + storage::segment_file_name(last.end, storage::names::snapshot);
    MOLDAU_CO_TRY_ASSIGN(
        const shared_bytes content,
        co_await core_.download({.key = key, .size_bytes = described.producers_bytes, .is_urgent = true},
                                described.producers_crc));
    producers.assign(content.view().begin(), content.view().end());
  }
  if (find() != nullptr) MOLDAU_CO_TRY(co_await find()->restart_after_remote(remote->end(), std::move(producers)));
  start(confirm_job);
  co_return true;
}

rt::task<result<bool>> partition_jobs::apply_retention() {
  metadata::remote_change change{.id = id_};
  {
    const replica::partition::use partition(*find());
    storage::log& log = partition->log();
    if (partition->is_truncating() || partition->awaits_restart()) co_return false;
    if (partition->remote() != nullptr) {
      MOLDAU_CO_TRY(co_await log.delete_records(std::min(partition->remote()->start, log.high_watermark())));
    }
    if (!log.options().is_tiered || partition->is_truncating()) co_return false;
    MOLDAU_CO_TRY(co_await log.apply_retention());
    if (!partition->leads() || !log.options().cleanup_delete) co_return false;
    change.current_epoch = partition->epoch();
    MOLDAU_CO_TRY_ASSIGN(const auto local, co_await log.segment_ages());
    change.start = find_expired_end(partition->remote().get(), local,
                                    {.bytes_max = log.options().retention_bytes,
                                     .age_max_ms = log.options().retention_ms,
                                     .now_ms = core_.world().wall_ms(),
                                     .high_watermark = partition->last_stable_offset()});
    if (change.start <= partition->log_start()) co_return false;
  }
  MOLDAU_CO_TRY(co_await change_remote_log(core_, change, core_.world().now() + job_commit_timeout));
  core_.log().info("{} starts at offset {} now: its retention has passed for the records below", name_,
                   change.start.value());
  co_return true;
}

/// A replica gives up a local segment only when it has seen the remote one itself. Otherwise a broker with another
/// bucket, or with a folder that isn't shared, would delete records that it can't read again.
rt::task<result<bool>> partition_jobs::confirm_uploads() {
  replica::partition* partition = find();
  const auto remote = partition->remote();
  if (remote == nullptr || !partition->continues_remote_log()) co_return false;
  const auto next = remote->find(std::max(partition->log().uploaded_end(), partition->log().log_start()));
  if (next == remote->segments.end()) co_return false;
  const auto found = co_await core_.download_manifest(folder_, *next, false);
  partition = find();
  if (partition == nullptr) co_return false;
  const auto listed = partition->remote()->find(next->base);
  if (listed == partition->remote()->segments.end() || *listed != *next) co_return true;
  if (!found && found.error().code == errc::not_found) {
    co_return fail(errc::not_found, fmt::format("{}. Check that all brokers have the same object store, and that its "
                                                "folder is mounted",
                                                found.error().message));
  }
  MOLDAU_CO_TRY(found);
  partition->log().set_uploaded_end(next->end);
  start(retention_job);
  co_return true;
}

rt::task<result<bool>> partition_jobs::upload() {
  const bool is_tiered = find()->log().options().is_tiered;
  if (!find()->leads() || (!is_tiered && find()->remote() == nullptr)) co_return false;
  const leader_epoch epoch = find()->epoch();
  if (checked_in_ != epoch) {
    MOLDAU_CO_TRY(co_await relist_forgotten_segments(core_, id_, epoch));
    MOLDAU_CO_TRY(co_await keep_forgotten_segments(core_, id_, epoch));
    checked_in_ = epoch;
    start(deletion_job);
    co_return true;
  }
  if (!is_tiered && abandoned_number_ < 0) co_return false;
  const unsigned cores = core_.world().core_count();
  const auto buffer_bytes = static_cast<std::uint64_t>(config::plan_memory(core_.config(), cores).tiering_upload_bytes);
  co_await slots_.acquire(std::max<std::uint64_t>(buffer_bytes / object_store::part_bytes / cores, 1));
  bool has_garbage = false;
  auto done = co_await upload_next_segment(core_, id_, epoch, has_garbage);
  slots_.release();
  if (has_garbage) next_sweep_ = std::min(next_sweep_, core_.after_rounds(rounds_before_second_sweep));
  const replica::partition* partition = core_.find_led(id_, epoch);
  if (done.value_or(true) || partition == nullptr || partition->remote() == nullptr ||
      partition->remote()->next_number != abandoned_number_) {
    co_return done;
  }
  // No later upload will use up the number, so it is skipped.
  MOLDAU_CO_TRY(co_await change_remote_log(
      core_, {.id = id_, .current_epoch = partition->epoch(), .next_number = abandoned_number_ + 1},
      core_.world().now() + job_commit_timeout));
  co_return false;
}

rt::task<result<bool>> partition_jobs::delete_objects() {
  const auto remote = find()->remote();
  const leader_epoch epoch = find()->epoch();
  if (remote == nullptr || !find()->leads() || checked_in_ != epoch) co_return false;
  const offset local_start = remote->segments.empty() ? offset(0) : find()->log().log_start();
  const bool was_abandoned = abandoned_number_ >= 0 && remote->next_number > abandoned_number_;
  if (swept_in_ != epoch || core_.world().now() >= next_sweep_ || was_abandoned) {
    // Every removal from an empty mount point would succeed.
    MOLDAU_CO_TRY(co_await check_store_marker(core_));
    // A former leader's last requests may arrive after the first sweep.
    const rt::time_point next =
        core_.after_rounds(swept_in_ != epoch ? rounds_before_second_sweep : rounds_between_sweeps);
    const rt::time_point before = std::exchange(next_sweep_, next);
    const auto swept = co_await sweep_partition(core_, folder_, remote, local_start);
    if (local_start > remote->end()) {
      core_.log().error(
          "{} lacks the offsets {} to {} on both tiers, and consumers skip them. If the metadata was rolled "
          "back, their segments are still under {}",
          name_, remote->end().value(), local_start.value(), folder_);
    }
    if (!swept) next_sweep_ = std::min(before, core_.world().now());
    MOLDAU_CO_TRY(swept);
    abandoned_number_ = swept->has_next_number ? remote->next_number : -1;
    const bool is_news = swept_in_ != epoch || kept_segments_ != swept->kept_segments;
    swept_in_ = epoch;
    kept_segments_ = swept->kept_segments;
    if (kept_segments_ > 0) {
      // The report must end soon after the folders are deleted.
      next_sweep_ = std::min(next_sweep_, core_.after_rounds(rounds_before_second_sweep));
      const std::string report = describe_unserved_records();
      if (is_news && !report.empty()) core_.log().error("{}: {}", name_, report);
    }
    cleaned_ = remote;
  }
  for (const metadata::remote_segment& one : cleaned_->segments) {
    if (!remote->segments.empty() && one.number >= remote->segments.front().number) break;
    MOLDAU_CO_TRY(co_await check_store_marker(core_));
    MOLDAU_CO_TRY(co_await remove_folder(core_, segment_folder(folder_, one)));
  }
  // Segments that were added and dropped between two rounds were in neither list.
  const std::int64_t first_listed = remote->segments.empty() ? remote->next_number : remote->segments.front().number;
  const bool has_unseen = first_listed > cleaned_->next_number;
  if (has_unseen) next_sweep_ = core_.world().now();
  cleaned_ = remote;
  co_return has_unseen;
}

}  // namespace moldau::tiering
