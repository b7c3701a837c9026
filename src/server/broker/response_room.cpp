#include "server/broker/response_room.hpp"

#include <coroutine>

#include "server/broker/shard.hpp"

namespace moldau::broker {
namespace {

/// About a millisecond's work.
constexpr std::size_t turn_bytes = 64U * 1024;

/// What is queued on this core already goes first.
struct others_turn {
  rt::world& on;
  bool await_ready() const noexcept { return false; }
  void await_suspend(std::coroutine_handle<> waiting) const {
    on.post([waiting] { waiting.resume(); });
  }
  void await_resume() const noexcept {}
};

}  // namespace

rt::task<bool> response_room::take(std::size_t bytes) {
  if (what_.peer->gone && taken_bytes_ + bytes >= large_response_bytes) what_.is_abandoned = true;
  if (is_full_ || what_.is_abandoned || bytes > at_.response_bytes_max() - taken_bytes_) {
    is_full_ = true;
    co_return false;
  }
  taken_bytes_ += bytes;
  since_turn_bytes_ += bytes;
  if (taken_bytes_ < large_response_bytes) {
    // A group's offsets don't wait for somebody's large answer.
    at_.answers().charge(bytes, what_.answer_memory);
  } else {
    co_await wait_for_memory(at_, what_, bytes);
  }
  if (since_turn_bytes_ >= turn_bytes) {
    since_turn_bytes_ = 0;
    co_await others_turn{at_.world()};
  }
  co_return true;
}

rt::task<bool> response_room::take(std::size_t bytes, std::string_view name) {
  if (!names_.insert(name).second) repeated_bytes_ += bytes;
  if (repeated_bytes_ > at_.expanded_bytes_max() / at_.world().core_count()) is_full_ = true;
  return take(bytes);
}

rt::task<void> wait_for_memory(shard& at, request& what, std::size_t bytes) {
  if (!at.answers().try_grow(bytes, what.answer_memory)) co_await at.answers().grow(bytes, what.answer_memory);
}

}  // namespace moldau::broker
