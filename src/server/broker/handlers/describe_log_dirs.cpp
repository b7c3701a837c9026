#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "core/wire/directory_status.hpp"
#include "core/wire/protocol/describe_log_dirs_request.hpp"
#include "core/wire/protocol/describe_log_dirs_response.hpp"
#include "server/broker/control_plane.hpp"
#include "server/broker/directories/directory_health.hpp"
#include "server/broker/handlers.hpp"
#include "server/broker/remote_storage.hpp"
#include "server/broker/serve.hpp"
#include "server/broker/shard.hpp"
#include "server/metadata/records.hpp"
#include "server/replica/partition.hpp"
#include "server/storage/log_manager.hpp"

namespace moldau::broker {
namespace {

using wire::protocol::describe_log_dirs_request;
using wire::protocol::describe_log_dirs_response;

constexpr std::int16_t first_log_dirs_version_with_tags = 2;
constexpr auto cordon_wait_max = std::chrono::seconds(1);
constexpr auto cordon_check_interval = std::chrono::milliseconds(2);

struct measured_log {
  std::uint64_t size_bytes = 0;
  offset end{0};
  bool is_damaged = false;
  std::optional<wire::tiering_status> tiering = {};
};
using sizes = std::map<topic_id_partition, measured_log>;

/// What each log takes, asked on its own core.
rt::task<sizes> measure(shard& at) {
  sizes out;
  for (unsigned core = 0; core < at.world().core_count(); ++core) {
    co_await at.world().call_on(core, [&]() -> rt::task<void> {
      for (const auto& [id, partition] : at.on_core(core).partitions()) {
        out[id] = {partition->log().size_bytes(), partition->log().log_end(), partition->log().is_damaged()};
        if (at.on_core(core).has_remote()) out[id].tiering = at.on_core(core).remote().status(*partition);
      }
      co_return;
    });
  }
  co_return out;
}

/// The directory's own findings, and its damaged logs. Call on core 0.
wire::directory_status status_with_damage(control_plane& owner, std::size_t directory, const sizes& measured) {
  wire::directory_status out = owner.directories().status(directory);
  std::size_t count = 0;
  std::string example;
  for (const auto& [id, log] : measured) {
    if (!log.is_damaged) continue;
    const auto known = owner.logs().logs().find(id);
    if (known == owner.logs().logs().end() || known->second.directory != directory) continue;
    if (count++ == 0) example = fmt::format("{}-{}", known->second.partition.topic, id.partition.value());
  }
  if (count == 0) return out;
  out.warnings.push_back(fmt::format(
      "{}{} in {} can't be read in full, and no other replica has repaired that. See the broker's log", example,
      count > 1 ? fmt::format(" and {} more", count - 1) : "", owner.directories().usable()[directory]));
  return out;
}

/// A change of `cordoned.log.dirs` takes effect only after a heartbeat has told the controller. Call on core 0.
rt::task<void> await_cordons(control_plane& owner) {
  rt::world& world = owner.main_world();
  const auto is_pending = [&](std::size_t i) {
    return metadata::has_cordoned_directories(owner.view().image->metadata_version()) &&
           owner.view().config->is_cordoned(owner.directories().usable()[i]) !=
               owner.directories().is_cordoned(owner.logs().directory_ids()[i]);
  };
  const rt::time_point until = world.now() + cordon_wait_max;
  for (std::size_t i = 0; i < owner.directories().usable().size(); ++i) {
    while (is_pending(i) && world.now() < until) co_await world.sleep_for(cordon_check_interval);
  }
}

rt::task<describe_log_dirs_response> answer_describe_log_dirs(shard& at, request& what,
                                                              const describe_log_dirs_request& message) {
  describe_log_dirs_response out;
  const sizes of = co_await measure(at);
  control_plane& owner = at.control();
  // By views: a copy of the name for each partition may take thousands of times what the request takes.
  std::optional<std::set<std::pair<std::string_view, partition_id>>> wanted;
  if (message.topics) {
    wanted.emplace();
    for (const auto& topic : *message.topics) {
      for (const partition_id partition : topic.partitions) wanted->emplace(topic.topic, partition);
    }
  }
  co_await at.world().call_on(0, [&]() -> rt::task<void> {
    co_await await_cordons(owner);
    const auto directories = co_await owner.logs().directories();
    for (const storage::directory_status& directory : directories) {
      auto& to = out.results.emplace_back();
      to.log_dir = what.arena.store(owner.directories().full_path(directory.path));
      if (what.api_version >= first_log_dirs_version_with_tags) {
        const std::string status = status_with_damage(owner, out.results.size() - 1, of).encode();
        to.unknown_tags.push_back({.tag = wire::directory_status_tag, .data = what.arena.store(as_bytes(status))});
      }
      if (directory.has_failed) {
        to.error_code = errc::kafka_storage_error;
        continue;
      }
      // A disk that wasn't read keeps -1, which means unknown.
      if (directory.total_bytes > 0) {
        to.total_bytes = static_cast<std::int64_t>(directory.total_bytes);
        to.usable_bytes = static_cast<std::int64_t>(directory.usable_bytes);
      }
      to.is_cordoned = owner.directories().is_cordoned(directory.id);
    }
    for (const std::string& path : owner.directories().unusable()) {
      out.results.push_back(
          {.error_code = errc::kafka_storage_error, .log_dir = what.arena.store(owner.directories().full_path(path))});
    }
    std::map<std::pair<std::size_t, topic_partition>, describe_log_dirs_response::describe_log_dirs_partition> sorted;
    for (const auto& [id, known] : owner.logs().logs()) {
      if (wanted && !wanted->contains({known.partition.topic, known.partition.partition})) continue;
      const auto measured = of.find(id);
      const auto* future = owner.logs().find_future(id);
      measured_log current;
      if (measured != of.end()) {
        current = measured->second;
      } else if (future != nullptr) {
        // It is closed for the last step of its move.
        current = {future->size_bytes, future->copied_to};
      }
      sorted[{known.directory, known.partition}] = {.partition_index = id.partition,
                                                    .partition_size = static_cast<std::int64_t>(current.size_bytes)};
      if (current.tiering && what.api_version >= first_log_dirs_version_with_tags) {
        sorted[{known.directory, known.partition}].unknown_tags.push_back(
            {.tag = wire::tiering_status_tag, .data = what.arena.store(as_bytes(current.tiering->encode()))});
      }
      if (future == nullptr) continue;
      sorted[{future->directory, known.partition}] = {
          .partition_index = id.partition,
          .partition_size = static_cast<std::int64_t>(future->size_bytes),
          .offset_lag = std::max<std::int64_t>(current.end.value() - future->copied_to.value(), 0),
          .is_future_key = true};
    }
    for (const auto& [place, partition] : sorted) {
      if (out.results[place.first].error_code != errc::none) continue;
      auto& topics = out.results[place.first].topics;
      if (topics.empty() || topics.back().name != place.second.topic) {
        topics.emplace_back().name = what.arena.store(std::string_view(place.second.topic));
      }
      topics.back().partitions.push_back(partition);
    }
  });
  co_return out;
}

}  // namespace

rt::task<answer> describe_log_dirs(shard& at, request& what) {
  return serve<describe_log_dirs_request>(at, what, answer_describe_log_dirs);
}

}  // namespace moldau::broker
