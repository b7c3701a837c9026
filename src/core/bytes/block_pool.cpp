#include "core/bytes/block_pool.hpp"

#include <new>
#include <utility>

#include "core/bytes/block_cache.hpp"

namespace moldau::bytes {
namespace {

#if defined(__SANITIZE_ADDRESS__)
constexpr std::size_t classes = 0;
#elif defined(__has_feature)
#if __has_feature(address_sanitizer)
constexpr std::size_t classes = 0;
#else
constexpr std::size_t classes = 32;
#endif
#else
constexpr std::size_t classes = 32;
#endif
constexpr std::size_t step_bytes = 64;
constexpr std::size_t kept_each = 32;

std::size_t index_of(std::size_t size) {
  return (size - 1) / step_bytes;
}

struct cache_choice {
  block_cache* current = nullptr;
  /// A block may be taken or come back after the thread's own cache has been destroyed.
  bool is_thread_ending = false;
};

cache_choice& choice_of_thread() {
  static constinit thread_local cache_choice choice;
  return choice;
}

struct thread_cache {
  block_cache cache;
  ~thread_cache() { choice_of_thread() = {.current = nullptr, .is_thread_ending = true}; }
};

/// Null while the thread ends.
block_cache* current_cache() {
  cache_choice& choice = choice_of_thread();
  if (choice.current == nullptr && !choice.is_thread_ending) {
    static thread_local thread_cache own;
    choice.current = &own.cache;
  }
  return choice.current;
}

/// Any cache may get the block back, so it has the full size of its class.
void* allocate_block(std::size_t size) {
  const std::size_t index = index_of(size);
  return ::operator new(index < classes ? (index + 1) * step_bytes : size);
}

}  // namespace

block_cache::~block_cache() {
  for (free_list& each : lists_) {
    while (each.first != nullptr) ::operator delete(std::exchange(each.first, each.first->next));
  }
}

void* block_cache::take(std::size_t size) {
  static_assert(classes <= std::tuple_size_v<decltype(lists_)>);
  const std::size_t index = index_of(size);
  if (index >= classes || lists_[index].first == nullptr) return allocate_block(size);
  free_list& from = lists_[index];
  --from.count;
  return std::exchange(from.first, from.first->next);
}

void block_cache::give(void* block, std::size_t size) noexcept {
  const std::size_t index = index_of(size);
  if (index >= classes || lists_[index].count == kept_each) return ::operator delete(block);
  free_list& to = lists_[index];
  to.first = new (block) free_block{to.first};
  ++to.count;
}

block_cache::scope::scope(block_cache& cache) : before_(std::exchange(choice_of_thread().current, &cache)) {}

block_cache::scope::~scope() {
  choice_of_thread().current = before_;
}

void* block_pool::take(std::size_t size) {
  block_cache* const cache = current_cache();
  return cache != nullptr ? cache->take(size) : allocate_block(size);
}

void block_pool::give(void* block, std::size_t size) noexcept {
  if (block_cache* const cache = current_cache()) return cache->give(block, size);
  ::operator delete(block);
}

}  // namespace moldau::bytes
