// How a node deals with a hung disk, and what it reports about its disks.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <string>
#include <utility>
#include <vector>

#include "broker/node.hpp"
#include "broker/replication/partition_roles.hpp"
#include "broker/wiring/disk_monitor.hpp"
#include "broker/wiring/disk_watchdog.hpp"
#include "broker/wiring/metadata_service.hpp"
#include "storage/log_manager.hpp"
#include "wire/directory_status.hpp"

namespace moldau::broker {
namespace {

/// How long a stop may go on beside a hung disk. A clean one hands over its leaders and closes the other disks' logs.
constexpr auto clean_stop_time_with_hung_disk = std::chrono::seconds(15);
constexpr auto failed_stop_time_with_hung_disk = std::chrono::seconds(3);

}  // namespace

void node::start_watchdog() {
  std::vector<std::string> paths = options_.config->log_dirs();
  const std::string& metadata_path = options_.config->metadata_log_dir();
  if (std::ranges::count(paths, metadata_path) == 0) paths.push_back(metadata_path);
  watchdog_ = std::make_unique<disk_watchdog>(
      main_world(), registry_,
      disk_watchdog::options{
          .directories = std::move(paths),
          .timeout = std::chrono::milliseconds(options_.config->wait_ms("moldau.log.dir.hang.timeout.ms")),
          .on_hung = [this](const std::string& path, const std::string& why) { on_disk_hung(path, why); },
          .on_checked =
              [this] {
                if (logs_loaded_) logs_->end_blocked_waits();
                if (!logs_loaded_ || stopping_ || is_creating_postponed_ || !roles_->has_postponed()) return;
                running_.spawn(create_postponed_logs());
              }});
  watchdog_->start();
}

void node::on_disk_hung(const std::string& path, const std::string& why) {
  const error failure{errc::kafka_storage_error, why + " (moldau.log.dir.hang.timeout.ms)"};
  const auto index =
      static_cast<std::size_t>(std::ranges::find(usable_directories(), path) - usable_directories().begin());
  if (logs_loaded_ && index < usable_directories().size() && logs_->can_spare(index)) {
    const bool is_new = !logs_->is_hung(index);
    logs_->mark_hung(index, failure);
    if (is_new && !stopping_) running_.spawn(await_offline(index));
  } else if (!has_started_) {
    fail_for_good({failure.code, failure.message + ". Repair the disk, or start without its directory"});
  } else if (const auto& quorum = metadata_->quorum();
             !is_ending_ && quorum.is_voter() && quorum.voters().size() == 1) {
    // Without this controller nobody could take over. So it waits, and goes on if the disk does.
    awaited_directory_ = path;
  } else {
    fail_for_good(failure);
  }
  if (!is_ending_) return;
  const rt::time_point now = main_world().now();
  if (!blocked_stop_since_) blocked_stop_since_ = now;
  if (now - *blocked_stop_since_ < (failure_ ? failed_stop_time_with_hung_disk : clean_stop_time_with_hung_disk))
    return;
  log_.error("the process ends without waiting for the disk of {}. The next start recovers its logs", path);
  watchdog_->stop();
  if (options_.on_stop_blocked) options_.on_stop_blocked();
}

rt::task<void> node::await_offline(std::size_t directory) {
  const rt::time_point deadline =
      main_world().now() + std::chrono::milliseconds(options_.config->wait_ms("log.dir.failure.timeout.ms"));
  while (!gives_up_ && !roles_->is_offline(directory)) {
    if (main_world().now() >= deadline) {
      co_return fail_for_good(
          {errc::kafka_storage_error,
           fmt::format("the disk of {} hangs, and has blocked changes of the metadata for log.dir.failure.timeout.ms: "
                       "this broker stops, so that other replicas can take over",
                       usable_directories()[directory])});
    }
    co_await pause(std::chrono::seconds(1));
  }
}

rt::task<void> node::create_postponed_logs() {
  is_creating_postponed_ = true;
  const auto image = view_.image;
  if (co_await roles_->create_postponed(*image)) tell_directories(nullptr);
  is_creating_postponed_ = false;
}

std::string node::describe_awaited_disk() const {
  const bool is_waiting = !awaited_directory_.empty() && watchdog_->is_hung(awaited_directory_);
  return is_waiting ? watchdog_->describe_stall(awaited_directory_) : std::string();
}

wire::directory_status node::directory_status(std::size_t directory) const {
  wire::directory_status out{.file_system_id = disks_->file_system_id(directory), .problems = {}, .warnings = {}};
  const auto add = [](std::vector<std::string>& to, std::string sentence) {
    if (!sentence.empty()) to.push_back(std::move(sentence));
  };
  const auto add_findings = [&](std::size_t index, const std::string& path) {
    add(out.problems, watchdog_->describe_stall(path));
    add(out.problems, disks_->describe_inode_shortage(index));
    add(out.problems, disks_->describe_quota(index));
    add(out.warnings, disks_->describe_weakness(index));
  };
  add_findings(directory, usable_directories()[directory]);
  if (directory > 0) return out;
  // The first directory also reports for the node: a response has no entry for a separate metadata directory.
  const std::string& metadata_path = options_.config->metadata_log_dir();
  if (std::ranges::count(usable_directories(), metadata_path) == 0)
    add_findings(usable_directories().size(), metadata_path);
  add(out.problems, roles_->describe_postponed());
  return out;
}

}  // namespace moldau::broker
