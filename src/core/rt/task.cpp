#include "core/rt/task.hpp"

namespace moldau::rt::detail {

void task_promise_base::unhandled_exception() noexcept {
  failure = std::current_exception();
}

void task_promise_base::rethrow() const {
  std::rethrow_exception(failure);
}

}  // namespace moldau::rt::detail
