#pragma once

#include <cstddef>
#include <vector>

namespace moldau::manifest {

/// Splits a vector or a map into requests. `records_of` estimates the metadata records of one item. A controller takes
/// 10,000 in a request, but smaller ones also finish within their timeout on a slow disk.
template <typename Items, typename Estimate>
[[nodiscard]] std::vector<Items> split_into_batches(const Items& all, Estimate records_of) {
  constexpr std::size_t records_max = 1000;
  std::vector<Items> out;
  std::size_t records = 0;
  for (const auto& one : all) {
    const auto more = static_cast<std::size_t>(records_of(one));
    if (out.empty() || records + more > records_max) {
      out.emplace_back();
      records = 0;
    }
    records += more;
    out.back().insert(out.back().end(), one);
  }
  return out;
}

/// For items of a few records each.
template <typename Items>
[[nodiscard]] std::vector<Items> split_into_batches(const Items& all) {
  return split_into_batches(all, [](const auto&) { return 5; });
}

}  // namespace moldau::manifest
