#include "server/broker/replication/directory_mover.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <optional>

#include "server/balance/plan.hpp"
#include "server/broker/control_plane.hpp"
#include "server/broker/directories/directory_health.hpp"
#include "server/broker/directories/directory_reporter.hpp"
#include "server/broker/replication/partition_roles.hpp"
#include "server/broker/replication/throttle.hpp"
#include "server/metadata/changes.hpp"
#include "server/storage/log_manager.hpp"

namespace moldau::broker {
namespace {

constexpr std::int64_t directory_move_step_bytes = std::int64_t{8} << 20U;
constexpr auto directory_move_retry_delay = std::chrono::milliseconds(100);
/// Most failures last for a moment: a segment was deleted during the step, or the in-sync replicas are changing.
constexpr int directory_move_failures_before_warning = 20;

std::string_view without_trailing_slashes(std::string_view path) {
  while (path.size() > 1 && path.ends_with('/')) path.remove_suffix(1);
  return path;
}

}  // namespace

directory_mover::directory_mover(control_plane& owner, directory_reporter& reporter)
    : node_(owner), reporter_(reporter), world_(owner.main_world()) {
  for (const auto& future : node_.logs().futures()) enqueue(future.key);
}

rt::task<errc> directory_mover::request(std::string_view topic, partition_id partition, std::string_view path) {
  const auto is_asked_for = [&](const std::string& own) {
    return without_trailing_slashes(node_.directories().full_path(own)) == without_trailing_slashes(path);
  };
  if (std::ranges::any_of(node_.directories().unusable(), is_asked_for)) co_return errc::kafka_storage_error;
  const std::vector<std::string>& paths = node_.directories().usable();
  const auto directory = static_cast<std::size_t>(std::ranges::find_if(paths, is_asked_for) - paths.begin());
  if (directory == paths.size()) co_return errc::log_dir_not_found;
  const metadata::topic* known = node_.view().image->find_topic(topic);
  if (known == nullptr || known->find(partition) == nullptr) co_return errc::unknown_topic_or_partition;
  if (stopping_) co_return errc::replica_not_available;
  const topic_id_partition key{known->id, partition};
  const errc begun = co_await node_.roles().begin_move(key, {known->name, partition}, directory,
                                                       node_.view().config->is_cordoned(paths[directory]));
  if (node_.logs().find_future(key) != nullptr) enqueue(key);
  co_return begun;
}

void directory_mover::enqueue(const topic_id_partition& key) {
  if (stopping_ || !moves_.try_emplace(key, 0).second) return;
  queue_.push_back(key);
  constexpr std::string_view property = "num.replica.alter.log.dirs.threads";
  const config::broker_config& config = *node_.view().config;
  const std::size_t at_once = config.is_null(property) ? node_.directories().usable().size()
                                                       : static_cast<std::size_t>(std::max(config.int32(property), 1));
  if (running_.running() < at_once) running_.spawn(run_steps());
}

rt::task<void> directory_mover::stop() {
  stopping_ = true;
  wake_.notify_all();
  co_await running_.drained();
}

rt::task<void> directory_mover::pause(rt::duration time) {
  const rt::time_point until = world_.now() + time;
  const auto timer = world_.post_at(until, [this] { wake_.notify_all(); });
  while (!stopping_ && world_.now() < until) co_await wake_.wait();
}

rt::task<void> directory_mover::run_steps() {
  while (!stopping_ && !queue_.empty()) {
    const topic_id_partition key = queue_.front();
    queue_.pop_front();
    const auto done = co_await run_step(key);
    if (node_.logs().find_future(key) == nullptr) {
      moves_.erase(key);
      continue;
    }
    int& failures = moves_.at(key);
    failures = done ? 0 : std::min(failures, directory_move_failures_before_warning) + 1;
    if (failures == directory_move_failures_before_warning) {
      node_.log().warn("the move of {} to another log directory is stuck: {}",
                       balance::format_partition(node_.logs().logs().at(key).partition), done.error().message);
    }
    if (!done) co_await pause(directory_move_retry_delay);
    queue_.push_back(key);
  }
}

rt::task<result<void>> directory_mover::check_space(std::size_t directory) {
  const std::string path = node_.directories().usable()[directory];
  const auto space = std::make_shared<rt::file_system::space>();
  const auto read =
      co_await node_.logs().run_on_disk(directory, [&files = world_.files(), path, space]() -> result<void> {
        MOLDAU_TRY_ASSIGN(*space, files.space_of(path));
        return {};
      });
  // A disk that can't be asked shows its faults when it is written to.
  if (!read) co_return result<void>{};
  const std::int64_t reserved = balance::reserved_bytes(static_cast<std::int64_t>(space->total_bytes));
  if (space->usable_bytes >= static_cast<std::uint64_t>(reserved + directory_move_step_bytes)) co_return result<void>{};
  co_return fail(errc::disk_full, fmt::format("{} must keep {} free. Free some space, or cancel the move", path,
                                              balance::format_bytes(reserved)));
}

rt::task<result<void>> directory_mover::run_step(topic_id_partition key) {
  storage::log_manager& logs = node_.logs();
  byte_rate_limit& limit = node_.throttle().between_directories;
  if (logs.find_future(key) == nullptr) co_return result<void>{};
  const std::int64_t allowed = std::min(limit.allowance(world_.now()), directory_move_step_bytes);
  if (allowed <= 0) {
    co_await pause(directory_move_retry_delay);
    co_return result<void>{};
  }
  MOLDAU_CO_TRY(co_await check_space(logs.find_future(key)->directory));
  MOLDAU_CO_TRY_ASSIGN(const std::uint64_t copied,
                       co_await logs.continue_move(key, static_cast<std::uint64_t>(allowed)));
  limit.charge(copied);
  const storage::log_manager::future_log* future = logs.find_future(key);
  if (future == nullptr || stopping_) co_return result<void>{};
  if (!future->is_caught_up) {
    // Each step ends with a sync, so the throttle should gather more than a few bytes.
    if (allowed < directory_move_step_bytes) co_await pause(directory_move_retry_delay);
    co_return result<void>{};
  }
  const std::string name = balance::format_partition(logs.logs().at(key).partition);
  const std::string path = node_.directories().usable()[future->directory];
  const auto rest = co_await node_.roles().finish_move(key);
  if (!rest && logs.find_future(key) == nullptr && rest.error().code != errc::closed) {
    node_.log().error("the move of {} to {} is cancelled: {}", name, path, rest.error().message);
  }
  if (!rest) co_return std::unexpected<error>(rest.error());
  limit.charge(*rest);
  node_.log().info("{} has moved to {}", name, path);
  metadata::image_changes moved;
  moved.partitions[key.topic].insert(key.partition);
  reporter_.report(&moved);
  co_return result<void>{};
}

}  // namespace moldau::broker
