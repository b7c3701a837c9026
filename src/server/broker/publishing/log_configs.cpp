#include "server/broker/publishing/log_configs.hpp"

#include "core/config/topic_config.hpp"
#include "server/broker/wiring/directories.hpp"
#include "server/storage/log.hpp"

namespace moldau::broker {

storage::log_options log_options_of(const cluster_view& view, const std::string& topic) {
  return to_log_options(config::effective_topic_config(
      *view.config, view.image->config_of(metadata::config_resource_type::topic, topic)));
}

bool has_same_configs(const cluster_view& before, const cluster_view& now) {
  return before.config == now.config && before.image->configs == now.image->configs;
}

rt::task<void> set_log_options(rt::world& world, const storage::log_manager& logs, topic_id_partition key,
                               const storage::log_options& options) {
  const unsigned core = storage::core_of(key.topic, key.partition, world.core_count());
  co_await world.call_on(core, [&]() -> rt::task<void> {
    if (storage::log* log = logs.find(core, key); log != nullptr && log->options() != options) {
      log->set_options(options);
    }
    co_return;
  });
}

}  // namespace moldau::broker
