#include "cli/io/io_find_files.hpp"

#include <fmt/format.h>

#include <array>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <memory>

#include "config/text.hpp"

namespace moldau::cli::io {
namespace {

struct file_finder {
  const std::set<std::string>& extensions;
  std::set<std::filesystem::path> seen = {};
  found_files found = {};

  void visit(const std::filesystem::path& path) {
    // A pipe has no canonical path, and a missing file fails when it is read.
    std::error_code unresolved;
    const auto target = std::filesystem::canonical(path, unresolved);
    if (!seen.insert(unresolved ? path : target).second) return;
    if (!std::filesystem::is_directory(path)) return found.matching.push_back(path);
    const std::set<std::filesystem::directory_entry> entries(std::filesystem::directory_iterator(path), {});
    for (const auto& one : entries) {
      if (one.path().filename().string().starts_with('.')) continue;
      if (one.is_directory() || extensions.contains(config::upper_case(one.path().extension().string()))) {
        visit(one.path());
      } else if (std::error_code ignored; one.is_regular_file(ignored)) {
        found.skipped.push_back(one.path());
      }
    }
  }
};

}  // namespace

result<found_files> find_files(const std::vector<std::string>& paths, const std::set<std::string>& extensions) {
  file_finder finder{extensions};
  try {
    for (const std::string& path : paths) finder.visit(path);
  } catch (const std::filesystem::filesystem_error& why) {
    return fail(errc::io_error, fmt::format("{}: {}", why.path1().string(), why.code().message()));
  }
  return finder.found;
}

std::optional<std::string> find_file_above(const std::string& path, std::string_view name) {
  std::error_code ignored;
  auto folder = std::filesystem::absolute(path, ignored).lexically_normal();
  for (; folder.has_relative_path(); folder = folder.parent_path()) {
    if (std::filesystem::is_regular_file(folder / name, ignored)) return (folder / name).string();
    if (std::filesystem::exists(folder / ".git", ignored)) break;
  }
  return std::nullopt;
}

std::string real_file_path(const std::string& path) {
  std::error_code ignored;
  return std::filesystem::is_regular_file(path, ignored) ? std::filesystem::canonical(path, ignored).string() : "";
}

result<std::string> read_bounded(const std::string& path, std::size_t bytes_max, overflow rule) {
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> opened(path == "-" ? nullptr : std::fopen(path.c_str(), "rb"),
                                                               std::fclose);
  std::FILE* const file = path == "-" ? stdin : opened.get();
  std::string out;
  const auto drop_first_lines = [&] {
    const std::size_t end = out.find('\n', out.size() - bytes_max);
    out.erase(0, end == std::string::npos ? end : end + 1);
  };
  std::array<char, 65536> part{};
  while (file != nullptr && std::ferror(file) == 0 && std::feof(file) == 0) {
    out.append(part.data(), std::fread(part.data(), 1, part.size(), file));
    if (rule == overflow::refuse && out.size() > bytes_max)
      return fail(errc::invalid_argument,
                  fmt::format("{}: the file is larger than {} MiB; split it", path, bytes_max >> 20U));
    if (out.size() > 2 * bytes_max) drop_first_lines();
  }
  if (file == nullptr || std::ferror(file) != 0)
    return fail(errc::io_error, fmt::format("{}: {}", path, std::strerror(errno)));
  if (out.size() > bytes_max) drop_first_lines();
  return out;
}

}  // namespace moldau::cli::io
