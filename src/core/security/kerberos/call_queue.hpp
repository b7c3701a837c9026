#pragma once

#include <functional>
#include <memory>
#include <utility>

#include "core/rt/callback_list.hpp"
#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/result.hpp"

namespace moldau::security::kerberos {

/// Runs blocking calls of the Kerberos library on threads of its own, which exist only while there are calls.
///
/// A world's workers wouldn't do: a silent KDC would occupy them, and a shutdown would wait for it. A call can't be
/// cancelled, so its caller may leave it behind, and the call must own all that it uses. Any core may use a queue.
class call_queue {
 public:
  explicit call_queue(unsigned threads_max = 1);

  /// `cancelled` may be null; it belongs to `home`.
  /// Errors: the call's own, `timed_out`, `closed` when `cancelled` is called, and `network_exception` without a
  /// thread.
  template <typename T>
  [[nodiscard]] rt::task<result<T>> call(rt::world& home, rt::duration timeout, rt::callback_list* cancelled,
                                         std::function<result<T>()> blocking) {
    const auto outcome = std::make_shared<result<T>>();
    std::function<void()> job = [outcome, blocking = std::move(blocking)] { *outcome = blocking(); };
    const result<void> ran = co_await run(home, timeout, cancelled, std::move(job));
    if (!ran) co_return std::unexpected(ran.error());
    co_return std::move(*outcome);
  }

  /// Makes `exit` wait up to a second for running calls, before it finalizes the libraries that are loaded by now.
  static void finish_calls_at_exit();

 private:
  struct pending_call;
  struct shared_state;
  rt::task<result<void>> run(rt::world& home, rt::duration timeout, rt::callback_list* cancelled,
                             std::function<void()> job);

  std::shared_ptr<shared_state> state_;
};

}  // namespace moldau::security::kerberos
