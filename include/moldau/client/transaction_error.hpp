#pragma once

#include <chrono>
#include <coroutine>
#include <cstdint>
#include <expected>
#include <stop_token>
#include <utility>

#include "moldau/core/async.hpp"
#include "moldau/core/result.hpp"

namespace moldau::client {

/// The caller's next step after a transactional call has failed.
enum class recovery : std::uint8_t {
  retry,    ///< Repeat the same call. The producer keeps working on it meanwhile.
  abort,    ///< The transaction can't commit. Abort it; then the producer can begin another.
  give_up,  ///< Close the producer. If it was fenced, another instance has taken over its transactional id.
};

/// An `error` that says how to go on. `code` is the cause, such as `producer_fenced` or `illegal_generation`.
struct transaction_error : error {
  client::recovery recovery = recovery::give_up;
  /// The transaction may have committed, or may still commit. Only a repeated `commit` can tell. After `give_up`,
  /// initialise a new producer with the same id, which ends the transaction, and read the committed offsets.
  bool outcome_unknown = false;

  friend bool operator==(const transaction_error&, const transaction_error&) = default;
};

/// Converts to `result<T>`, and works with `MOLDAU_TRY`.
template <typename T = void>
using transaction_result = std::expected<T, transaction_error>;

/// An `async` whose error is a `transaction_error`. Take it once, with `get`, `then` or `co_await`.
///
/// A call that `within` or `stopped_by` ends fails with `recovery::retry`, and the producer keeps working on it.
template <typename T = void>
class [[nodiscard]] transaction_call {
 public:
  /// `may_commit`: whether an interrupted call leaves the transaction's outcome unknown.
  transaction_call(async<transaction_result<T>> inner, bool may_commit)
      : inner_(std::move(inner)), may_commit_(may_commit) {}

  template <typename Rep, typename Period>
  transaction_call within(std::chrono::duration<Rep, Period> time) && {
    return {std::move(inner_).within(time), may_commit_};
  }
  transaction_call stopped_by(const std::stop_token& token) && {
    return {std::move(inner_).stopped_by(token), may_commit_};
  }

  [[nodiscard]] transaction_result<T> get() { return flatten(inner_.get(), may_commit_); }
  /// Calls `handler` with the `transaction_result<T>`.
  template <typename Handler>
  void then(Handler handler) && {
    std::move(inner_).then([handler = std::move(handler), may_commit = may_commit_](auto outcome) mutable {
      handler(flatten(std::move(outcome), may_commit));
    });
  }
  auto operator co_await() && {
    struct awaiter {
      decltype(std::declval<async<transaction_result<T>>>().operator co_await()) inner;
      bool may_commit;

      awaiter(async<transaction_result<T>> of, bool commits)
          : inner(std::move(of).operator co_await()), may_commit(commits) {}
      bool await_ready() { return inner.await_ready(); }
      bool await_suspend(std::coroutine_handle<> waiting) { return inner.await_suspend(waiting); }
      transaction_result<T> await_resume() { return flatten(inner.await_resume(), may_commit); }
    };
    return awaiter(std::move(inner_), may_commit_);
  }

  /// The plain `async`, for code that waits for any kind of call. Its outer error says that the wait has ended, the
  /// inner one that the call has failed: check both, or pass the value to `flatten`.
  [[nodiscard]] async<transaction_result<T>> nested() && { return std::move(inner_); }

  [[nodiscard]] static transaction_result<T> flatten(result<transaction_result<T>> outcome, bool may_commit) {
    if (outcome) return *std::move(outcome);
    const recovery next = outcome.error().code == errc::closed ? recovery::give_up : recovery::retry;
    return std::unexpected(transaction_error{std::move(outcome).error(), next, may_commit});
  }

 private:
  async<transaction_result<T>> inner_;
  bool may_commit_;
};

}  // namespace moldau::client
