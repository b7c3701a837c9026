// The controller's part of tiered storage: it fences the leaders' changes of remote logs.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "core/config/text.hpp"
#include "core/config/topic_config.hpp"
#include "core/wire/protocol/alter_partition_request.hpp"
#include "core/wire/protocol/alter_partition_response.hpp"
#include "server/metadata/controller.hpp"
#include "server/metadata/remote_log.hpp"

namespace moldau::metadata {
namespace {

/// Reads the topic's own setting, so that uploads go on under a controller without the tiering properties.
bool enables_remote_storage(const config_map& settings) {
  const auto found = settings.find("remote.storage.enable");
  return found != settings.end() && config::equal_ignoring_case(config::trimmed(found->second), "true");
}

}  // namespace

result<void> controller::check_nodes_have_tiering() const {
  const auto check = [](const auto& nodes) -> result<void> {
    for (const auto& [id, node] : nodes) {
      if (node->features.contains(tiering_feature)) continue;
      return fail(errc::invalid_config,
                  fmt::format("Node {} runs without tiered storage. Set remote.log.storage.system.enable and "
                              "moldau.tiering.url on every broker and controller first.",
                              id.value()));
    }
    return {};
  };
  MOLDAU_TRY(check(*latest_.brokers));
  // A controller's registration stays after it has left the quorum.
  auto controllers = *latest_.controllers;
  std::erase_if(controllers, [&](const auto& one) { return options_.is_voter && !options_.is_voter(one.first); });
  return check(controllers);
}

result<void> controller::change_tiering(std::string_view name, const config_map& before, const config_map& after,
                                        record_list& out) const {
  const config::topic_config wanted = config::effective_topic_config(*options_.config, after);
  const topic* found = latest_.find_topic(name);
  const auto remote = found == nullptr ? latest_.remote_topics->end() : latest_.remote_topics->find(found->id);
  const auto has_segments = [](const auto& partition) { return !partition.second->segments.empty(); };
  // The segments count too, because this controller may have been started without tiered storage.
  const bool was_tiered =
      config::effective_topic_config(*options_.config, before).remote_storage_enable ||
      (remote != latest_.remote_topics->end() && std::ranges::any_of(remote->second->partitions, has_segments));
  if (was_tiered == wanted.remote_storage_enable) return {};
  if (wanted.remote_storage_enable) {
    if (name == "__consumer_offsets" || name == "__transaction_state" || name == "__share_group_state") {
      return fail(errc::invalid_config, "Internal topics can't be tiered.");
    }
    return check_nodes_have_tiering();
  }
  if (!wanted.remote_log_delete_on_disable) {
    return fail(errc::invalid_config,
                "Switching remote.storage.enable off deletes the topic's remote records, so it needs "
                "remote.log.delete.on.disable=true. To keep them readable, set remote.log.copy.disable=true instead.");
  }
  if (remote == latest_.remote_topics->end()) return {};
  for (const auto& [partition, log] : remote->second->partitions) {
    // The new number makes garbage of an upload that is under way.
    out.push_back(encode_remote_change({.what = remote_change::kind::clear,
                                        .id = {found->id, partition},
                                        .topic = found->name,
                                        .next_number = log->next_number + 1}));
  }
  return {};
}

result<void> controller::change_remote_log(broker_id sender, bytes_view asked, record_list& out) const {
  auto decoded = decode_remote_change(asked);
  if (!decoded) return fail(errc::invalid_request);
  remote_change& change = *decoded;
  const topic* found = latest_.find_topic(change.id.topic);
  if (change.what == remote_change::kind::forget && found == nullptr) {
    if (latest_.remote_topics->contains(change.id.topic)) out.push_back(encode_remote_change(change));
    return {};
  }
  const partition* present = found == nullptr ? nullptr : found->find(change.id.partition);
  if (present == nullptr) return fail(errc::unknown_topic_id);
  if (present->leader != sender || present->leader_epoch != change.current_epoch) {
    return fail(errc::fenced_leader_epoch);
  }
  if (change.what != remote_change::kind::extend || change.segments.size() > 1) return fail(errc::invalid_request);
  const config_map& settings = latest_.config_of(config_resource_type::topic, found->name);
  const auto log = latest_.find_remote_log(change.id);
  // An upload may begin just as tiering is switched off. Its objects become garbage when its number is skipped.
  const bool only_skips = log != nullptr && change.segments.empty() && change.epochs.empty() &&
                          change.start <= log->start && change.next_number > log->next_number;
  if (!only_skips && !enables_remote_storage(settings)) return fail(errc::invalid_config);
  // Apache Kafka may have tiered the topic. A node without the feature couldn't read the record.
  if (latest_.remote_topics->empty()) MOLDAU_TRY(check_nodes_have_tiering());
  if (!change.segments.empty()) {
    const remote_segment& added = change.segments.front();
    // The leader repeats a request whose response was lost.
    if (log != nullptr && !log->segments.empty() && log->segments.back() == added) return {};
    if (log == nullptr || added.number != log->next_number) return fail(errc::invalid_update_version);
    const bool overlaps = !log->segments.empty() && added.base < log->end();
    if (overlaps || added.end <= added.base || change.next_number != added.number + 1) {
      return fail(errc::invalid_request);
    }
  }
  change.topic = found->name;
  out.push_back(encode_remote_change(change));
  return {};
}

}  // namespace moldau::metadata
