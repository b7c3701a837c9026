#include "server/storage/recovery/unreadable.hpp"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <vector>

#include "server/storage/checked_numbers.hpp"
#include "server/storage/file_names.hpp"
#include "server/storage/recovery/state.hpp"
#include "server/storage/segments/set_aside.hpp"

namespace moldau::storage::recovery {
namespace {

bool has_bad_sector(rt::file_system& files, const std::string& path, std::uint64_t size) {
  const auto file = files.open(path, rt::open_mode::read);
  if (!file) return false;
  std::vector<std::byte> piece(std::min<std::uint64_t>(size, 1U << 20U));
  for (std::uint64_t at = 0; at < size; at += piece.size()) {
    if (const auto read = (*file)->read_at(at, piece); !read) return read.error().code == errc::io_error;
  }
  return false;
}

}  // namespace

std::optional<std::string> find_unreadable_file(rt::file_system& files, const std::string& directory,
                                                const error& why) {
  if (why.code != errc::io_error) return std::nullopt;
  const auto entries = files.list(directory);
  if (!entries) return std::nullopt;
  for (const rt::directory_entry& one : *entries) {
    const auto has_suffix = [&](std::string_view suffix) {
      return parse_segment_file_name(one.name, suffix).has_value();
    };
    const std::array suffixes{names::log, names::offset_index, names::time_index, names::txn_index, names::snapshot};
    if (!std::ranges::any_of(suffixes, has_suffix) || !why.message.contains(one.name)) continue;
    if (has_bad_sector(files, rt::join_path(directory, one.name), one.size_bytes)) return one.name;
  }
  return std::nullopt;
}

result<void> set_unreadable_aside(rt::file_system& files, const std::string& directory, const std::string& name) {
  MOLDAU_TRY(write_integrity(files, directory, log_integrity::incomplete));
  MOLDAU_TRY_ASSIGN(const auto entries, files.list(directory));
  std::vector<offset> bases;
  for (const rt::directory_entry& one : entries) {
    const auto base = parse_segment_file_name(one.name, names::log);
    if (base && one.name >= name) bases.push_back(*base);
  }
  // The newest goes first, or a power cut would leave a log with a gap.
  std::ranges::sort(bases, std::greater());
  offset end = no_end;
  for (const offset base : bases) {
    MOLDAU_TRY(set_segment_aside(files, directory, base, end));
    end = base;
  }
  return {};
}

result<void> note_postponed_recovery(rt::file_system& files, const log_open_options& options) {
  const std::array<std::int64_t, 4> numbers{options.recovery_point.value(), options.log_start.value(),
                                            options.clean_shutdown ? 1 : 0, options.rewrite ? 1 : 0};
  return files.write_file_atomically(rt::join_path(options.directory, names::postponed_recovery),
                                     as_bytes(encode_checked_numbers(numbers)));
}

result<bool> read_postponed_recovery(rt::file_system& files, log_open_options& options) {
  const std::string path = rt::join_path(options.directory, names::postponed_recovery);
  if (!files.exists(path)) return false;
  MOLDAU_TRY_ASSIGN(const shared_bytes content, files.read_file(path));
  auto numbers = parse_checked_numbers(as_text(content)).value_or(std::vector<std::int64_t>());
  // Zeros, for a damaged note, have the whole log checked.
  numbers.resize(4);
  options.recovery_point = options.recorded_end = std::max(options.recovery_point, offset(numbers[0]));
  options.log_start = std::max(options.log_start, offset(numbers[1]));
  options.clean_shutdown = options.clean_shutdown && numbers[2] != 0;
  options.rewrite = options.rewrite || numbers[3] != 0;
  return true;
}

}  // namespace moldau::storage::recovery
