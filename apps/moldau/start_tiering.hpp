#pragma once

#include <functional>
#include <memory>

#include "core/config/broker_config.hpp"
#include "core/rt/world.hpp"
#include "server/broker/remote_storage.hpp"

namespace moldau::app {

using remote_storage_maker = std::function<std::unique_ptr<broker::remote_storage>(broker::shard&)>;

/// Loads the object store's library and checks its settings, if this broker has tiered storage. It sends no request:
/// a broker starts while the store is down. Errors: `invalid_config`.
[[nodiscard]] result<remote_storage_maker> configure_tiering(rt::world& world, const config::broker_config& config);

}  // namespace moldau::app
