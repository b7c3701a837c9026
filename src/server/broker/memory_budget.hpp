#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <utility>

#include "core/rt/completion.hpp"
#include "core/rt/task.hpp"

namespace moldau::broker {

/// A core's share of `queued.max.request.bytes`: connections take from it as a request's body comes in, and give back
/// when it is answered. What the request takes once it is decoded is charged as well.
///
/// A request begins while anything is left, and takes more as its bytes come: what a client merely claims costs nobody
/// anything. So that requests which have begun don't wait for one another, one at a time borrows what isn't there; that
/// is also how one larger than the whole budget gets through. A part is set aside for small requests: a few large ones
/// that come in slowly mustn't keep a heartbeat out. At the rest small and large ones take turns, or else a few
/// producers with many small requests on their way would keep every large one out.
///
/// Produces hold their memory until they are replicated. So the large requests of replication have a `reserve`, which
/// works in the same way, and which no produce can take.
class memory_budget {
 public:
  /// What one request holds.
  struct share {
    std::size_t bytes = 0;
    /// Of these, what came from the part for small requests.
    std::size_t set_aside_bytes = 0;
    bool borrows = false;
    /// It borrows as the newest request; see `expect_stalls`.
    bool overtakes = false;
    /// The budget that `take` has served it from, and that all later calls go to.
    memory_budget* source = nullptr;
    /// Higher for a request that began later.
    std::uint64_t number = 0;
    std::size_t request_bytes = 0;
  };
  static constexpr std::size_t small_request_bytes = std::size_t{64} * 1024;
  /// A length that a peer claims is believed only this far before its bytes arrive.
  static constexpr std::size_t trusted_length_bytes = std::size_t{1024} * 1024;

  explicit memory_budget(std::size_t limit_bytes)
      : limit_(static_cast<std::ptrdiff_t>(limit_bytes)), left_(limit_), set_aside_(limit_bytes / 8) {}

  /// A quarter on top of the limit.
  [[nodiscard]] memory_budget& reserve() {
    if (reserve_ == nullptr) reserve_ = std::make_unique<memory_budget>(static_cast<std::size_t>(limit_ / 4) + 1);
    return *reserve_;
  }
  /// Turn it on while clients stall in requests. A stall shows only while its request is being read, so a request then
  /// gets its whole trusted length at once, and doesn't wait again with memory in hand. The newest request may also
  /// borrow, so that a healthy client needn't wait behind a line of stalled ones.
  void expect_stalls(bool is_on) {
    expects_stalls_ = is_on;
    if (reserve_ != nullptr) reserve_->expect_stalls(is_on);
  }

  /// `listener` is called whenever a request begins to wait.
  void on_wait(std::function<void()> listener) { on_wait_ = std::move(listener); }

