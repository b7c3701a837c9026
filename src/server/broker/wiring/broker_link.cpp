#include "server/broker/wiring/broker_link.hpp"

#include <fmt/format.h>

#include "server/broker/node_services.hpp"
#include "server/broker/shard.hpp"

namespace moldau::broker {

rt::task<result<std::shared_ptr<peer::connection>>> broker_link::connect(broker_id to) {
  if (closed_) co_return fail(errc::closed, "this node is stopping");
  auto at = options_.find(to);
  if (!at) co_return fail(errc::broker_not_available, fmt::format("broker {} isn't registered", to.value()));
  auto& connection = connections_[to];
  if (connection == nullptr) {
    connection =
        std::make_unique<lazy_connection>(world_, options_.connections, node_role::broker,
                                          peer::connection_options{.client_id = options_.client_id,
                                                                   .connect_timeout_ms = options_.connect_timeout_ms,
                                                                   .request_timeout_ms = options_.request_timeout_ms});
  }
  co_return co_await connection->to(*std::move(at));
}

void broker_link::drop_if(const std::function<bool(broker_id)>& is_gone) {
  for (auto& [id, connection] : connections_) {
    if (is_gone(id)) connection->drop();
  }
}

void broker_link::close() {
  closed_ = true;
  for (auto& [id, connection] : connections_) connection->close();
}

std::optional<rt::endpoint> endpoint_between_brokers(const shard& from, broker_id id) {
  const metadata::broker_registration* broker = from.image().find_broker(id);
  if (broker == nullptr) return std::nullopt;
  const auto* listener = broker->find_listener(from.config().inter_broker_listener());
  if (listener == nullptr) return std::nullopt;
  return rt::endpoint{listener->host, listener->port};
}

void drop_fenced_brokers(const shard& from, broker_link& link) {
  link.drop_if([&from](broker_id id) {
    const metadata::broker_registration* broker = from.image().find_broker(id);
    return broker == nullptr || broker->fenced;
  });
}

broker_link link_to_brokers(shard& from, std::string purpose) {
  return {from.world(),
          {.connections = from.owner().connections(),
           .client_id = fmt::format("{}-{}", purpose, from.owner().id().value()),
           .find = [&from](broker_id id) { return endpoint_between_brokers(from, id); }}};
}

}  // namespace moldau::broker
