#include "server/broker/acceptor.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

namespace moldau::broker {
namespace {

/// How long to leave the queue alone after an accept that failed for want of descriptors.
constexpr auto exhausted_pause = std::chrono::milliseconds(100);
constexpr auto accept_warning_interval = std::chrono::seconds(10);
/// After so many accepts the core's other work gets its turn.
constexpr unsigned accepts_in_a_row = 16;
/// After a quiet time, as many connections come at once as the rate allows in this. Kafka counts over it by default.
constexpr auto burst = std::chrono::seconds(10);
/// Further connections above their quota are closed at once, so that they can't use up the descriptors.
constexpr std::size_t throttled_connections_max = 128;

}  // namespace

acceptor::acceptor(rt::world& world, accept_limits limits, rt::socket_buffers buffers, hand_over serve)
    : world_(world), limits_(std::move(limits)), buffers_(buffers), serve_(std::move(serve)) {}

result<std::unique_ptr<rt::listener>> acceptor::try_bind(const std::string& listener, const rt::endpoint& at) {
  auto socket = world_.net().listen(at, buffers_);
  if (!socket) {
    return fail(socket.error().code, fmt::format("cannot listen on {} ({}): {}. Change `listeners`, or stop what "
                                                 "listens there.",
                                                 at.to_string(), listener, socket.error().message));
  }
  return socket;
}

result<rt::endpoint> acceptor::listen(const std::string& listener, const rt::endpoint& at, bool limited) {
  auto socket = try_bind(listener, at);
  if (!socket) return std::unexpected<error>(std::move(socket).error());
  rt::endpoint local = (*socket)->local();
  bound_.push_back(
      std::make_unique<bound>(bound{.listener = listener, .socket = *std::move(socket), .limited = limited}));
  return local;
}

void acceptor::start(bool limited) {
  for (auto& from : bound_) {
    if (from->limited != limited || from->is_closed || std::exchange(from->is_accepting, true)) continue;
    running_.spawn([](acceptor& self, bound& on) -> rt::task<void> {
      co_await self.accept_loop(on);
      on.is_accepting = false;
    }(*this, *from));
  }
}

void acceptor::close(std::string_view listener) {
  for (const auto& on : bound_) {
    if (on->listener != listener || std::exchange(on->is_closed, true)) continue;
    // Its last connections count toward no limit, so the one that waits for a slot doesn't hold up the removal.
    if (std::exchange(on->limited, false)) connections_ -= on->connections;
    on->socket->close();
  }
  changed_.notify_all();
}

bool acceptor::try_forget(std::string_view listener) {
  return std::erase_if(bound_, [&](const auto& on) {
           return on->listener == listener && on->is_closed && !on->is_accepting && on->connections == 0;
         }) > 0;
}

rt::task<void> acceptor::accept_loop(bound& from) {
  rt::time_point warning_due = world_.now();
  for (unsigned accepts = 1; !stopping_; ++accepts) {
    // An accept suspends only when nobody waits in the backlog, and after a restart all clients do.
    if (accepts % accepts_in_a_row == 0) co_await world_.sleep_for(rt::duration::zero());
    auto socket = co_await from.socket->accept();
    if (!socket) {
      if (stopping_ || socket.error().code == errc::closed) co_return;
      if (world_.now() >= warning_due) {
        warning_due = world_.now() + accept_warning_interval;
        world_.log().warn("cannot accept on {}: {}", from.listener, socket.error().message);
      }
      if (limits_.make_room) limits_.make_room({});
      co_await world_.sleep_for(exhausted_pause);
      continue;
    }
    const std::string host = (*socket)->remote().host;
    // Before its turn: a refused connection takes none of the broker's rate.
    const rt::duration delay =
        from.limited && limits_.charge_host ? limits_.charge_host(from.listener, host) : rt::duration::zero();
    if (delay > rt::duration::zero()) {
      close_later(*std::move(socket), delay);
      continue;
    }
    if (from.limited) co_await await_turn(from);
    if (stopping_) co_return;
    auto& of_host = per_host_[host];
    if (from.limited && of_host >= limits_.per_host_max(host)) {
      ++refused_;
      if (of_host == 0) per_host_.erase(host);
      continue;
    }
    ++of_host;
    if (is_full(from)) co_await await_room(from);
    if (stopping_) co_return;
    if (from.limited) ++connections_;
    ++from.connections;
    serve_(next_core_, *std::move(socket), from.listener);
    next_core_ = (next_core_ + 1) % world_.core_count();
  }
}

rt::time_point acceptor::pace::next(rt::time_point now, std::int64_t per_second) {
  // As in Kafka, a rate of 0 still lets one through each second.
  const rt::duration each = rt::duration(std::chrono::seconds(1)) / std::max<std::int64_t>(per_second, 1);
  taken_until_ = std::max(taken_until_, now) + each;
  return taken_until_ - burst;
}

rt::task<void> acceptor::await_turn(bound& on) {
  const rt::time_point now = world_.now();
  const rt::time_point turn = std::max(is_protected(on) ? now : turns_.next(now, limits_.rate_max()),
                                       on.turns.next(now, limits_.per_listener_rate_max(on.listener)));
  if (turn <= now) co_return;
  bool come = false;
  const auto timer = world_.post_at(turn, [&] {
    come = true;
    changed_.notify_all();
  });
  while (!come && !stopping_) co_await changed_.wait();
}

bool acceptor::is_full(const bound& on) const {
  return is_listener_full(on) || (on.limited && connections_ >= limits_.connections_max() && !is_protected(on));
}

bool acceptor::is_listener_full(const bound& on) const {
  return (on.limited && on.connections >= limits_.per_listener_max(on.listener)) ||
         (limits_.has_too_many_logins && limits_.has_too_many_logins(on.listener));
}

bool acceptor::is_protected(const bound& on) const {
  return limits_.is_protected && limits_.is_protected(on.listener);
}

rt::task<void> acceptor::await_room(const bound& on) {
  while (is_full(on) && !stopping_) {
    const std::string_view scope = is_listener_full(on) ? std::string_view(on.listener) : std::string_view();
    const auto retry = limits_.make_room ? limits_.make_room(scope) : std::nullopt;
    if (!is_full(on)) break;
    const auto timer = retry ? world_.post_at(*retry, [this] { changed_.notify_all(); }) : nullptr;
    co_await changed_.wait();
  }
}

void acceptor::close_later(std::unique_ptr<rt::connection> socket, rt::duration delay) {
  if (stopping_ || throttled_.size() >= throttled_connections_max) return;
  const auto held = throttled_.insert(throttled_.end(), {.socket = std::move(socket), .closing = nullptr});
  held->closing = world_.post_at(world_.now() + delay, [this, held] { throttled_.erase(held); });
}

void acceptor::released(const std::string& host, const std::string& listener) {
  if (const auto found = per_host_.find(host); found != per_host_.end() && --found->second == 0) per_host_.erase(found);
  for (const auto& on : bound_) {
    if (on->listener != listener) continue;
    --on->connections;
    if (on->limited) --connections_;
  }
  changed_.notify_all();
}

rt::task<void> acceptor::stop() {
  stopping_ = true;
  throttled_.clear();
  changed_.notify_all();
  for (auto& from : bound_) from->socket->close();
  co_await running_.drained();
}

}  // namespace moldau::broker
