#pragma once

#include <utility>

#include "core/rt/world.hpp"
#include "core/rt/world_view.hpp"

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
class reserved_world final : public world_view {
 public:
  /// `base` must implement `reserved_workers`.
  explicit reserved_world(world& base) : world_view(base), workers_(dynamic_cast<reserved_workers&>(base)) {}

  void run_on_worker(work what, work then) override {
    workers_.run_on_reserved_worker(std::move(what), std::move(then));
  }

 private:
  reserved_workers& workers_;
};

}  // namespace moldau::rt
