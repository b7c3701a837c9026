#pragma once

#include <memory>

#include "core/rt/transport.hpp"

namespace moldau::real_world {

class core_world;

/// TCP for one core. The core must outlive it.
[[nodiscard]] std::unique_ptr<rt::transport> make_transport(core_world& home);

}  // namespace moldau::real_world
