#include "server/broker/directories/directory_health.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "core/base/assert.hpp"
#include "server/broker/lifecycle.hpp"
#include "server/broker/node_services.hpp"
#include "server/broker/replication/partition_roles.hpp"
#include "server/broker/wiring/disk_monitor.hpp"
#include "server/storage/log_manager.hpp"

namespace moldau::broker {
namespace {

/// How long a stop may go on beside a hung disk. A clean one hands over its leaders and closes the other disks' logs.
constexpr auto clean_stop_time_with_hung_disk = std::chrono::seconds(15);
constexpr auto failed_stop_time_with_hung_disk = std::chrono::seconds(3);

constexpr std::string_view probe_file_name = ".moldau-probe";

/// Blocks.
result<void> write_probe(rt::file_system& files, const std::string& path, std::uint64_t bytes) {
  MOLDAU_TRY_ASSIGN(const auto file, files.open(path, rt::open_mode::create));
  result<void> done = file->write_at(0, as_bytes(std::string(bytes, 'p')));
  if (done) done = file->sync_data();
  MOLDAU_TRY(files.remove(path));
  return done;
}

}  // namespace

std::vector<std::string> with_metadata_directory(std::vector<std::string> paths, const config::broker_config& config) {
  if (std::ranges::count(paths, config.metadata_log_dir()) == 0) paths.push_back(config.metadata_log_dir());
  return paths;
}

directory_health::directory_health(node_services& node, lifecycle& life, const cluster_view& view,
                                   const prepared_directories& directories, hooks chosen)
    : node_(node),
      world_(node.main_world()),
      life_(life),
      view_(view),
      directories_(directories),
      hooks_(std::move(chosen)),
      watchdog_(world_, node.registry(),
                {.directories = with_metadata_directory(node.static_config().log_dirs(), node.static_config()),
                 .timeout = std::chrono::milliseconds(node.static_config().wait_ms("moldau.log.dir.hang.timeout.ms")),
                 .on_hung = std::bind_front(&directory_health::disk_hung, this),
                 .on_checked = [this] { disks_checked(); }}) {}

void directory_health::attach_devices() {
  const std::vector<std::string> paths = with_metadata_directory(usable(), node_.static_config());
  for (std::size_t i = 0; i < paths.size(); ++i) watchdog_.set_device(paths[i], node_.disks().file_system_id(i));
}

void directory_health::attach_roles(partition_roles& roles) {
  MOLDAU_ASSERT(logs_ != nullptr && roles_ == nullptr);
  roles_ = &roles;
  slow_syncs_.resize(usable().size());
  overloads_.resize(usable().size());
  crawls_.resize(usable().size());
}

std::size_t directory_health::index_of(const std::string& path) const {
  return static_cast<std::size_t>(std::ranges::find(usable(), path) - usable().begin());
}

bool directory_health::is_cordoned(const directory_id& directory) const {
  const metadata::broker_registration* self = view_.image->find_broker(node_.id());
  return self != nullptr && self->cordoned_directories &&
         std::ranges::find(*self->cordoned_directories, directory) != self->cordoned_directories->end();
}

void directory_health::disks_checked() {
  if (roles_ == nullptr) return;
  for (std::size_t i = 0; i < usable().size(); ++i) {
    check_syncs(i);
    check_overload(i);
    check_crawl(i);
  }
  logs_->end_blocked_waits();
  roles_->disks_checked();
}

void directory_health::check_syncs(std::size_t directory) {
  slow_sync_detector& syncs = slow_syncs_[directory];
  if (logs_->has_failed(directory)) {
    syncs = {};
    return;
  }
  const bool was_slow = syncs.is_slow();
  syncs.check(world_.now(), logs_->oldest_sync_start(directory));
  if (syncs.is_slow() && !was_slow) node_.log().warn("{}", describe_slow_syncs(directory));
  if (!syncs.is_slow() && was_slow)
    node_.log().warn("acknowledgements in {} are no longer stalled", usable()[directory]);
}

std::string directory_health::describe_slow_syncs(std::size_t directory) const {
  if (!slow_syncs_[directory].is_slow()) return {};
  return fmt::format(
      "acknowledgements in {} are stalled: writes wait more than {} s for its disk. Look for other programs that use "
      "the disk, or lower the load",
      usable()[directory], slow_sync_detector::slow_seconds);
}

void directory_health::check_overload(std::size_t directory) {
  overload_detector& load = overloads_[directory];
  if (logs_->has_failed(directory)) {
    load = {};
    return;
  }
  const bool was_overloaded = load.is_overloaded();
  const storage::directory_load& totals = logs_->load_of(directory);
  const rt::time_point now = world_.now();
  load.check(totals.waiting_writers, totals.waits, now - logs_->oldest_sync_start(directory).value_or(now));
  if (load.is_overloaded() && !was_overloaded) node_.log().warn("{}", describe_overload(directory));
  if (!load.is_overloaded() && was_overloaded) {
    node_.log().warn("the disk of {} keeps up with its writers again", usable()[directory]);
  }
}

std::string directory_health::describe_overload(std::size_t directory) const {
  if (!overloads_[directory].is_overloaded()) return {};
  return fmt::format(
      "the disk of {} is too slow for its load, so producers and followers are slowed down. Set a quota for the "
      "fastest producers, or add disks or brokers",
      usable()[directory]);
}

void directory_health::check_crawl(std::size_t directory) {
  if (logs_->has_failed(directory)) return;
  crawl_detector& crawl = crawls_[directory];
  const bool was_crawling = crawl.is_crawling();
  const rt::time_point now = world_.now();
  crawl.check(now - logs_->oldest_sync_start(directory).value_or(now) >= overload_detector::long_sync,
              logs_->load_of(directory).synced_bytes);
  if (crawl.is_crawling() && !was_crawling) {
    watchdog_.set_crawling(usable()[directory], true);
    node_.log().warn("{}", describe_crawl(directory));
  }
  if (!life_.is_ending() && crawl.begin_probe()) life_.spawn(probe(directory));
}

rt::task<void> directory_health::probe(std::size_t directory) {
  const std::string path = rt::join_path(usable()[directory], probe_file_name);
  bool is_quick = true;
  // The small write spares a disk that still crawls the large one.
  for (const std::uint64_t bytes : {crawl_detector::bytes_per_s_min / 16, crawl_detector::bytes_per_s_min}) {
    const rt::time_point begun = world_.now();
    // Only the time counts: the logs' own writes show a disk that is full or has failed.
    static_cast<void>(co_await logs_->run_on_disk(
        directory, [&files = world_.files(), path, bytes] { return write_probe(files, path, bytes); }));
    is_quick = world_.now() - begun <= std::chrono::seconds(1);
    if (!is_quick) break;
  }
  crawls_[directory].end_probe(is_quick);
  if (!is_quick) co_return;
  watchdog_.set_crawling(usable()[directory], false);
  node_.log().warn("the disk of {} no longer crawls, and its replicas catch up", usable()[directory]);
}

std::string directory_health::describe_crawl(std::size_t directory) const {
  if (!crawls_[directory].is_crawling()) return {};
  return fmt::format(
      "the disk of {} crawls, so replicas on sound disks take over where there are enough. Repair or replace it. Its "
      "replicas return when it writes {} MiB in a second",
      usable()[directory], crawl_detector::bytes_per_s_min >> 20U);
}

std::vector<metadata::disk_report> directory_health::slow_disks() const {
  std::vector<metadata::disk_report> out;
  for (std::size_t i = 0; i < crawls_.size(); ++i) {
    if (logs_->has_failed(i) || !(crawls_[i].is_crawling() || overloads_[i].is_overloaded())) continue;
    out.push_back({.directory = directories_.log_directories[i],
                   .pace = crawls_[i].is_crawling() ? metadata::disk_pace::crawling : metadata::disk_pace::overloaded});
  }
  return out;
}

void directory_health::disk_hung(const std::string& path, const std::string& why) {
  const error failure{errc::kafka_storage_error, why + " (moldau.log.dir.hang.timeout.ms)"};
  const std::size_t index = index_of(path);
  if (roles_ != nullptr && index < usable().size() && logs_->can_spare(index)) {
    logs_->mark_hung(index, failure);
  } else if (life_.is_starting()) {
    life_.fail_node({failure.code, failure.message + ". Repair the disk, or start without its directory"});
  } else if (!life_.is_ending() && hooks_.is_only_controller()) {
    // Without this controller nobody could take over. So it waits, and goes on if the disk does.
    awaited_directory_ = path;
  } else {
    life_.fail_node(failure);
  }
  if (life_.is_ending()) end_blocked_stop(path);
}

void directory_health::end_blocked_stop(const std::string& path) {
  if (!blocked_stop_since_) blocked_stop_since_ = world_.now();
  const auto allowed = life_.failure() ? failed_stop_time_with_hung_disk : clean_stop_time_with_hung_disk;
  if (world_.now() - *blocked_stop_since_ < allowed) return;
  node_.log().error("the process ends without waiting for the disk of {}. The next start recovers its logs", path);
  watchdog_.stop();
  if (hooks_.on_stop_blocked) hooks_.on_stop_blocked();
}

void directory_health::directory_failed(const std::string& path, const error& why) {
  const std::size_t index = index_of(path);
  const directory_id& id = directories_.log_directories.at(index);
  MOLDAU_ASSERT(logs_ != nullptr && logs_->has_failed(index));
  failed_.push_back(id);
  if (logs_->can_spare(index)) {
    node_.log().error(
        "the log directory {} has failed, and its replicas are offline: {}. The others are served. Repair or replace "
        "its disk, and restart this broker",
        path, why.message);
    life_.spawn(take_offline(index));
    life_.spawn(await_new_leaders(index));
  } else {
    life_.fail_node(why);
  }
  hooks_.on_failed(index);
}

rt::task<bool> directory_health::await_roles() {
  while (roles_ == nullptr && !life_.has_given_up()) co_await life_.pause(std::chrono::seconds(1));
  co_return !life_.has_given_up();
}

rt::task<void> directory_health::take_offline(std::size_t directory) {
  if (!co_await await_roles()) co_return;
  hooks_.on_offline();
  co_await roles_->take_offline(directory);
}

rt::task<void> directory_health::await_new_leaders(std::size_t directory) {
  const auto timeout = std::chrono::milliseconds(node_.static_config().wait_ms("log.dir.failure.timeout.ms"));
  const auto still_leads = [&](const auto& entry) {
    const metadata::partition* partition = find_partition_in(*view_.image, entry.first);
    return entry.second.directory == directory && partition != nullptr && partition->leader == node_.id();
  };
  // Until then this broker is fenced, and leads nothing.
  if (!co_await await_roles()) co_return;
  const rt::time_point deadline = world_.now() + timeout;
  while (!life_.has_given_up() && std::ranges::any_of(logs_->logs(), still_leads)) {
    if (world_.now() >= deadline) {
      co_return life_.fail_node(
          {errc::kafka_storage_error,
           fmt::format("the log directory {} has failed, and the controller hasn't moved its leaders within "
                       "log.dir.failure.timeout.ms: this broker stops, so that other replicas can take over",
                       usable()[directory])});
    }
    co_await life_.pause(std::min<rt::duration>(deadline - world_.now(), std::chrono::seconds(1)));
  }
}

std::string directory_health::describe_awaited_disk() const {
  const bool is_waiting = !awaited_directory_.empty() && watchdog_.is_hung(awaited_directory_);
  return is_waiting ? watchdog_.describe_stall(awaited_directory_) : std::string();
}

wire::directory_status directory_health::status(std::size_t directory) const {
  MOLDAU_ASSERT(roles_ != nullptr && directory < usable().size());
  const disk_monitor& disks = node_.disks();
  wire::directory_status out{.file_system_id = disks.file_system_id(directory), .problems = {}, .warnings = {}};
  const auto add = [](std::vector<std::string>& to, std::string sentence) {
    if (!sentence.empty()) to.push_back(std::move(sentence));
  };
  const auto add_findings = [&](std::size_t index, const std::string& path) {
    // These describe one condition, so only the gravest is shown.
    std::string delay = watchdog_.describe_stall(path);
    if (delay.empty() && index < usable().size()) delay = describe_slow_syncs(index);
    if (delay.empty()) delay = watchdog_.describe_slowness(path);
    if (delay.empty() && index < usable().size()) delay = describe_crawl(index);
    add(out.problems, delay);
    add(out.problems, disks.describe_inode_shortage(index));
    add(out.problems, disks.describe_quota(index));
    add(out.warnings, disks.describe_weakness(index));
  };
  add_findings(directory, usable()[directory]);
  add(out.warnings, describe_overload(directory));
  if (directory > 0) return out;
  // The first directory also reports for the node: a response has no entry for a separate metadata directory.
  const std::string& metadata_path = node_.static_config().metadata_log_dir();
  if (index_of(metadata_path) == usable().size()) add_findings(usable().size(), metadata_path);
  add(out.problems, roles_->describe_postponed());
  add(out.problems, roles_->describe_unservable());
  return out;
}

}  // namespace moldau::broker
