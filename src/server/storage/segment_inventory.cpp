#include "server/storage/segment_inventory.hpp"

#include <algorithm>
#include <cstdint>

#include "server/storage/checked_numbers.hpp"
#include "server/storage/file_names.hpp"
#include "server/storage/folder_scan.hpp"

namespace moldau::storage {

result<std::optional<std::vector<offset>>> read_inventory(rt::file_system& files, const std::string& directory) {
  const std::string path = rt::join_path(directory, names::inventory);
  if (!files.exists(path)) return std::nullopt;
  MOLDAU_TRY_ASSIGN(const shared_bytes content, files.read_file(path));
  const auto numbers = parse_checked_numbers(as_text(content));
  if (!numbers) return std::nullopt;
  std::vector<offset> out;
  out.reserve(numbers->size());
  for (const std::int64_t base : *numbers) out.emplace_back(base);
  return out;
}

result<bool> write_inventory(rt::file_system& files, const std::string& directory, std::span<const offset> bases) {
  std::vector<std::int64_t> numbers;
  numbers.reserve(bases.size());
  for (const offset base : bases) numbers.push_back(base.value());
  const std::string path = rt::join_path(directory, names::inventory);
  const std::string text = encode_checked_numbers(numbers);
  const auto written = files.write_file_atomically(path, as_bytes(text));
  if (written) return true;
  if (written.error().code != errc::disk_full) return std::unexpected<error>(written.error());
  MOLDAU_TRY(remove_files(files, {path}));
  MOLDAU_TRY(files.sync_directory(directory));
  return false;
}

std::vector<segment_gap> find_gaps(std::span<const offset> inventory, std::span<const offset> present) {
  std::vector<segment_gap> out;
  for (const offset base : inventory) {
    const auto next = std::ranges::lower_bound(present, base);
    if (next == present.begin() || next == present.end() || *next == base) continue;
    if (out.empty() || out.back().to != *next) out.push_back({.bases = {}, .to = *next});
    out.back().bases.push_back(base);
  }
  return out;
}

}  // namespace moldau::storage
