#include "file_listing.hpp"

#include <fnmatch.h>
#include <glob.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <map>
#include <system_error>
#include <tuple>
#include <utility>

#include "rotated_name.hpp"

namespace moldau::connectors::file {
namespace {

/// Empty, or with a slash at its end.
std::string folder_in(std::string_view path) {
  return std::string(path.substr(0, path.size() - name_in(path).size()));
}

std::vector<std::string> names_in_folder(const std::string& folder, std::vector<std::string>& problems) {
  std::vector<std::string> names;
  std::error_code failure;
  for (std::filesystem::directory_iterator entry(folder.empty() ? "." : folder, failure), end; !failure && entry != end;
       entry.increment(failure)) {
    names.push_back(entry->path().filename().string());
  }
  if (failure && failure != std::errc::no_such_file_or_directory && failure != std::errc::not_a_directory) {
    problems.push_back("Can't list " + folder + ": " + failure.message());
  }
  return names;
}

std::vector<std::string> folders_matching(const std::string& pattern) {
  if (pattern.find_first_of("*?[\\") == std::string::npos) return {pattern};
  std::vector<std::string> folders;
  glob_t found{};
  if (glob(pattern.c_str(), 0, nullptr, &found) == 0) folders.assign(found.gl_pathv, found.gl_pathv + found.gl_pathc);
  globfree(&found);
  std::erase_if(folders, [](const std::string& folder) { return !folder.ends_with('/'); });
  return folders;
}

/// The same in every task and after every restart. A log and its rotated files go to one task.
std::size_t task_of(const std::string& folder, std::string_view name, std::size_t task_count) {
  std::uint32_t hash = 2166136261U;
  for (const char byte : folder + family_name(name)) hash = (hash ^ static_cast<unsigned char>(byte)) * 16777619U;
  return hash % task_count;
}

void add_matches(const file_selection& selection, const file_selection::pattern& pattern, const std::string& folder,
                 std::map<std::string, listed_file>& files, std::vector<std::string>& problems) {
  const std::string wanted(name_in(pattern.text));
  const auto matches = [&](const std::string& name) {
    return selection.is_literal ? name == wanted : fnmatch(wanted.c_str(), name.c_str(), FNM_PERIOD) == 0;
  };
  std::vector<std::string> names = names_in_folder(folder, problems);
  // A file can be readable in a folder that can't be listed.
  if (selection.is_literal || wanted.find_first_of("*?[\\") == std::string::npos) names.push_back(wanted);
  for (const std::string& name : names) {
    std::vector<original_name> originals = original_names(name);
    std::erase_if(originals, [&](const original_name& original) { return !matches(original.name); });
    const bool is_selected = matches(name);
    if (!is_selected && originals.empty()) continue;
    if (selection.task_count > 1 && task_of(folder, name, selection.task_count) != selection.task_index) continue;
    listed_file& file = files[folder + name];
    file.is_selected |= is_selected;
    file.is_of_new_pattern &= pattern.is_new;
    for (const original_name& original : originals) {
      file.originals.push_back(folder + original.name);
      file.has_rotation_suffix |= !original.is_infix;
    }
  }
}

}  // namespace

std::string_view name_in(std::string_view path) {
  return path.substr(path.rfind('/') + 1);
}

file_listing list_files(const file_selection& selection) {
  file_listing out;
  std::map<std::string, listed_file> files;
  for (const file_selection::pattern& pattern : selection.patterns) {
    const std::string folder_pattern = folder_in(pattern.text);
    for (const std::string& folder :
         selection.is_literal ? std::vector{folder_pattern} : folders_matching(folder_pattern)) {
      add_matches(selection, pattern, folder, files, out.problems);
    }
  }
  for (auto& [path, file] : files) {
    const auto status = status_of(path);
    if (!status && errno != ENOENT) out.problems.push_back("Can't read " + path + ": " + std::strerror(errno));
    if (!status || !status->is_regular) continue;
    file.path = path;
    file.status = *status;
    out.files.push_back(std::move(file));
  }
  // Of files with equal times, the one with the higher number is older. Plain files come before their archives, which
  // may still be incomplete.
  std::ranges::sort(out.files, [](const listed_file& a, const listed_file& b) {
    return std::tuple(a.originals.empty(), a.status.modified_ns, is_gzip_name(a.path), std::string_view(b.path)) <
           std::tuple(b.originals.empty(), b.status.modified_ns, is_gzip_name(b.path), std::string_view(a.path));
  });
  return out;
}

missing_files_reason describe_missing_files(file_selection selection) {
  selection.task_count = 1;
  const file_listing listing = list_files(selection);
  if (!listing.files.empty()) return {};
  if (!listing.problems.empty()) return {.text = listing.problems.front(), .is_fault = true};
  bool lacks_folder = false;
  std::string names;
  for (const file_selection::pattern& pattern : selection.patterns) {
    const std::string folder = folder_in(pattern.text);
    const bool has_folder = folder.empty() || status_of(folder) ||
                            std::ranges::any_of(folders_matching(folder),
                                                [](const std::string& one) { return status_of(one).has_value(); });
    lacks_folder = lacks_folder || !has_folder;
    names += (names.empty() ? "" : ", ") + pattern.text + (has_folder ? "" : " (its folder doesn't exist)");
    if (std::error_code ignored; std::filesystem::is_directory(pattern.text, ignored)) {
      names +=
          " (it is a folder; for its files, set files=" + (std::filesystem::path(pattern.text) / "*").string() + ")";
    }
  }
  return {.text = "No file matches " + names + " on this worker; waiting for one", .is_fault = lacks_folder};
}

std::string find_inode_near(const std::string& path, std::int64_t inode) {
  std::error_code ignored_failure;
  std::vector<std::string> ignored_problems;
  std::vector<std::string> folders = {folder_in(path)};
  if (std::filesystem::is_symlink(path, ignored_failure)) {
    folders.push_back(folder_in(std::filesystem::weakly_canonical(path, ignored_failure).string()));
  }
  for (const std::string& folder : folders) {
    for (const std::string& name : names_in_folder(folder, ignored_problems)) {
      const auto status = status_of(folder + name);
      if (status && status->is_regular && status->inode == inode) return folder + name;
    }
  }
  return {};
}

}  // namespace moldau::connectors::file
