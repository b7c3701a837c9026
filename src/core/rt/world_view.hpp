#pragma once

#include <cstdint>
#include <memory>
#include <utility>

#include "core/rt/world.hpp"

namespace moldau::rt {

/// Forwards everything to another world, except that the derived class chooses the workers for blocking calls.
class world_view : public world {
 public:
  explicit world_view(world& base) : base_(base) {}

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

 protected:
  world& base_;
};

}  // namespace moldau::rt
