#pragma once

#include <functional>
#include <memory>

#include "server/broker/remote_storage.hpp"
#include "server/tiering/async_store.hpp"

namespace moldau::tiering {

/// For `node::options::make_remote_storage` of one broker. `make_store` is called on each of its cores.
[[nodiscard]] std::function<std::unique_ptr<broker::remote_storage>(broker::shard&)> make_service(
    std::function<std::unique_ptr<async_store>(rt::world&)> make_store);

}  // namespace moldau::tiering
