#include "server/broker/wiring/broker_watch.hpp"

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <vector>

#include "server/metadata/controller.hpp"

namespace moldau::broker {
namespace {

/// A port that refuses says so within a round trip.
constexpr std::int64_t watch_connect_timeout_ms = 250;
/// A full backlog may refuse, too.
constexpr int refusals_needed = 3;
constexpr auto between_refusals = std::chrono::milliseconds(20);
/// Before a broker is connected to again that lives, or can't be reached.
constexpr auto between_connections = std::chrono::milliseconds(500);
/// For so long after a connection's end, refusals count. That covers the election of another controller.
constexpr auto refusals_count_for = std::chrono::seconds(3);
/// A secure listener closes connections that don't log in, which would look like the end of its process. So they are
/// replaced before that.
constexpr auto renewal_interval = std::chrono::seconds(5);
constexpr std::int64_t renewal_timeout_ms = 1'000;

/// Transports have one code for all failures to connect. An unreachable host, or a lack of descriptors here, says
/// nothing about the broker's process.
bool is_connection_refused(const error& why) {
  return why.code == errc::network_exception && why.message.ends_with("onnection refused");
}

}  // namespace

void broker_watch::look() {
  if (std::exchange(was_active_, metadata_.leads()) != metadata_.leads()) wake_.notify_all();
  if (stopping_ || metadata_.image() == nullptr) return;
  const auto image = metadata_.image();
  for (const auto& [id, broker] : *image->brokers) {
    if (id == self_ || broker->fenced) continue;
    const auto [known, is_new] = watched_.try_emplace(id);
    if (is_new) {
      known->second.epoch = broker->epoch;
      running_.spawn(watch(id, broker->epoch));
    } else if (known->second.epoch != broker->epoch && known->second.connection != nullptr) {
      // The broker has restarted. The next call watches its new process.
      known->second.connection->close();
    }
  }
}

bool broker_watch::is_due(broker_id id, std::int64_t epoch) const {
  if (stopping_) return false;
  const metadata::broker_registration* broker = metadata_.image()->find_broker(id);
  return broker != nullptr && broker->epoch == epoch && !broker->fenced;
}

rt::task<void> broker_watch::pause(rt::duration time) {
  const rt::time_point until = world_.now() + time;
  const bool was_active = metadata_.leads();
  const auto timer = world_.post_at(until, [this] { wake_.notify_all(); });
  while (!stopping_ && world_.now() < until && (was_active || !metadata_.leads())) co_await wake_.wait();
}

rt::task<void> broker_watch::watch(broker_id id, std::int64_t epoch) {
  while (is_due(id, epoch)) {
    connection_ptr connection = co_await connect(id, epoch);
    for (bool was_brief = false; connection != nullptr && is_due(id, epoch);) {
      const rt::endpoint address = connection->remote();
      const rt::time_point since = world_.now();
      co_await hold(id, std::move(connection));
      // A proxy may accept and close at once, again and again.
      const bool is_brief = world_.now() - since < between_connections;
      if (std::exchange(was_brief, is_brief) && is_brief) co_await pause(between_connections);
      connection = co_await reconnect(id, epoch, address);
    }
    co_await pause(between_connections);
  }
  watched_.erase(id);
}

rt::task<broker_watch::connection_ptr> broker_watch::connect(broker_id id, std::int64_t epoch) {
  // A controller without the broker role doesn't know which listener brokers use among each other.
  std::vector<metadata::listener> listeners;
  for (const metadata::listener& at : metadata_.image()->find_broker(id)->listeners) {
    listeners.insert(at.name == factory_->listener_of(node_role::broker) ? listeners.begin() : listeners.end(), at);
  }
  for (const metadata::listener& at : listeners) {
    auto made =
        co_await factory_->open_idle(world_, at.name, {.host = at.host, .port = at.port}, watch_connect_timeout_ms);
    if (made) {
      watched_[id].listener = at.name;
      co_return *std::move(made);
    }
    if (!is_due(id, epoch)) break;
  }
  co_return nullptr;
}

rt::task<void> broker_watch::hold(broker_id id, connection_ptr connection) {
  connection_ptr& held = watched_[id].connection;
  held = std::move(connection);
  std::array<std::byte, 64> ignored{};
  const rt::endpoint address = held->remote();
  const std::int64_t epoch = watched_[id].epoch;
  const bool needs_renewal =
      std::ranges::any_of(metadata_.image()->find_broker(id)->listeners,
                          [](const metadata::listener& at) { return at.security_protocol != 0; });
  while (true) {
    bool is_renewal = false;
    std::unique_ptr<rt::timer> renewal;
    if (needs_renewal) {
      renewal = world_.post_at(world_.now() + renewal_interval, [&] {
        is_renewal = true;
        held->close();
      });
    }
    const auto got = co_await held->read_some(ignored);
    renewal.reset();
    if (got && *got > 0) continue;
    if (!is_renewal) break;
    auto next = co_await factory_->open_idle(world_, watched_[id].listener, address, renewal_timeout_ms);
    if (!next || !is_due(id, epoch)) break;
    held = *std::move(next);
  }
  held.reset();
  // The broker's next heartbeat takes this back.
  static_cast<void>(metadata_.tell([&](metadata::controller& controller, std::int64_t) {
    controller.broker_disconnected(id);
    return metadata::outcome<bool>{};
  }));
}

rt::task<broker_watch::connection_ptr> broker_watch::reconnect(broker_id id, std::int64_t epoch, rt::endpoint address) {
  const rt::time_point until = world_.now() + refusals_count_for;
  for (int refusals = 0; is_due(id, epoch) && world_.now() < until;) {
    auto made = co_await factory_->open_idle(world_, watched_[id].listener, address, watch_connect_timeout_ms);
    if (made) co_return *std::move(made);
    refusals = is_connection_refused(made.error()) ? refusals + 1 : 0;
    if (refusals >= refusals_needed && is_due(id, epoch) && metadata_.leads()) {
      const auto fenced = metadata_.tell([&](metadata::controller& controller, std::int64_t now_ms) {
        return controller.broker_died(id, epoch, now_ms);
      });
      if (fenced && *fenced) {
        world_.log().named("controller").warn("broker {} is gone: nothing listens at its port any more", id.value());
      }
      break;
    }
    co_await pause(refusals > 0 && refusals < refusals_needed ? between_refusals : between_connections);
  }
  co_return nullptr;
}

rt::task<void> broker_watch::stop() {
  stopping_ = true;
  wake_.notify_all();
  std::vector<broker_id> ids;
  ids.reserve(watched_.size());
  for (const auto& [id, one] : watched_) ids.push_back(id);
  // Closing may resume a watch, which then leaves the map.
  for (const broker_id id : ids) {
    const auto found = watched_.find(id);
    if (found != watched_.end() && found->second.connection != nullptr) found->second.connection->close();
  }
  co_await running_.drained();
}

}  // namespace moldau::broker
