#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "core/rt/callback_list.hpp"
#include "core/rt/event.hpp"
#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "core/security/kerberos/call_queue.hpp"
#include "core/security/kerberos/library.hpp"

namespace moldau::security::kerberos {

/// A client's tickets. The first login obtains the ticket-granting ticket, and a timer replaces it before it expires.
/// While the KDC is away, the tickets that are still valid go on serving.
///
/// Belongs to one core, and must be owned by a `shared_ptr`.
/// Errors: those of library.hpp, and `closed`. A KDC that is too slow gives `network_exception`.
class ticket_source : public std::enable_shared_from_this<ticket_source> {
 public:
  ticket_source(rt::world& home, settings chosen);

  /// Begins a login at the broker on `host`.
  [[nodiscard]] rt::task<result<opened_context>> initiate_at(std::string host);
  [[nodiscard]] rt::task<result<void>> verify_server(std::shared_ptr<security_context> context, std::string reply);
  /// A login has failed after it sent its ticket, perhaps because the broker has a new key. The next login gets new
  /// tickets, at most once in `relogin_interval_min_ms`.
  void note_rejection();
  /// Ends all waits, now and later, with `errc::closed`.
  void close();

 private:
  [[nodiscard]] bool has_valid_ticket() const;
  rt::task<result<std::shared_ptr<const ticket>>> current_ticket();
  void start_refresh();
  static rt::task<void> refresh(std::shared_ptr<ticket_source> self);
  /// Does nothing if another refresh has ended meanwhile.
  static rt::task<void> refresh_later(std::weak_ptr<ticket_source> source, rt::world& home, std::int64_t delay_ms,
                                      std::uint64_t after_refreshes);
  [[nodiscard]] std::int64_t refresh_delay_ms();

  rt::world& home_;
  const settings settings_;
  call_queue granting_calls_;
  /// By host, so that a wait for one broker's ticket doesn't delay logins whose tickets are at hand.
  std::map<std::string, call_queue> service_calls_;
  /// For the calls that never ask the KDC.
  call_queue local_calls_;
  rt::callback_list on_close_;

  std::shared_ptr<const ticket> current_;
  /// The last refresh's error; none if it succeeded.
  std::optional<error> failure_;
  std::uint64_t refreshes_ = 0;
  std::int64_t backoff_ms_ = 0;
  rt::time_point next_attempt_{};
  rt::time_point next_relogin_{};
  bool was_rejected_ = false;
  bool is_refreshing_ = false;
  bool is_closed_ = false;
  rt::event refreshed_;
};

}  // namespace moldau::security::kerberos
