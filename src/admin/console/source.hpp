#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/result.hpp"

namespace moldau::console {

/// Takes samples on a worker, again and again, and holds the last one. Belongs to its world's core.
template <typename Sample>
class sampled_source {
 public:
  /// Blocks. It gets the last good sample, or an empty one.
  using sampler = std::function<result<Sample>(const Sample&)>;

  sampled_source(rt::world& home, std::int64_t interval_ms, sampler take, std::function<void()> on_sample = {})
      : home_(home), interval_(interval_ms), take_(std::move(take)), on_sample_(std::move(on_sample)) {}

  /// Runs until `stop`.
  rt::task<void> run() {
    rt::duration took_before{0};
    while (!is_stopping_) {
      began_ = home_.now();
      began_wall_ms_ = home_.wall_ms();
      const auto take = [this] { return take_(*last_); };
      result<Sample> taken = co_await home_.offload(take);
      const rt::duration took = home_.now() - *std::exchange(began_, std::nullopt);
      if (is_stopping_) break;
      publish(std::move(taken));
      // A large cluster is sampled at most a fifth of the time. One slow sample, or a failure, doesn't count.
      const rt::duration pause = failure_ ? rt::duration(0) : 4 * std::min(took, std::exchange(took_before, took));
      if (std::exchange(is_outdated_, false)) continue;
      rt::completion<bool> woken;
      wake_ = &woken;
      const auto wait = std::max<rt::duration>(interval_, std::min<rt::duration>(pause, std::chrono::seconds(15)));
      const auto timer = home_.post_at(home_.now() + wait, [this] { wake(); });
      co_await woken;
    }
  }
  void stop() {
    is_stopping_ = true;
    wake();
  }

  /// Takes the next sample at once, because the data has changed.
  void refresh() {
    is_outdated_ = began_.has_value();
    wake();
  }
  /// Whether the last sample began before that time, and a newer one can be expected.
  [[nodiscard]] bool is_older_than(std::int64_t wall_ms) const {
    return !is_stopping_ && !failure_ && sampled_ms_ && *sampled_ms_ < wall_ms;
  }

  /// Null before the first sample and after a failure: old data must not pass for current.
  [[nodiscard]] std::shared_ptr<const Sample> current() const { return failure_ || !sampled_ms_ ? nullptr : last_; }
  [[nodiscard]] const std::optional<error>& failure() const { return failure_; }
  [[nodiscard]] const char* state() const { return failure_ ? "unreachable" : sampled_ms_ ? "ok" : "starting"; }
  /// When the last good sample began, in ms since 1970.
  [[nodiscard]] std::optional<std::int64_t> sampled_ms() const { return sampled_ms_; }
  /// How long the next sample has taken so far.
  [[nodiscard]] rt::duration pending_for() const { return began_ ? home_.now() - *began_ : rt::duration(0); }

 private:
  void publish(result<Sample> taken) {
    if (taken) {
      last_ = std::make_shared<const Sample>(*std::move(taken));
      sampled_ms_ = began_wall_ms_;
      failure_.reset();
    } else {
      failure_ = taken.error();
    }
    if (on_sample_) on_sample_();
  }
  /// Posted, because resuming `run` destroys the timer that may be calling.
  void wake() {
    if (auto* const waiting = std::exchange(wake_, nullptr)) home_.post([waiting] { waiting->set(true); });
  }

  rt::world& home_;
  const std::chrono::milliseconds interval_;
  const sampler take_;
  const std::function<void()> on_sample_;
  std::shared_ptr<const Sample> last_ = std::make_shared<const Sample>();
  std::optional<std::int64_t> sampled_ms_;
  std::optional<error> failure_;
  std::optional<rt::time_point> began_;
  std::int64_t began_wall_ms_ = 0;
  rt::completion<bool>* wake_ = nullptr;
  bool is_stopping_ = false;
  /// The sample under way may have missed a change.
  bool is_outdated_ = false;
};

}  // namespace moldau::console
