#pragma once

#include <array>
#include <cstddef>

namespace moldau::bytes {

/// The free lists of `block_pool`. Each thread has its own. A core that runs on changing threads brings its own too:
/// otherwise one thread would keep allocating the blocks that another keeps freeing. Not thread safe.
class block_cache {
 public:
  block_cache() = default;
  block_cache(const block_cache&) = delete;
  block_cache& operator=(const block_cache&) = delete;
  ~block_cache();

  [[nodiscard]] void* take(std::size_t size);
  void give(void* block, std::size_t size) noexcept;

  /// While it lives, this thread's `block_pool` uses `cache`.
  class scope {
   public:
    explicit scope(block_cache& cache);
    scope(const scope&) = delete;
    scope& operator=(const scope&) = delete;
    ~scope();

   private:
    block_cache* before_;
  };

 private:
  struct free_block {
    free_block* next = nullptr;
  };
  struct free_list {
    free_block* first = nullptr;
    std::size_t count = 0;
  };

  std::array<free_list, 32> lists_{};
};

}  // namespace moldau::bytes
