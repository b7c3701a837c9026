#pragma once

#include <coroutine>
#include <string>
#include <utility>

#include "admin/copy/timing.hpp"
#include "client/await_on.hpp"
#include "core/base/assert.hpp"
#include "moldau/client/admin.hpp"

namespace moldau::copy {

/// Waits for the admin calls to one cluster. The reader and the applier are coroutines over a session, so they serve
/// both a mirror's event loop and a command's thread. The constructors' references must outlive it.
class session {
 public:
  /// The waits suspend, and resume on the world's core. `role` begins the error messages.
  session(client::admin& admin, rt::world& world, const std::string& role)
      : client_(&admin), world_(&world), prefix_(role + ": ") {}
  /// The waits block the thread. Run the tasks with `run_inline`.
  session(client::admin& admin, const timing& time) : client_(&admin), time_(&time) {}

  [[nodiscard]] client::admin& admin() const { return *client_; }
  /// "the source: ..."
  [[nodiscard]] error named(const error& why) const { return {why.code, prefix_ + why.message}; }

  template <typename T>
  [[nodiscard]] rt::task<result<T>> wait(async<T> call) const {
    if (time_ != nullptr) co_return time_->wait(std::move(call));
    auto out = co_await client::await_on(*world_, std::move(call));
    if (!out) co_return std::unexpected(named(out.error()));
    co_return out;
  }
  /// Waits for a call with several outcomes, and fails with the first failure among them.
  template <typename Outcomes>
  [[nodiscard]] rt::task<result<Outcomes>> wait_for_all(async<Outcomes> call) const {
    MOLDAU_CO_TRY_ASSIGN(Outcomes all, co_await wait(std::move(call)));
    for (const auto& [key, outcome] : all) {
      if (!outcome) co_return std::unexpected(named(outcome.error()));
    }
    co_return all;
  }

 private:
  client::admin* client_;
  rt::world* world_ = nullptr;
  const timing* time_ = nullptr;
  std::string prefix_;
};

/// Runs a task to its end on this thread. It must wait only through a blocking session.
template <typename T>
[[nodiscard]] T run_inline(rt::task<T> work) {
  const auto awaiter = std::move(work).operator co_await();
  const bool has_suspended = awaiter.await_suspend(std::noop_coroutine());
  MOLDAU_ASSERT(!has_suspended);
  return awaiter.await_resume();
}

}  // namespace moldau::copy
