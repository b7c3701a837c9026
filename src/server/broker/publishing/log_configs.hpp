#pragma once

#include <string>

#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/topic_partition.hpp"
#include "server/broker/cluster_view.hpp"
#include "server/storage/log_manager.hpp"
#include "server/storage/log_options.hpp"

namespace moldau::broker {

[[nodiscard]] storage::log_options log_options_of(const cluster_view& view, const std::string& topic);
/// Whether no property of a broker or a topic has changed between the two views.
[[nodiscard]] bool has_same_configs(const cluster_view& before, const cluster_view& now);
/// Gives a log its options on its own core, if it is open. Waits for no disk.
rt::task<void> set_log_options(rt::world& world, const storage::log_manager& logs, topic_id_partition key,
                               const storage::log_options& options);

}  // namespace moldau::broker