  /// For a request of `request_bytes` that begins: waits until something is left, small and large ones in a line each;
  /// then takes `bytes`, all of a small one.
  rt::task<void> take(std::size_t request_bytes, std::size_t bytes, share& of) {
    const bool is_small = request_bytes <= small_request_bytes;
    if (is_small) bytes = request_bytes;
    of.source = this;
    of.number = ++requests_;
    of.request_bytes = request_bytes;
    if (left_ > 0 && beginning_.empty() && small_.empty()) {
      grant(bytes, of);
    } else if (is_small && small_.empty() && bytes <= set_aside_) {
      charge_set_aside(bytes, of);
    } else {
      co_await wait_in(is_small ? small_ : beginning_, bytes, of);
    }
  }
  /// For one that has begun: takes `bytes` more at once, if it may.
  [[nodiscard]] bool try_grow(std::size_t bytes, share& of) {
    if (!of.borrows && !of.overtakes && (left_ <= 0 || !growing_.empty())) {
      if (is_borrowed_) return false;
      is_borrowed_ = of.borrows = true;
    }
    grant(bytes, of);
    return true;
  }
  /// The same, but waits until it may, before those that begin. Nothing may move `of` meanwhile.
  rt::task<void> grow(std::size_t bytes, share& of) { co_await wait_in(growing_, bytes, of); }
  /// Takes without waiting.
  void charge(std::size_t bytes, share& of) {
    if (of.source != nullptr && of.source != this) return of.source->charge(bytes, of);
    of.bytes += bytes;
    left_ -= static_cast<std::ptrdiff_t>(bytes);
  }
  /// Gives back all. Those whose turn it is run inside this call.
  void give_back(share of) {
    if (of.source != nullptr && of.source != this) return of.source->give_back(of);
    left_ += static_cast<std::ptrdiff_t>(of.bytes - of.set_aside_bytes);
    set_aside_ += of.set_aside_bytes;
    if (of.borrows) is_borrowed_ = false;
    if (of.overtakes) is_overtaken_ = false;
    // They may give back in their turn: that is left to the outermost call, as there may be thousands of them.
    if (std::exchange(waking_, true)) return;
    while (true) {
      if (!growing_.empty() && (left_ > 0 || !is_borrowed_)) {
        if (left_ <= 0) is_borrowed_ = growing_.front()->of.borrows = true;
        wake(growing_);
      } else if (!beginning_.empty() && left_ > 0 && (is_large_next_ || small_.empty())) {
        is_large_next_ = false;
        wake(beginning_);
      } else if (!small_.empty() && left_ > 0) {
        is_large_next_ = true;
        wake(small_);
      } else if (!small_.empty() && small_.front()->bytes <= set_aside_) {
        wake(small_, true);
      } else if (!expects_stalls_ || is_overtaken_ || !wake_newest()) {
        break;
      }
    }
    waking_ = false;
  }
  /// Whether more than half is left.
  [[nodiscard]] bool is_ample() const { return left_ > limit_ / 2; }
  /// Whether somebody waits.
  [[nodiscard]] bool is_short() const {
    return !small_.empty() || !beginning_.empty() || !growing_.empty() || (reserve_ != nullptr && reserve_->is_short());
  }
  /// Below 0 while a request borrows, the reserve is used too, or more was charged.
  [[nodiscard]] std::ptrdiff_t left_bytes() const {
    return left_ - (reserve_ == nullptr ? 0 : reserve_->limit_ - reserve_->left_);
  }
  [[nodiscard]] std::ptrdiff_t limit_bytes() const { return limit_; }

 private:
  struct waiter {
    std::size_t bytes;
    share& of;
    rt::completion<bool> turn;
  };

  rt::task<void> wait_in(std::deque<waiter*>& line, std::size_t bytes, share& of) {
    waiter self{.bytes = bytes, .of = of, .turn = {}};
    line.push_back(&self);
    if (on_wait_) on_wait_();
    co_await self.turn;
  }
  void grant(std::size_t bytes, share& of) {
    const std::size_t whole = expects_stalls_ ? std::min(of.request_bytes, trusted_length_bytes) : 0;
    charge(std::max(bytes, whole - std::min(whole, of.bytes)), of);
  }
  void charge_set_aside(std::size_t bytes, share& of) {
    set_aside_ -= bytes;
    of.bytes += bytes;
    of.set_aside_bytes += bytes;
  }
  void wake(std::deque<waiter*>& line, bool set_aside = false) {
    waiter& next = *line.front();
    line.pop_front();
    set_aside ? charge_set_aside(next.bytes, next.of) : grant(next.bytes, next.of);
    next.turn.set(true);
  }
  /// Returns false if no large request waits.
  bool wake_newest() {
    std::deque<waiter*>* line = nullptr;
    std::deque<waiter*>::iterator newest;
    for (std::deque<waiter*>* candidates : {&growing_, &beginning_}) {
      for (auto one = candidates->begin(); one != candidates->end(); ++one) {
        if (line != nullptr && (*newest)->of.number > (*one)->of.number) continue;
        line = candidates;
        newest = one;
      }
    }
    if (line == nullptr) return false;
    std::rotate(line->begin(), newest, std::next(newest));
    is_overtaken_ = line->front()->of.overtakes = true;
    wake(*line);
    return true;
  }

  std::ptrdiff_t limit_;
  std::ptrdiff_t left_;
  std::size_t set_aside_;
  /// Requests that can't begin, and those that have begun and can't go on.
  std::deque<waiter*> small_;
  std::deque<waiter*> beginning_;
  std::deque<waiter*> growing_;
  /// Whose turn it is where both lines wait.
  bool is_large_next_ = false;
  bool is_borrowed_ = false;
  bool waking_ = false;
  bool expects_stalls_ = false;
  bool is_overtaken_ = false;
  std::uint64_t requests_ = 0;
  std::unique_ptr<memory_budget> reserve_;
  std::function<void()> on_wait_;
};

}  // namespace moldau::broker
