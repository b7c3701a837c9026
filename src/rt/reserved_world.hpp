#pragma once

#include <cstdint>
#include <memory>
#include <utility>

#include "rt/world.hpp"

namespace moldau::rt {

/// A world with a few extra workers that ordinary jobs never occupy.
class reserved_workers {
 public:
  static constexpr unsigned count = 3;

  virtual ~reserved_workers() = default;
  /// As `world::run_on_worker`.
  virtual void run_on_reserved_worker(work what, work then) = 0;
};

/// A view of a world whose blocking calls run on its reserved workers, so that they don't wait behind a slow disk's
/// jobs.
class reserved_world final : public world {
 public:
  /// `base` must implement `reserved_workers`.
  explicit reserved_world(world& base) : base_(base), workers_(dynamic_cast<reserved_workers&>(base)) {}

  [[nodiscard]] time_point now() const override { return base_.now(); }
  [[nodiscard]] std::int64_t wall_ms() const override { return base_.wall_ms(); }
  [[nodiscard]] std::uint64_t random() override { return base_.random(); }
  void post(work what) override { base_.post(std::move(what)); }
  [[nodiscard]] std::unique_ptr<timer> post_at(time_point at, work what) override {
    return base_.post_at(at, std::move(what));
  }
  [[nodiscard]] unsigned core() const override { return base_.core(); }
  [[nodiscard]] unsigned core_count() const override { return base_.core_count(); }
  [[nodiscard]] world& on_core(unsigned index) override { return base_.on_core(index); }
  [[nodiscard]] file_system& files() override { return base_.files(); }
  [[nodiscard]] transport& net() override { return base_.net(); }
  [[nodiscard]] const base::logger& log() const override { return base_.log(); }
  void run_on_worker(work what, work then) override {
    workers_.run_on_reserved_worker(std::move(what), std::move(then));
  }

 private:
  world& base_;
  reserved_workers& workers_;
};

}  // namespace moldau::rt
