// DuckDB's `memory_limit` doesn't count the values that its functions make, and its C API takes no allocator. So this
// file replaces the three functions of its default allocator. The loader finds them before those of DuckDB's library.

#include "sql/engine/typed/allocation_limit.hpp"

#include <dlfcn.h>

#include <atomic>

#include "core/base/assert.hpp"

#define MOLDAU_ALLOCATE_SYMBOL "_ZN6duckdb9Allocator15DefaultAllocateEPNS_20PrivateAllocatorDataEm"
#define MOLDAU_REALLOCATE_SYMBOL "_ZN6duckdb9Allocator17DefaultReallocateEPNS_20PrivateAllocatorDataEPhmm"
#define MOLDAU_FREE_SYMBOL "_ZN6duckdb9Allocator11DefaultFreeEPNS_20PrivateAllocatorDataEPhm"

namespace moldau::sql::duck {

// DuckDB reports a null result as being out of memory.
[[gnu::visibility("default")]] void* allocate_block(void* context, std::int64_t size_bytes) asm(MOLDAU_ALLOCATE_SYMBOL);
[[gnu::visibility("default")]] void* reallocate_block(void* context, void* block, std::int64_t old_bytes,
                                                      std::int64_t size_bytes) asm(MOLDAU_REALLOCATE_SYMBOL);
[[gnu::visibility("default")]] void free_block(void* context, void* block,
                                               std::int64_t size_bytes) asm(MOLDAU_FREE_SYMBOL);

namespace {

/// 0 while there is no limit. Nothing is counted then.
std::atomic<std::int64_t> total_limit_bytes = 0;
std::atomic<std::int64_t> each_limit_bytes = 0;
std::atomic<std::int64_t> allocated_bytes = 0;

template <typename Function>
Function* find_original(const char* symbol) {
  void* const found = ::dlsym(RTLD_NEXT, symbol);
  MOLDAU_ASSERT(found != nullptr);
  return reinterpret_cast<Function*>(found);
}

/// Counts a block's change of size, unless it would exceed a limit.
bool count_resize(std::int64_t old_bytes, std::int64_t size_bytes) {
  const std::int64_t total_max = total_limit_bytes;
  if (total_max == 0) return true;
  const std::int64_t added = size_bytes - old_bytes;
  if (added > 0 && (size_bytes > each_limit_bytes || allocated_bytes + added > total_max)) return false;
  allocated_bytes += added;
  return true;
}

}  // namespace

void set_allocation_limit(std::int64_t each_bytes_max, std::int64_t total_bytes_max) {
  each_limit_bytes = each_bytes_max;
  total_limit_bytes = total_bytes_max;
}

void* allocate_block(void* context, std::int64_t size_bytes) {
  static auto* const original = find_original<decltype(allocate_block)>(MOLDAU_ALLOCATE_SYMBOL);
  return count_resize(0, size_bytes) ? original(context, size_bytes) : nullptr;
}

void* reallocate_block(void* context, void* block, std::int64_t old_bytes, std::int64_t size_bytes) {
  static auto* const original = find_original<decltype(reallocate_block)>(MOLDAU_REALLOCATE_SYMBOL);
  return count_resize(old_bytes, size_bytes) ? original(context, block, old_bytes, size_bytes) : nullptr;
}

void free_block(void* context, void* block, std::int64_t size_bytes) {
  static auto* const original = find_original<decltype(free_block)>(MOLDAU_FREE_SYMBOL);
  count_resize(size_bytes, 0);
  original(context, block, size_bytes);
}

}  // namespace moldau::sql::duck
