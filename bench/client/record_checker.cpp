#include "bench/client/record_checker.hpp"

#include <fmt/format.h>

#include <cstring>
#include <string_view>
#include <utility>

#include "bench/arguments.hpp"
#include "moldau/core/bytes.hpp"

namespace moldau::bench {

void make_value(const values& pool, std::int64_t index, std::string& value) {
  value = pool.at(static_cast<std::size_t>(index));
  std::memcpy(value.data(), &index, sizeof index);
}

record_checker::record_checker(const values& pool, std::int64_t records, std::int64_t partitions,
                               std::int64_t producers)
    : pool_(pool),
      producers_(producers),
      seen_(static_cast<std::size_t>(records)),
      last_index_(static_cast<std::size_t>(partitions * producers)) {}

std::int64_t record_checker::check(partition_id partition, const record_view& record) {
  const auto fail = [&](std::string_view problem) {
    give_up(
        fmt::format("wrong output: offset {} of partition {} {}", record.offset.value(), partition.value(), problem));
  };
  const std::string_view value = record.value ? as_text(*record.value) : std::string_view();
  std::int64_t index = -1;
  if (value.size() >= sizeof index) std::memcpy(&index, value.data(), sizeof index);
  if (index < 0 || std::cmp_greater_equal(index, seen_.size())) fail("is an unknown record");
  const auto slot = static_cast<std::size_t>(index);
  if (value.substr(sizeof index) != pool_.at(slot).substr(sizeof index)) fail("was changed");
  if (seen_[slot].exchange(true, std::memory_order_relaxed)) fail("repeats a record");
  auto& last = last_index_.at(static_cast<std::size_t>(partition.value() * producers_ + index % producers_));
  if (last.exchange(index, std::memory_order_relaxed) > index) fail("is out of order");
  return index;
}

}  // namespace moldau::bench
