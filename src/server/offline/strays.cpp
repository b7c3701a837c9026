#include "server/offline/strays.hpp"

#include <string_view>
#include <utility>

#include "core/wire/record_batch.hpp"
#include "server/offline/segment_walk.hpp"
#include "server/storage/file_names.hpp"
#include "server/storage/log_recovery.hpp"

namespace moldau::offline {
namespace {

/// "orders-3" from "orders-3.<32 hex digits>-stray". Other folders whose names end in `-stray` aren't a broker's.
std::optional<topic_partition> parse_stray_name(std::string_view name) {
  constexpr std::size_t unique_digits = 32;
  if (!name.ends_with(storage::names::stray_dir)) return std::nullopt;
  name.remove_suffix(storage::names::stray_dir.size());
  const std::size_t dot = name.find_last_not_of("0123456789abcdef");
  if (dot == std::string_view::npos || name[dot] != '.' || name.size() - dot - 1 != unique_digits) return std::nullopt;
  return storage::parse_partition_directory_name(name.substr(0, dot));
}

result<stray_folder> read_stray(rt::file_system& files, const std::string& path, topic_partition partition) {
  stray_folder out{.path = path,
                   .partition = std::move(partition),
                   .topic_id = storage::read_topic_id(files, path).value_or(std::nullopt),
                   .end = offset(0)};
  MOLDAU_TRY_ASSIGN(const auto entries, files.list(path));
  const rt::directory_entry* last_segment = nullptr;
  for (const rt::directory_entry& entry : entries) {
    out.size_bytes += entry.size_bytes;
    if (entry.size_bytes > 0 && entry.name.ends_with(storage::names::log)) last_segment = &entry;
  }
  if (last_segment == nullptr) return out;
  out.end.reset();
  const auto walked = walk_segment(files, rt::join_path(path, last_segment->name),
                                   [&](std::uint64_t, const wire::batch_view& batch) -> result<void> {
                                     out.end = batch.next_offset();
                                     return {};
                                   });
  if (!walked) out.end.reset();
  return out;
}

}  // namespace

result<std::vector<stray_folder>> find_strays(rt::file_system& files, std::string path) {
  while (path.size() > 1 && path.ends_with('/')) path.pop_back();
  std::vector<stray_folder> out;
  if (auto partition = parse_stray_name(std::string_view(path).substr(path.rfind('/') + 1))) {
    MOLDAU_TRY_ASSIGN(auto found, read_stray(files, path, *std::move(partition)));
    out.push_back(std::move(found));
    return out;
  }
  MOLDAU_TRY_ASSIGN(const auto entries, files.list(path));
  for (const rt::directory_entry& entry : entries) {
    auto partition = parse_stray_name(entry.name);
    if (!partition || !entry.is_directory) continue;
    MOLDAU_TRY_ASSIGN(auto found, read_stray(files, rt::join_path(path, entry.name), *std::move(partition)));
    out.push_back(std::move(found));
  }
  return out;
}

}  // namespace moldau::offline
