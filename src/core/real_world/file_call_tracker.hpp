#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <string_view>
#include <vector>

#include "core/rt/host_disks.hpp"

namespace moldau::real_world {

/// Lists the file calls of a host that are in progress. Thread safe.
class file_call_tracker {
  struct stripe;

 public:
  /// Lists a call for as long as it lives. `operation` is a static string, and `path` outlives the object.
  class call {
   public:
    /// Does nothing without a tracker.
    call(file_call_tracker* tracker, std::string_view operation, std::string_view path);
    call(const call&) = delete;
    call& operator=(const call&) = delete;
    ~call();

   private:
    friend file_call_tracker;
    stripe* stripe_ = nullptr;
    std::uint64_t id_ = 0;
    std::string_view operation_;
    std::string_view path_;
  };

  [[nodiscard]] std::vector<rt::pending_file_call> pending();

 private:
  /// Threads are spread over the stripes, so that they rarely wait for one another.
  static constexpr std::size_t stripe_count = 31;

  struct stripe {
    std::mutex mutex;
    std::vector<call*> calls;
    std::uint64_t started = 0;
  };

  std::array<stripe, stripe_count> stripes_;
};

}  // namespace moldau::real_world
