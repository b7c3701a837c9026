#include "server/broker/wiring/connection_factory.hpp"

#include <utility>

#include "core/config/broker_config.hpp"
#include "core/config/text.hpp"
#include "server/broker/authentication/node_security.hpp"

namespace moldau::broker {

connection_factory::connection_factory(const config::broker_config& config, const node_security* security)
    : security_(security), broker_listener_(config.inter_broker_listener()) {
  const auto& names = config.list("controller.listener.names");
  if (!names.empty()) controller_listener_ = config::upper_case(names.front());
}

rt::task<result<std::shared_ptr<peer::connection>>> connection_factory::open(rt::world& world, node_role role,
                                                                             rt::endpoint to,
                                                                             peer::connection_options options) const {
  if (security_ != nullptr) options.security = security_->outbound(listener_of(role), world);
  co_return co_await peer::connection::open(world, std::move(to), std::move(options));
}

rt::task<result<std::unique_ptr<rt::connection>>> connection_factory::open_idle(rt::world& world,
                                                                                std::string_view /*listener*/,
                                                                                rt::endpoint to,
                                                                                std::int64_t timeout_ms) const {
  co_return co_await world.net().connect(std::move(to), timeout_ms);
}

}  // namespace moldau::broker
