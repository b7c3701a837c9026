#pragma once

#include "core/real_world/socket.hpp"
#include "core/rt/transport.hpp"

namespace moldau::real_world {

/// Opens a listening socket as `rt::transport::listen` says.
[[nodiscard]] result<std::unique_ptr<rt::listener>> listen_at(core_world& home, const rt::endpoint& at,
                                                              const rt::socket_buffers& buffers);

}  // namespace moldau::real_world
