#include "client/consumer/listener_scope.hpp"

#include <chrono>
#include <cstdint>
#include <functional>
#include <utility>

namespace moldau::client {
namespace {

const void*& listener_owner() {
  thread_local const void* owner = nullptr;
  return owner;
}

class outside_listener final : public detail::client_thread {
 public:
  outside_listener(const void* owner, std::shared_ptr<detail::client_thread> home)
      : owner_(owner), home_(std::move(home)) {}

  bool may_wait() override { return !listener_scope::is_active(owner_) && home_->may_wait(); }
  std::uint64_t call_after(std::chrono::nanoseconds time, std::move_only_function<void()> what) override {
    return home_->call_after(time, std::move(what));
  }
  void forget(std::uint64_t number) override { home_->forget(number); }

 private:
  const void* owner_;
  std::shared_ptr<detail::client_thread> home_;
};

}  // namespace

listener_scope::listener_scope(const void* owner) : outer_(std::exchange(listener_owner(), owner)) {}

listener_scope::~listener_scope() {
  listener_owner() = outer_;
}

bool listener_scope::is_active(const void* owner) {
  return listener_owner() == owner;
}

std::shared_ptr<detail::client_thread> listener_scope::refusing_waits(const void* owner,
                                                                      std::shared_ptr<detail::client_thread> home) {
  return std::make_shared<outside_listener>(owner, std::move(home));
}

}  // namespace moldau::client
