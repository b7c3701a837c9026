#include "tests/sim/derived_file_faults.hpp"

#include <fmt/format.h>

#include <array>
#include <cstddef>

#include "server/storage/checked_numbers.hpp"
#include "server/storage/file_names.hpp"

namespace moldau::scenarios {
namespace {

namespace file_names = storage::names;

constexpr std::array derived_suffixes{
    file_names::offset_index,    file_names::time_index,      file_names::txn_index,
    file_names::snapshot,        file_names::leader_epochs,   file_names::summary,
    file_names::inventory,       file_names::log_starts,      file_names::recovery_points,
    file_names::high_watermarks, file_names::cleaner_offsets, file_names::partition_metadata};

}  // namespace

std::vector<std::string> derived_file_faults::find_files(std::string_view suffix) const {
  std::vector<std::string> out;
  for (const std::string& path : host_.disk().files()) {
    if (path.ends_with(suffix) && !path.contains("__cluster_metadata")) out.push_back("/" + path);
  }
  return out;
}

void derived_file_faults::back_up() {
  backup_.clear();
  for (const std::string_view suffix : derived_suffixes) {
    for (const std::string& path : find_files(suffix)) backup_[path] = host_.disk().content_of(path).value_or("");
  }
}

void derived_file_faults::strike() {
  for (const std::string_view suffix : derived_suffixes) {
    if (world_.random().chance(0.25)) strike(suffix);
  }
}

void derived_file_faults::strike(std::string_view suffix) {
  testing::sim::random_source& random = world_.random();
  testing::sim::disk& disk = host_.disk();
  constexpr std::array faults{"deleted", "cut short", "stale"};
  const std::size_t fault = random.below(faults.size());
  const double share = random.chance(0.5) ? 1.0 : 0.3;
  world_.logs().add("nemesis", base::log_level::warn, "nemesis",
                    fmt::format("*{} of {}: {}", suffix, host_.name(), faults.at(fault)));
  for (const std::string& path : find_files(suffix)) {
    if (!random.chance(share)) continue;
    const std::string content = disk.content_of(path).value_or("");
    const auto older = backup_.find(path);
    // A broker refuses to start with a damaged topic id that no summary can replace.
    const std::string summary = path.substr(0, path.rfind('/') + 1) + std::string(file_names::summary);
    const bool may_cut = suffix != file_names::partition_metadata ||
                         storage::parse_checked_numbers(disk.content_of(summary).value_or(""));
    if (fault == 1 && may_cut) {
      disk.put(path, as_bytes(content.substr(0, random.below(content.size() + 1))));
    } else if (fault == 2 && older != backup_.end()) {
      disk.put(path, as_bytes(older->second));
    } else {
      disk.image().unlink(path);
    }
  }
}

}  // namespace moldau::scenarios
