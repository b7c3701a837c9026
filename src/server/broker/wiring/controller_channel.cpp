#include "server/broker/wiring/controller_channel.hpp"

#include <algorithm>

namespace moldau::broker {
namespace {

/// A controller that has just been elected isn't active yet.
constexpr auto ask_again_after = std::chrono::milliseconds(50);
/// A node that is gone without a word is found out this soon.
constexpr std::int64_t controller_connect_timeout_ms = 2'000;
/// A connection that was for one CreateTopics needn't stay.
constexpr std::int64_t controller_idle_max_ms = 60'000;

}  // namespace

controller_channel::controller_channel(rt::world& world, metadata_service& metadata,
                                       std::shared_ptr<const connection_factory> factory, std::string client_id)
    : world_(world), metadata_(metadata), factory_(std::move(factory)), client_id_(std::move(client_id)) {}

bool controller_channel::is_worth_another_try(const error& why) {
  switch (why.code) {
    case errc::not_controller:
    case errc::closed:
    case errc::network_exception:
    case errc::timed_out:
    case errc::malformed:
      return true;
    default:
      return false;
  }
}

rt::task<bool> controller_channel::wait_to_ask_again(rt::time_point deadline) {
  if (closed_ || world_.now() >= deadline) co_return false;
  const auto timer = world_.post_at(std::min(deadline, world_.now() + ask_again_after), [this] { news_.notify_all(); });
  co_await news_.wait();
  co_return !closed_;
}

rt::task<result<std::shared_ptr<peer::connection>>> controller_channel::connect(std::int16_t api_key) {
  if (closed_) co_return fail(errc::closed, "this node is stopping");
  const auto at = metadata_.leader_endpoint();
  if (!at) co_return fail(errc::not_controller, "the metadata quorum has no leader at present");
  auto& connection = connections_[api_key];
  if (connection == nullptr) {
    connection =
        std::make_unique<lazy_connection>(world_, factory_, node_role::controller,
                                          peer::connection_options{.client_id = client_id_,
                                                                   .connect_timeout_ms = controller_connect_timeout_ms,
                                                                   .idle_max_ms = controller_idle_max_ms});
  }
  co_return co_await connection->to(*at);
}

void controller_channel::leader_changed() {
  const auto at = metadata_.leader_endpoint();
  for (auto& [api_key, connection] : connections_) {
    // One that hangs would be waited for to the end.
    if (!at || !connection->is_to(*at)) connection->drop();
  }
  news_.notify_all();
}

void controller_channel::close() {
  closed_ = true;
  news_.notify_all();
  for (auto& [api_key, connection] : connections_) connection->close();
}

}  // namespace moldau::broker
