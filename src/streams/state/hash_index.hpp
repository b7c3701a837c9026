#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <utility>
#include <vector>

namespace moldau::streams {

/// A flat hash table of 32-bit values whose keys lie elsewhere, with linear probing. A slot keeps its hash, so resizing
/// and erasing never read a key, and a lookup reads one cache line before the row's.
class hash_index {
 public:
  struct slot {
    /// 0: the slot is empty.
    std::uint32_t hash = 0;
    std::uint32_t value = 0;
  };

  /// Never 0.
  [[nodiscard]] static std::uint32_t hash_of(std::string_view key);

  /// The slot whose value `matches`, or null. Valid until the next `insert` or `erase`.
  template <typename Matches>
  [[nodiscard]] slot* find(std::uint32_t hash, const Matches& matches) {
    for (std::size_t at = hash & mask(); slots_[at].hash != 0; at = (at + 1) & mask()) {
      if (slots_[at].hash == hash && matches(slots_[at].value)) return &slots_[at];
    }
    return nullptr;
  }
  template <typename Visit>
  void for_each(const Visit& visit) const {
    for (const slot each : slots_) {
      if (each.hash != 0) visit(each.value);
    }
  }
  void prefetch(std::uint32_t hash) const { __builtin_prefetch(&slots_[hash & mask()]); }

  /// The key must be new.
  void insert(std::uint32_t hash, std::uint32_t value) {
    if (++size_ > slots_.size() / 4 * 3) resize(slots_.size() * 2);
    place({hash, value});
  }

  void erase(const slot& gone) {
    auto hole = static_cast<std::size_t>(&gone - slots_.data());
    for (std::size_t at = (hole + 1) & mask(); slots_[at].hash != 0; at = (at + 1) & mask()) {
      // An entry may move back only as far as its home slot.
      if (((at - slots_[at].hash) & mask()) >= ((at - hole) & mask())) slots_[std::exchange(hole, at)] = slots_[at];
    }
    slots_[hole] = {};
    if (--size_ < slots_.size() / 8 && slots_.size() > slots_min) resize(slots_.size() / 2);
  }

  [[nodiscard]] std::size_t size() const { return size_; }
  [[nodiscard]] std::size_t memory_bytes() const { return slots_.size() * sizeof(slot); }

 private:
  static constexpr std::size_t slots_min = 8;

  [[nodiscard]] std::size_t mask() const { return slots_.size() - 1; }
  void place(slot entry) {
    std::size_t at = entry.hash & mask();
    while (slots_[at].hash != 0) at = (at + 1) & mask();
    slots_[at] = entry;
  }
  void resize(std::size_t count) {
    for (const slot each : std::exchange(slots_, std::vector<slot>(count))) {
      if (each.hash != 0) place(each);
    }
  }

  /// A power of two.
  std::vector<slot> slots_ = std::vector<slot>(slots_min);
  std::size_t size_ = 0;
};

}  // namespace moldau::streams
