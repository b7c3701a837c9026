#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <cstdlib>

#include "core/base/assert.hpp"

// The address sanitizer defines these. They are null in other builds.
extern "C" {
[[gnu::weak]] int __sanitizer_install_malloc_and_free_hooks(void (*)(const volatile void*, std::size_t),
                                                            void (*)(const volatile void*));
[[gnu::weak]] int __sanitizer_get_ownership(const volatile void*);
[[gnu::weak]] std::size_t __sanitizer_get_allocated_size(const volatile void*);
}

namespace moldau::fuzz {

/// Ends the process at the allocation with which the heap has grown by more than `bytes_max` during this object's life.
/// libFuzzer's limit on resident memory is too coarse for that: it is read once a second, and counts the sanitizer's
/// own. It needs the address sanitizer, and does nothing in other builds. Only one may exist at a time.
class memory_cap {
 public:
  explicit memory_cap(std::int64_t bytes_max) {
    if (__sanitizer_install_malloc_and_free_hooks == nullptr) return;
    static const bool is_installed = __sanitizer_install_malloc_and_free_hooks(&on_allocation, &on_release) != 0;
    MOLDAU_ASSERT(is_installed);
    bytes_left_ = bytes_max;
    is_active_ = true;
  }
  memory_cap(const memory_cap&) = delete;
  memory_cap& operator=(const memory_cap&) = delete;
  ~memory_cap() { is_active_ = false; }

 private:
  static void on_allocation(const volatile void*, std::size_t size) {
    if (!is_active_ || (bytes_left_ -= static_cast<std::int64_t>(size)) >= 0) return;
    is_active_ = false;
    // An exception could be caught on its way.
    std::fputs("the input has exceeded the memory cap\n", stderr);
    std::abort();
  }
  static void on_release(const volatile void* block) {
    if (!is_active_ || __sanitizer_get_ownership(block) == 0) return;
    bytes_left_ += static_cast<std::int64_t>(__sanitizer_get_allocated_size(block));
  }

  static inline std::atomic<bool> is_active_ = false;
  static inline std::atomic<std::int64_t> bytes_left_ = 0;
};

}  // namespace moldau::fuzz
