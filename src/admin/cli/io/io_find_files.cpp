#include "admin/cli/io/io_find_files.hpp"

#include <fmt/format.h>

#include <array>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <memory>

#include "core/config/text.hpp"

namespace moldau::cli::io {
namespace {

std::set<std::filesystem::directory_entry> list_visible_entries(const std::filesystem::path& folder) {
  std::set<std::filesystem::directory_entry> out;
  std::error_code failure;
  for (std::filesystem::directory_iterator at(folder, failure), end; !failure && at != end; at.increment(failure)) {
    if (!at->path().filename().string().starts_with('.')) out.insert(*at);
  }
  return out;
}

std::filesystem::path absolute_folder(const std::string& path) {
  std::error_code ignored;
  auto out = std::filesystem::absolute(path, ignored).lexically_normal();
  return out.has_filename() && std::filesystem::is_directory(out, ignored) ? out : out.parent_path();
}

bool is_repository(const std::filesystem::path& folder) {
  std::error_code ignored;
  return std::filesystem::exists(folder / ".git", ignored);
}

bool is_submodule(const std::filesystem::path& folder) {
  constexpr std::size_t modules_bytes_max = std::size_t{1} << 20U;
  const std::vector<std::string> above = list_folders_above(folder);
  if (above.empty()) return false;
  const auto modules = read_bounded(above.back() + "/.gitmodules", modules_bytes_max, overflow::refuse);
  const std::string relative = absolute_folder(folder).lexically_relative(above.back());
  return modules && (*modules + "\n").contains("path = " + relative + "\n");
}

void add_subfolders(const std::filesystem::path& folder, bool is_recursive, std::vector<std::string>& out) {
  for (const auto& one : list_visible_entries(folder)) {
    std::error_code ignored;
    if (one.is_symlink(ignored) || !one.is_directory(ignored) || is_repository(one.path())) continue;
    out.push_back(one.path());
    if (is_recursive) add_subfolders(one.path(), true, out);
  }
}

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
    if (entries.empty() && is_submodule(path)) found.missing.push_back(path);
    for (const auto& one : entries) {
      if (one.path().filename().string().starts_with('.')) continue;
      if (one.is_directory() || extensions.contains(config::upper_case(one.path().extension().string()))) {
        visit(one.path());
      } else if (std::error_code ignored; one.is_regular_file(ignored)) {
        found.skipped.push_back(one.path());
      } else if (!std::filesystem::exists(one.path(), ignored)) {
        found.missing.push_back(one.path());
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

std::vector<std::string> list_folders_above(const std::string& path) {
  std::vector<std::string> out;
  for (auto folder = absolute_folder(path); folder.has_relative_path(); folder = folder.parent_path()) {
    out.push_back(folder);
    if (is_repository(folder)) break;
  }
  return out;
}

std::vector<std::string> list_nearby_folders(const std::string& folder) {
  const std::vector<std::string> above = list_folders_above(folder);
  std::vector<std::string> out;
  if (above.empty()) return out;
  if (is_repository(above.back())) {
    out.push_back(above.back());
    add_subfolders(above.back(), true, out);
  } else {
    add_subfolders(absolute_folder(folder).parent_path(), false, out);
  }
  std::erase(out, above.front());
  return out;
}

std::vector<std::string> list_own_files(const std::string& folder, const std::set<std::string>& extensions) {
  std::vector<std::string> out;
  for (const auto& one : list_visible_entries(folder)) {
    std::error_code ignored;
    if (extensions.contains(config::upper_case(one.path().extension().string())) && one.is_regular_file(ignored))
      out.push_back(one.path());
  }
  return out;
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
