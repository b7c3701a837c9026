#include "server/broker/wiring/incarnation_file.hpp"

#include <algorithm>
#include <optional>
#include <ranges>
#include <string_view>

#include "server/storage/file_names.hpp"

namespace moldau::broker {
namespace {

/// Only the last registered one matters, but processes that ended before they registered follow it.
constexpr std::size_t incarnations_max = 64;

result<std::vector<uuid>> read_incarnations(rt::file_system& files, const std::string& path) {
  std::vector<uuid> out;
  if (!files.exists(path)) return out;
  MOLDAU_TRY_ASSIGN(const shared_bytes content, files.read_file(path));
  for (std::string_view rest = as_text(content); !rest.empty();) {
    const std::size_t end = std::min(rest.find('\n'), rest.size());
    if (const auto id = uuid::parse(rest.substr(0, end))) out.push_back(*id);
    rest.remove_prefix(std::min(end + 1, rest.size()));
  }
  return out;
}

}  // namespace

result<std::vector<std::byte>> record_incarnation(rt::file_system& files, const std::vector<std::string>& directories,
                                                  const uuid& incarnation, const base::logger& log) {
  std::optional<std::vector<uuid>> common;
  for (const std::string& directory : directories) {
    const std::string path = rt::join_path(directory, storage::names::incarnations);
    MOLDAU_TRY_ASSIGN(const std::vector<uuid> earlier, read_incarnations(files, path));
    std::string text = incarnation.to_string() + "\n";
    for (const uuid& each : earlier | std::views::take(incarnations_max - 1)) text += each.to_string() + "\n";
    if (const auto written = files.write_file_atomically(path, as_bytes(text)); !written) {
      // A full disk mustn't prevent the start, and an outdated list would be false evidence.
      if (written.error().code != errc::disk_full) return std::unexpected<error>(written.error());
      log.warn(
          "{} can't be written ({}), so a backup from this run won't be recognised as outdated when it is restored",
          path, written.error().message);
      if (files.exists(path)) {
        MOLDAU_TRY(files.remove(path));
        MOLDAU_TRY(files.sync_directory(directory));
      }
    }
    if (earlier.empty()) continue;
    if (!common) common = earlier;
    std::erase_if(*common, [&](const uuid& each) { return std::ranges::find(earlier, each) == earlier.end(); });
  }
  std::vector<std::byte> out;
  if (!common) return out;
  // Lists that share nothing are evidence too, so the result mustn't be empty.
  common->push_back(incarnation);
  for (const uuid& each : *common) out.insert(out.end(), each.bytes().begin(), each.bytes().end());
  return out;
}

}  // namespace moldau::broker
