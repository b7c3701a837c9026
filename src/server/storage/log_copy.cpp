#include "server/storage/log_copy.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <ranges>
#include <string_view>

#include "server/storage/file_names.hpp"
#include "server/storage/locate.hpp"

namespace moldau::storage {
namespace {

constexpr std::uint64_t copy_buffer_bytes = 1U << 20U;
constexpr std::uint64_t whole_file = std::numeric_limits<std::uint64_t>::max();

/// The next opening of the log would remove such a file.
bool is_temporary_file(std::string_view name) {
  if (name == names::inventory || name == names::summary) return false;
  return name.ends_with(names::deleted) || name.ends_with(names::cleaned) || name.ends_with(".tmp");
}

}  // namespace

void log_copy::invalidate_from(offset base) {
  // The names begin with their segment's base, padded with zeros.
  const auto first = copied_.lower_bound(segment_file_name(base, ""));
  if (first != copied_.end()) has_outdated_files_ = true;
  copied_.erase(first, copied_.end());
}

result<void> log_copy::remove_outdated(rt::file_system& files) {
  MOLDAU_TRY_ASSIGN(const auto entries, files.list(target_));
  for (const rt::directory_entry& entry : std::views::reverse(entries)) {
    if (entry.name == names::partition_metadata || copied_.contains(entry.name)) continue;
    MOLDAU_TRY(files.remove_all(rt::join_path(target_, entry.name)));
  }
  has_outdated_files_ = false;
  return {};
}

result<std::uint64_t> log_copy::copy_file(rt::file_system& files, const std::string& name, std::uint64_t from,
                                          std::uint64_t to) {
  has_source_failed_ = true;
  const std::string path = rt::join_path(source_, name);
  MOLDAU_TRY_ASSIGN(const auto source, files.open(path, rt::open_mode::read));
  if (to == whole_file) {
    MOLDAU_TRY_ASSIGN(to, source->size());
  }
  has_source_failed_ = false;
  const rt::open_mode mode = from == 0 ? rt::open_mode::create_empty : rt::open_mode::write;
  MOLDAU_TRY_ASSIGN(const auto target, files.open(rt::join_path(target_, name), mode));
  std::vector<std::byte> buffer(std::min(to - from, copy_buffer_bytes));
  for (std::uint64_t at = from; at < to; at += buffer.size()) {
    buffer.resize(std::min(to - at, copy_buffer_bytes));
    has_source_failed_ = true;
    MOLDAU_TRY_ASSIGN(const std::size_t got, unreadable_as_damage(source->read_at(at, buffer)));
    if (got < buffer.size()) return fail(errc::not_found, fmt::format("{} is shorter than {} bytes", path, to));
    has_source_failed_ = false;
    MOLDAU_TRY(target->write_at(at, bytes_view(buffer)));
  }
  MOLDAU_TRY(target->sync_data());
  copied_[name] = to;
  return to - from;
}

result<std::uint64_t> log_copy::copy_indexes(rt::file_system& files, offset base) {
  std::uint64_t out = 0;
  if (copied_.contains(segment_file_name(base, names::offset_index))) return out;
  // The offset index comes last, so it stands for all of them.
  for (const std::string_view suffix : {names::snapshot, names::txn_index, names::time_index, names::offset_index}) {
    const std::string name = segment_file_name(base, suffix);
    if (!files.exists(rt::join_path(source_, name))) continue;
    MOLDAU_TRY_ASSIGN(const std::uint64_t bytes, copy_file(files, name, 0, whole_file));
    out += bytes;
  }
  return out;
}

result<log_copy::progress> log_copy::advance(rt::file_system& files, const std::vector<segment_extent>& segments,
                                             std::uint64_t max_bytes) {
  has_source_failed_ = false;
  // Retention may have deleted the oldest segments.
  const auto first_kept = copied_.lower_bound(segment_file_name(segments.front().base, ""));
  if (first_kept != copied_.begin()) has_outdated_files_ = true;
  copied_.erase(copied_.begin(), first_kept);
  if (has_outdated_files_) MOLDAU_TRY(remove_outdated(files));
  progress out;
  for (const segment_extent& one : segments) {
    const std::string name = segment_file_name(one.base, names::log);
    const auto known = copied_.find(name);
    const std::uint64_t from = known == copied_.end() ? 0 : known->second;
    const std::uint64_t to = std::min(one.written_bytes, from + (max_bytes - std::min(max_bytes, out.copied_bytes)));
    if (to > from) {
      MOLDAU_TRY_ASSIGN(const std::uint64_t bytes, copy_file(files, name, from, to));
      out.copied_bytes += bytes;
    }
    out.size_bytes += to;
    if (to < one.written_bytes) {
      out.incomplete_from = one.base;
      break;
    }
    if (!one.is_finished) continue;
    MOLDAU_TRY_ASSIGN(const std::uint64_t bytes, copy_indexes(files, one.base));
    out.copied_bytes += bytes;
  }
  return out;
}

result<std::uint64_t> log_copy::complete(rt::file_system& files) {
  has_source_failed_ = true;
  MOLDAU_TRY_ASSIGN(auto entries, files.list(source_));
  has_source_failed_ = false;
  std::erase_if(entries, [](const rt::directory_entry& one) {
    return one.is_directory || is_temporary_file(one.name) || one.name == names::partition_metadata;
  });
  const auto earlier = std::exchange(copied_, {});
  for (const rt::directory_entry& entry : entries) {
    const auto known = earlier.find(entry.name);
    if (known == earlier.end()) continue;
    const bool has_grown = entry.name.ends_with(names::log) && known->second < entry.size_bytes;
    if (has_grown || known->second == entry.size_bytes) copied_.insert(*known);
  }
  MOLDAU_TRY(remove_outdated(files));
  std::uint64_t out = 0;
  for (const rt::directory_entry& entry : entries) {
    const auto known = copied_.find(entry.name);
    if (known != copied_.end() && known->second == entry.size_bytes) continue;
    const std::uint64_t from = known == copied_.end() ? 0 : known->second;
    MOLDAU_TRY_ASSIGN(const std::uint64_t bytes, copy_file(files, entry.name, from, entry.size_bytes));
    out += bytes;
  }
  MOLDAU_TRY(files.sync_directory(target_));
  return out;
}

}  // namespace moldau::storage
