#pragma once

#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <memory>
#include <new>
#include <span>
#include <utility>
#include <vector>

#include "moldau/connect/value.hpp"

/// Arrays and maps for code that builds one for each record. `value::array` and `value::map` copy their items, and each
/// copy of a text counts a reference atomically.
namespace moldau::values {

/// The keys of many maps. The alignment keeps the reference count, which changes for each map, off the cache lines that
/// other threads read.
struct alignas(64) shared_json_names {
  std::vector<connect::value> all;
};
using names_handle = std::shared_ptr<const shared_json_names>;

inline connect::value* items_in(connect::abi::block* body) {
  return reinterpret_cast<connect::value*>(body + 1);
}

/// The block of an array or a map, with `extra_bytes` after its `size` values.
inline connect::abi::block* allocate_list(std::size_t size, std::size_t extra_bytes,
                                          void (*destroy)(connect::abi::block*)) {
  void* const memory = size > UINT32_MAX
                           ? nullptr
                           : std::malloc(sizeof(connect::abi::block) + (size * sizeof(connect::value)) + extra_bytes);
  if (memory == nullptr) throw std::bad_alloc();
  return new (memory)
      connect::abi::block{.references = 1, .size = static_cast<std::uint32_t>(size), .destroy = destroy};
}

/// For a map, `items` has keys and values in turn.
inline connect::value move_into_list(connect::value_kind kind, std::span<connect::value> items) {
  connect::abi::block* const body = allocate_list(items.size(), 0, [](connect::abi::block* gone) {
    std::destroy_n(items_in(gone), gone->size);
    std::free(gone);
  });
  std::uninitialized_move(items.begin(), items.end(), items_in(body));
  return connect::value(connect::abi::value{.kind = static_cast<std::uint8_t>(kind), .body = body});
}

/// A map of the first `size` of `names`, with the values that `value_at(index)` returns, which must not throw. The keys
/// count no references: a handle after the last value keeps them all alive.
template <typename F>
connect::value make_map_with_names(const names_handle& names, std::size_t size, F value_at) {
  connect::abi::block* const body = allocate_list(2 * size, sizeof names, [](connect::abi::block* gone) {
    for (std::size_t i = 1; i < gone->size; i += 2) std::destroy_at(items_in(gone) + i);
    std::destroy_at(reinterpret_cast<names_handle*>(items_in(gone) + gone->size));
    std::free(gone);
  });
  connect::value* to = items_in(body);
  const connect::value* const name = names->all.data();
  for (std::size_t i = 0; i < size; ++i) {
    new (to++) connect::value(name[i].raw());
    new (to++) connect::value(value_at(i));
  }
  new (to) names_handle(names);
  return connect::value(connect::abi::value{.kind = static_cast<std::uint8_t>(connect::value_kind::map), .body = body});
}

}  // namespace moldau::values
