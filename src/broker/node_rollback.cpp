// How a broker notices metadata that is older than its logs, and goes on with it if the operator says so.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <string>
#include <utility>
#include <vector>

#include "broker/node.hpp"
#include "broker/quorum/applied_metadata.hpp"
#include "broker/wiring/controller_channel.hpp"
#include "broker/wiring/disk_watchdog.hpp"
#include "broker/wiring/metadata_service.hpp"
#include "broker/wiring/producer_id_range.hpp"
#include "bytes/endian.hpp"
#include "metadata/changes.hpp"
#include "metadata/image.hpp"
#include "metadata/loader.hpp"
#include "metadata/partition_change.hpp"
#include "metadata/replica_report.hpp"
#include "storage/file_names.hpp"
#include "storage/log.hpp"
#include "storage/log_manager.hpp"
#include "storage/log_recovery.hpp"
#include "wire/producer_id_floor.hpp"
#include "wire/protocol/allocate_producer_ids_request.hpp"
#include "wire/protocol/allocate_producer_ids_response.hpp"

namespace moldau::broker {
namespace {

constexpr auto producer_block_timeout = std::chrono::seconds(3);
constexpr auto epoch_repair_timeout = std::chrono::minutes(1);
constexpr auto rollback_poll_interval = std::chrono::milliseconds(200);
/// Far more elections than a partition has between a copy of the metadata and its use.
constexpr std::int32_t unknown_epochs_max = 10'000;

producer_id next_producer_id_of(const metadata::image& image) {
  return image.next_producer_id.value_or(producer_id(0));
}

/// The sorted names of this broker's replicas that have no folder with their topic's id. Blocks.
std::vector<std::string> find_missing_folders(rt::file_system& files, const std::vector<std::string>& directories,
                                              const metadata::image& image, broker_id self) {
  std::vector<std::string> out;
  image.topics.for_each([&](const topic_id& id, const auto& topic) {
    for (const auto& partition : topic->partitions) {
      if (!metadata::has_replica(partition->replicas, self)) continue;
      std::string name = storage::partition_directory_name(topic->name, partition->id);
      const auto has_folder = [&](const std::string& directory) {
        const auto found = storage::read_topic_id(files, rt::join_path(directory, name));
        return found && *found == id;
      };
      if (std::ranges::none_of(directories, has_folder)) out.push_back(std::move(name));
    }
  });
  std::ranges::sort(out);
  return out;
}

/// A log whose records are all deleted has forgotten their epochs, but uploaded segments and committed offsets still
/// have them. Returns an upper bound for each such log.
rt::task<std::vector<metadata::replica_report>> bound_epochs_of_emptied_logs(
    rt::world& world, storage::log_manager& logs, std::shared_ptr<const metadata::image> image) {
  std::vector<metadata::replica_report> out;
  for (unsigned core = 0; core < world.core_count(); ++core) {
    co_await world.call_on(core, [&]() -> rt::task<void> {
      for (const auto& [key, log] : logs.core(core).logs) {
        const metadata::topic* topic = image->find_topic(key.topic);
        const metadata::partition* partition = topic == nullptr ? nullptr : topic->find(key.partition);
        if (partition == nullptr || log->latest_epoch() || log->log_end() == offset(0)) continue;
        out.push_back({.partition = key,
                       .current_epoch = no_leader_epoch,
                       .last_epoch = partition->leader_epoch + unknown_epochs_max});
      }
      co_return;
    });
  }
  co_return out;
}

}  // namespace

rt::task<void> node::record_applied(const metadata::image_update& update) {
  has_unrecorded_change_ = has_unrecorded_change_ || !update.changes.empty();
  if (!has_unrecorded_change_) co_return;
  if (applied_ == nullptr) {
    has_unrecorded_change_ = false;
    co_return metadata_->replica().save_committed_batch_soon();
  }
  const metadata::image& image = *update.image;
  if (applied_->batch() && image.provenance.last_offset <= applied_->batch()->last) co_return;
  // Without topics and producer ids, no log can depend on the metadata.
  if (!applied_->batch() && !applied_->accepts_older() && image.topics.size() == 0 && !image.next_producer_id)
    co_return;
  const auto batch = co_await metadata_->replica().note_applied(image.provenance.last_offset);
  // The image comes from a snapshot; the next one is recorded.
  if (!batch) co_return;
  has_unrecorded_change_ = false;
  applied_->advance(*batch, next_producer_id_of(image));
  // A start goes by the latest record of all directories, so a stalled one can catch up with a later image.
  if (!co_await save_applied_everywhere(/*awaits_stalled=*/false))
    co_await save_applied_everywhere(/*awaits_stalled=*/true);
}

rt::task<bool> node::save_applied_everywhere(bool awaits_stalled) {
  bool is_saved = false;
  rt::gate saving;
  for (std::size_t i = 0; i < usable_directories().size(); ++i) {
    if (logs_ != nullptr && logs_->has_failed(i)) continue;
    if (!awaits_stalled && watchdog_->is_stalled(usable_directories()[i])) {
      has_unrecorded_change_ = true;
      continue;
    }
    saving.spawn([](node& self, std::size_t directory, bool awaits, bool& saved) -> rt::task<void> {
      const auto save = [&self, directory] { return self.save_applied(directory); };
      const auto done = co_await (!self.logs_loaded_ ? save()
                                  : awaits           ? self.logs_->unless_hung(directory, save)
                                                     : self.logs_->unless_stalled(directory, save));
      (done ? saved : self.has_unrecorded_change_) = true;
    }(*this, i, awaits_stalled, is_saved));
  }
  co_await saving.drained();
  co_return is_saved;
}

rt::task<result<void>> node::save_applied(std::size_t directory) {
  auto saved = co_await applied_->save(directory);
  // Only the log manager can take a directory offline. Before that, a later image tries again.
  if (!saved && logs_loaded_) logs_->fail_directory(directory, saved.error());
  co_return saved;
}

rt::task<result<void>> node::check_metadata_age() {
  const auto image = view_.image;
  if (!applied_->accepts_older()) {
    // This evidence remains when the controllers have deleted the recorded batch from their logs.
    if (next_producer_id_of(*image) >= applied_->next_producer_id()) co_return result<void>{};
    co_return fail(
        errc::inconsistent_cluster_id,
        fmt::format("the metadata is older than this broker's logs: its next producer id is {}, but ids "
                    "below {} were given out. {}",
                    next_producer_id_of(*image).value(), applied_->next_producer_id().value(), lost_metadata_advice));
  }
  const std::vector<std::string> missing = co_await main_world().offload(
      [&] { return find_missing_folders(main_world().files(), usable_directories(), *image, id()); });
  if (missing.empty() || applied_->accepts_missing_folders()) co_return result<void>{};
  co_return fail(
      errc::kafka_storage_error,
      fmt::format("the older metadata has replicas on this broker whose folders have moved or were deleted "
                  "since: {}. Copy each folder here from a stopped broker that has it, where its name may "
                  "end in -stray. To start with empty ones instead, write the word '{}' into {}",
                  fmt::join(missing, ", "), applied_metadata::missing_folders_word, applied_->acceptance_path()));
}

rt::task<std::vector<metadata::replica_report>> node::report_later_epochs() {
  const auto image = view_.image;
  std::vector<metadata::replica_report> out;
  for (unsigned core = 0; core < core_count(); ++core) {
    co_await main_world().call_on(core, [&]() -> rt::task<void> {
      for (const auto& [key, log] : logs_->core(core).logs) {
        const metadata::topic* topic = image->find_topic(key.topic);
        const metadata::partition* partition = topic == nullptr ? nullptr : topic->find(key.partition);
        const leader_epoch latest = log->latest_epoch().value_or(no_leader_epoch);
        if (partition == nullptr || latest <= partition->leader_epoch) continue;
        out.push_back({.partition = key, .current_epoch = no_leader_epoch, .last_epoch = latest});
      }
      co_return;
    });
  }
  std::ranges::sort(out, {}, &metadata::replica_report::partition);
  co_return out;
}

rt::task<result<void>> node::adopt_older_metadata() {
  while (next_producer_id_of(*view_.image) < applied_->next_producer_id()) {
    MOLDAU_CO_TRY(check_waiting());
    if (!co_await allocate_producer_ids()) co_await pause(rollback_poll_interval);
  }
  const rt::time_point deadline = main_world().now() + epoch_repair_timeout;
  auto emptied = co_await bound_epochs_of_emptied_logs(main_world(), *logs_, view_.image);
  for (;;) {
    std::vector<metadata::replica_report> later = co_await report_later_epochs();
    std::erase_if(emptied, [&](const metadata::replica_report& one) {
      const metadata::topic* topic = view_.image->find_topic(one.partition.topic);
      const metadata::partition* partition = topic == nullptr ? nullptr : topic->find(one.partition.partition);
      return partition == nullptr || !metadata::has_replica(partition->replicas, id()) ||
             partition->leader_epoch >= one.last_epoch;
    });
    later.insert(later.end(), emptied.begin(), emptied.end());
    std::ranges::sort(later, {}, &metadata::replica_report::partition);
    later_epochs_ = metadata::encode_replica_reports(later);
    if (later.empty()) break;
    MOLDAU_CO_TRY(check_waiting());
    if (main_world().now() >= deadline) {
      co_return fail(errc::timed_out,
                     fmt::format("{} log(s) have later leader epochs than the metadata, and the controller hasn't "
                                 "raised them: upgrade the controllers to this version, and start this broker again",
                                 later.size()));
    }
    heartbeat_soon();
    co_await pause(rollback_poll_interval);
  }
  log_.warn(
      "goes on with metadata that is older than its logs, because of {}. Restart the clients, and check the folders "
      "that 'moldau log strays' lists",
      applied_->acceptance_path());
  co_return co_await applied_->end_acceptance();
}

rt::task<result<producer_ids::block>> node::allocate_producer_ids() {
  wire::protocol::allocate_producer_ids_request wanted;
  wanted.broker_id = id();
  wanted.broker_epoch = broker_epoch_;
  producer_id lowest = choose_producer_id_floor(*view_.image, main_world().random());
  if (applied_->accepts_older()) lowest = std::max(lowest, applied_->next_producer_id());
  std::array<std::byte, sizeof(std::int64_t)> field{};
  bytes::store_be(field.data(), lowest.value());
  if (lowest > producer_id(0)) wanted.unknown_tags.push_back({.tag = wire::producer_id_floor_tag, .data = field});
  MOLDAU_CO_TRY_ASSIGN(const auto got,
                       co_await controllers_->ask<wire::protocol::allocate_producer_ids_response>(wanted));
  if (got->error_code != errc::none) co_return fail(got->error_code);
  const producer_ids::block block{.first = got->producer_id_start, .size = got->producer_id_len};
  // The log directories must have recorded the block before one of its ids is used.
  const rt::time_point deadline = main_world().now() + producer_block_timeout;
  while (next_producer_id_of(*view_.image) < block.first + block.size) {
    if (gives_up_ || main_world().now() >= deadline) {
      co_return fail(errc::timed_out, "this broker's metadata lags behind the controller's");
    }
    co_await pause(rollback_poll_interval);
  }
  co_return block;
}

}  // namespace moldau::broker
