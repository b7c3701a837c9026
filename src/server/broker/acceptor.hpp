#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/base/log.hpp"
#include "core/rt/event.hpp"
#include "core/rt/spawn.hpp"
#include "core/rt/transport.hpp"
#include "core/rt/world.hpp"

namespace moldau::broker {

/// Limits on how many connections there are, asked anew for each: they may change at run time.
struct accept_limits {
  /// `max.connections`.
  std::function<std::int64_t()> connections_max;
  /// `listener.name.<listener>.max.connections`.
  std::function<std::int64_t(std::string_view listener)> per_listener_max;
  /// `max.connections.per.ip` and its overrides.
  std::function<std::int64_t(std::string_view host)> per_host_max;
  /// `max.connection.creation.rate`: new ones in a second.
  std::function<std::int64_t()> rate_max;
  /// `listener.name.<listener>.max.connection.creation.rate`.
  std::function<std::int64_t(std::string_view listener)> per_listener_rate_max;

  // These may be empty.
  /// Whether the listener is the brokers' own, and so exempt from the limits of the whole broker.
  std::function<bool(std::string_view listener)> is_protected = {};
  /// Counts a connection against its address's quota. Unless that gives zero, it is held for so long and then closed.
  std::function<rt::duration(std::string_view listener, std::string_view host)> charge_host = {};
  /// Whether a new connection must wait because so many of the listener's haven't logged in yet.
  std::function<bool(std::string_view listener)> has_too_many_logins = {};
  /// Closes a connection whose login is overdue: of that listener, or of any if it is empty. Returns when to try again.
  std::function<std::optional<rt::time_point>(std::string_view listener)> make_room = {};
};

/// Accepts on every listener and deals the connections out to the cores in turn. Lives on core 0.
///
/// As in Kafka, one connection too many of a host is closed, and one too many of the broker or of a listener, or one
/// that comes too soon (KIP-612), waits for its turn, with those behind it in the backlog. The controller's listeners
/// take no part in that: a broker full of clients must still be reached by its quorum.
class acceptor {
 public:
  /// Hands a connection to a core; called on core 0. Whoever serves it calls `released` on core 0 when it is gone.
  using hand_over =
      std::function<void(unsigned core, std::unique_ptr<rt::connection> socket, const std::string& listener)>;

  acceptor(rt::world& world, accept_limits limits, rt::socket_buffers buffers, hand_over serve);

  /// Binds. Errors: the address is in use or isn't ours; the message names listener and address.
  [[nodiscard]] result<rt::endpoint> listen(const std::string& listener, const rt::endpoint& at, bool limited = true);
  /// Starts to accept on what is bound: on the limited listeners, or on the others.
  void start(bool limited);
  /// Frees a listener's port. A connection that was waiting for its turn is still handed over.
  void close(std::string_view listener);
  /// Forgets a closed listener. False while it still has a connection, or may hand one over.
  [[nodiscard]] bool try_forget(std::string_view listener);
  /// Binds an address for as long as the result lives, and accepts nothing on it. Errors: as `listen`.
  [[nodiscard]] result<std::unique_ptr<rt::listener>> try_bind(const std::string& listener, const rt::endpoint& at);
  void released(const std::string& host, const std::string& listener);
  /// Whoever waits for a slot looks again.
  void limits_changed() { changed_.notify_all(); }
  rt::task<void> stop();

  /// On the listeners that are limited.
  [[nodiscard]] std::int64_t connections() const { return connections_; }
  /// How many were turned away because of a limit.
  [[nodiscard]] std::uint64_t refused() const { return refused_; }

 private:
  /// Gives connections their turns, no more than a rate allows.
  class pace {
   public:
    /// When the one that comes now has its turn; that may be over already.
    [[nodiscard]] rt::time_point next(rt::time_point now, std::int64_t per_second);

   private:
    rt::time_point taken_until_{};
  };
  struct bound {
    std::string listener;
    std::unique_ptr<rt::listener> socket;
    bool limited = true;
    bool is_accepting = false;
    bool is_closed = false;
    std::int64_t connections = 0;
    pace turns{};
  };
  [[nodiscard]] bool is_full(const bound& on) const;
  [[nodiscard]] bool is_listener_full(const bound& on) const;
  [[nodiscard]] bool is_protected(const bound& on) const;
  rt::task<void> await_room(const bound& on);
  /// Closes the connection after `delay`, so that its client doesn't come back at once.
  void close_later(std::unique_ptr<rt::connection> socket, rt::duration delay);
  rt::task<void> await_turn(bound& on);
  rt::task<void> accept_loop(bound& from);

  rt::world& world_;
  accept_limits limits_;
  rt::socket_buffers buffers_;
  hand_over serve_;
  std::vector<std::unique_ptr<bound>> bound_;
  std::map<std::string, std::int64_t, std::less<>> per_host_;
  std::int64_t connections_ = 0;
  pace turns_;
  struct throttled_connection {
    std::unique_ptr<rt::connection> socket;
    std::unique_ptr<rt::timer> closing;
  };
  std::list<throttled_connection> throttled_;
  std::uint64_t refused_ = 0;
  unsigned next_core_ = 0;
  rt::event changed_;
  bool stopping_ = false;
  rt::gate running_;
};

}  // namespace moldau::broker
