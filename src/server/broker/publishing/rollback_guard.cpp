#include "server/broker/publishing/rollback_guard.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <string>
#include <utility>
#include <vector>

#include "core/bytes/endian.hpp"
#include "core/wire/producer_id_floor.hpp"
#include "core/wire/protocol/allocate_producer_ids_request.hpp"
#include "core/wire/protocol/allocate_producer_ids_response.hpp"
#include "server/broker/lifecycle.hpp"
#include "server/broker/membership/broker_membership.hpp"
#include "server/broker/node_services.hpp"
#include "server/broker/publishing/metadata_recorder.hpp"
#include "server/broker/wiring/controller_channel.hpp"
#include "server/broker/wiring/producer_id_range.hpp"
#include "server/metadata/image.hpp"
#include "server/metadata/partition_change.hpp"
#include "server/metadata/replica_report.hpp"
#include "server/storage/file_names.hpp"
#include "server/storage/log.hpp"
#include "server/storage/log_manager.hpp"
#include "server/storage/log_recovery.hpp"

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
        const metadata::partition* partition = find_partition_in(*image, key);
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

rollback_guard::rollback_guard(dependencies parts)
    : node_(parts.node),
      world_(parts.node.main_world()),
      life_(parts.life),
      view_(parts.view),
      recorder_(parts.recorder),
      applied_(parts.recorder.applied()),
      membership_(parts.membership),
      controllers_(parts.controllers),
      directories_(parts.directories) {}

rt::task<result<void>> rollback_guard::check_metadata_age() {
  const auto image = view_.image;
  if (!applied_.accepts_older()) {
    // This evidence remains when the controllers have deleted the recorded batch from their logs.
    if (next_producer_id_of(*image) >= applied_.next_producer_id()) co_return result<void>{};
    co_return fail(
        errc::inconsistent_cluster_id,
        fmt::format("the metadata is older than this broker's logs: its next producer id is {}, but ids "
                    "below {} were given out. {}",
                    next_producer_id_of(*image).value(), applied_.next_producer_id().value(), lost_metadata_advice));
  }
  const std::vector<std::string> missing =
      co_await world_.offload([&] { return find_missing_folders(world_.files(), directories_, *image, node_.id()); });
  if (missing.empty() || applied_.accepts_missing_folders()) co_return result<void>{};
  co_return fail(
      errc::kafka_storage_error,
      fmt::format("the older metadata has replicas on this broker whose folders have moved or were deleted "
                  "since: {}. Copy each folder here from a stopped broker that has it, where its name may "
                  "end in -stray. To start with empty ones instead, write the word '{}' into {}",
                  fmt::join(missing, ", "), applied_metadata::missing_folders_word, applied_.acceptance_path()));
}

rt::task<std::vector<metadata::replica_report>> rollback_guard::report_later_epochs(storage::log_manager& logs) {
  const auto image = view_.image;
  std::vector<metadata::replica_report> out;
  for (unsigned core = 0; core < world_.core_count(); ++core) {
    co_await world_.call_on(core, [&]() -> rt::task<void> {
      for (const auto& [key, log] : logs.core(core).logs) {
        const metadata::partition* partition = find_partition_in(*image, key);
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

rt::task<result<void>> rollback_guard::adopt_older_metadata(storage::log_manager& logs) {
  while (next_producer_id_of(*view_.image) < applied_.next_producer_id()) {
    MOLDAU_CO_TRY(life_.check_waiting());
    if (!co_await allocate_producer_ids()) co_await life_.pause(rollback_poll_interval);
  }
  const rt::time_point deadline = world_.now() + epoch_repair_timeout;
  auto emptied = co_await bound_epochs_of_emptied_logs(world_, logs, view_.image);
  for (;;) {
    std::vector<metadata::replica_report> later = co_await report_later_epochs(logs);
    std::erase_if(emptied, [&](const metadata::replica_report& one) {
      const metadata::partition* partition = find_partition_in(*view_.image, one.partition);
      return partition == nullptr || !metadata::has_replica(partition->replicas, node_.id()) ||
             partition->leader_epoch >= one.last_epoch;
    });
    later.insert(later.end(), emptied.begin(), emptied.end());
    std::ranges::sort(later, {}, &metadata::replica_report::partition);
    membership_.report_while_fenced(later);
    if (later.empty()) break;
    MOLDAU_CO_TRY(life_.check_waiting());
    if (world_.now() >= deadline) {
      co_return fail(errc::timed_out,
                     fmt::format("{} log(s) have later leader epochs than the metadata, and the controller hasn't "
                                 "raised them: upgrade the controllers to this version, and start this broker again",
                                 later.size()));
    }
    membership_.heartbeat_soon();
    co_await life_.pause(rollback_poll_interval);
  }
  node_.log().warn(
      "goes on with metadata that is older than its logs, because of {}. Restart the clients, and check the folders "
      "that 'moldau log strays' lists",
      applied_.acceptance_path());
  co_return co_await applied_.end_acceptance();
}

rt::task<result<producer_ids::block>> rollback_guard::allocate_producer_ids() {
  wire::protocol::allocate_producer_ids_request wanted;
  wanted.broker_id = node_.id();
  wanted.broker_epoch = node_.broker_epoch();
  producer_id lowest = choose_producer_id_floor(*view_.image, world_.random());
  if (applied_.accepts_older()) lowest = std::max(lowest, applied_.next_producer_id());
  std::array<std::byte, sizeof(std::int64_t)> field{};
  bytes::store_be(field.data(), lowest.value());
  if (lowest > producer_id(0)) wanted.unknown_tags.push_back({.tag = wire::producer_id_floor_tag, .data = field});
  MOLDAU_CO_TRY_ASSIGN(const auto got,
                       co_await controllers_.ask<wire::protocol::allocate_producer_ids_response>(wanted));
  if (got->error_code != errc::none) co_return fail(got->error_code);
  const producer_ids::block block{.first = got->producer_id_start, .size = got->producer_id_len};
  // The log directories must have recorded the block before one of its ids is used.
  const rt::time_point deadline = world_.now() + producer_block_timeout;
  while (next_producer_id_of(*view_.image) < block.first + block.size) {
    if (life_.has_given_up() || world_.now() >= deadline) {
      co_return fail(errc::timed_out, "this broker's metadata lags behind the controller's");
    }
    co_await life_.pause(rollback_poll_interval);
  }
  const offset target = recorder_.target();
  co_await recorder_.await_recorded_anywhere(target);
  if (!recorder_.is_recorded_anywhere(target))
    co_return fail(errc::kafka_storage_error, "all log directories have failed");
  co_return block;
}

}  // namespace moldau::broker
