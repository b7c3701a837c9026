#pragma once

#include <cstddef>
#include <set>
#include <string_view>

#include "core/rt/task.hpp"
#include "server/broker/request.hpp"

namespace moldau::broker {

class shard;

/// The memory of an answer that may be many times larger than what asks for it, as a request may name the same thing
/// again and again. What is put into the answer is charged to the core's memory for answers, for which it waits; and
/// others get their turn in between.
///
///     response_room room(at, what);
///     for (const auto& wanted : message.resources) {
///       if (!co_await room.take(size)) { … refuse this and the rest with `response_room::refusal` … }
class response_room {
 public:
  static constexpr std::string_view refusal =
      "The response would be too large for socket.request.max.bytes or moldau.memory.bytes: ask for less at a time.";

  response_room(shard& at, request& what) : at_(at), what_(what) {}

  /// Takes `bytes` more. False, from then on always, if the answer would become larger than one may be. Also false for
  /// a large one if the connection is ending; the request is then abandoned.
  [[nodiscard]] rt::task<bool> take(std::size_t bytes);
  /// The same for the entry `name`, which outlives this object. Repeated entries get only this core's share
  /// of the limit, because every core may be making such a response.
  [[nodiscard]] rt::task<bool> take(std::size_t bytes, std::string_view name);

 private:
  shard& at_;
  request& what_;
  std::size_t taken_bytes_ = 0;
  /// Since others last had their turn.
  std::size_t since_turn_bytes_ = 0;
  std::set<std::string_view> names_;
  std::size_t repeated_bytes_ = 0;
  bool is_full_ = false;
};

/// Waits for as much of the core's memory for answers as `bytes` more of a request's answer take.
[[nodiscard]] rt::task<void> wait_for_memory(shard& at, request& what, std::size_t bytes);

}  // namespace moldau::broker
