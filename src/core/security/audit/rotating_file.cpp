#include "core/security/audit/rotating_file.hpp"

#include <fmt/format.h>

#include <array>

#include "core/base/assert.hpp"

namespace moldau::security::audit {
namespace {

result<void> rotate_audit_file(rt::file_system& files, const rotating_file& of) {
  const auto numbered = [&](std::int32_t age) { return age == 0 ? of.path : fmt::format("{}.{}", of.path, age); };
  // Only as far as the first gap, so that the retry of an interrupted rotation deletes nothing more.
  std::int32_t gap = 1;
  while (gap < of.files_max - 1 && files.exists(numbered(gap))) ++gap;
  for (; gap > 0; --gap) MOLDAU_TRY(files.rename(numbered(gap - 1), numbered(gap)));
  return {};
}

/// A crash may have left half a line. Returns the file's size.
result<std::uint64_t> end_last_line(rt::file& file) {
  MOLDAU_TRY_ASSIGN(const std::uint64_t size, file.size());
  if (size == 0) return size;
  std::array<std::byte, 1> last{};
  MOLDAU_TRY(file.read_at(size - 1, last));
  if (last[0] == std::byte{'\n'}) return size;
  MOLDAU_TRY(file.write_at(size, as_bytes(std::string_view("\n"))));
  return size + 1;
}

}  // namespace

result<void> rotating_file::append(rt::file_system& files, std::string_view& lines) const {
  MOLDAU_ASSERT(files_max >= 2 && (lines.empty() || lines.ends_with('\n')));
  while (!lines.empty()) {
    MOLDAU_TRY(files.make_directories(rt::parent_path(path)));
    MOLDAU_TRY_ASSIGN(const auto file, files.open(path, rt::open_mode::create));
    MOLDAU_TRY_ASSIGN(const std::uint64_t size, end_last_line(*file));
    std::size_t end = lines.substr(0, size < size_max_bytes ? size_max_bytes - size : 0).rfind('\n');
    if (end == std::string_view::npos && size > 0) {
      MOLDAU_TRY(rotate_audit_file(files, *this));
      continue;
    }
    if (end == std::string_view::npos) end = lines.find('\n');
    auto written = file->write_at(size, as_bytes(lines.substr(0, end + 1)));
    if (written && syncs) written = file->sync_data();
    if (written && syncs && size == 0) written = files.sync_directory(rt::parent_path(path));
    if (!written) {
      // The retry writes these lines again.
      static_cast<void>(file->truncate(size));
      return written;
    }
    lines.remove_prefix(end + 1);
  }
  return {};
}

}  // namespace moldau::security::audit
