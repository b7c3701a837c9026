#pragma once

#include <cstddef>
#include <vector>

#include "core/bytes/block_pool.hpp"

namespace moldau::broker {

/// For the short-lived containers of a produce or a fetch: their memory comes from `bytes::block_pool`.
template <typename T>
struct pool_allocator {
  using value_type = T;

  pool_allocator() = default;
  template <typename U>
  pool_allocator(const pool_allocator<U>&) {}  // NOLINT: containers convert allocators implicitly

  [[nodiscard]] T* allocate(std::size_t count) { return static_cast<T*>(bytes::block_pool::take(size_of(count))); }
  void deallocate(T* block, std::size_t count) noexcept {
    bytes::block_pool::give(static_cast<void*>(block), size_of(count));
  }
  friend bool operator==(const pool_allocator&, const pool_allocator&) = default;

 private:
  static std::size_t size_of(std::size_t count) {
    static_assert(alignof(T) <= __STDCPP_DEFAULT_NEW_ALIGNMENT__);
    return count * sizeof(T);  // NOLINT(bugprone-sizeof-expression): T may be a pointer
  }
};

template <typename T>
using pooled_vector = std::vector<T, pool_allocator<T>>;

}  // namespace moldau::broker
