#pragma once

#include "core/rt/world.hpp"

namespace moldau::http_produce {

/// Sums the time that cores and workers spend on one request, for `request_percentage`. One thread uses it at a time.
class request_time {
 public:
  request_time(rt::world& world, rt::duration spent) : world_(world), spent_(spent) {}

  /// Runs `work`, which doesn't suspend, and adds its time.
  template <typename Work>
  auto measure(Work&& work) {
    const stopwatch running{*this, world_.now()};
    return work();
  }

  [[nodiscard]] rt::duration spent() const { return spent_; }

 private:
  struct stopwatch {
    request_time& of;
    rt::time_point started;
    ~stopwatch() { of.spent_ += of.world_.now() - started; }
  };

  rt::world& world_;
  rt::duration spent_;
};

}  // namespace moldau::http_produce
