#pragma once

#include <functional>
#include <memory>

#include "core/object_store/store.hpp"
#include "core/rt/world.hpp"
#include "server/tiering/async_store.hpp"

namespace moldau::app {

/// Gives each core an `async_store` whose requests block on threads of their own, not on the workers that write logs.
/// Urgent requests and the others have separate threads, which start when they are first needed.
[[nodiscard]] std::function<std::unique_ptr<tiering::async_store>(rt::world&)> make_store_threads(
    object_store::options chosen, unsigned urgent_threads, unsigned other_threads);

}  // namespace moldau::app
