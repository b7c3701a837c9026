#include "cli/manifest/manifest_folder.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "cli/io/io_find_files.hpp"
#include "manifest/binding.hpp"
#include "manifest/files.hpp"

namespace moldau::cli {
namespace {

result<io::found_files> find_manifest_files(const std::vector<std::string>& paths) {
  return io::find_files(paths, {".YAML", ".YML", ".JSON"});
}

result<std::string> read_manifest_text(const std::string& path) {
  auto text = io::read_bounded(path, manifest::file_bytes_max, io::overflow::refuse);
  if (!text) return fail(errc::invalid_argument, text.error().message);
  return text;
}

/// Pruning would delete the resources of a bound folder's other files.
result<void> check_whole_folder_is_read(const std::string& binding_path, const std::set<std::string>& read_paths,
                                        std::vector<std::string>& gaps) {
  if (io::real_file_path(binding_path).empty()) return {};
  const std::string folder = binding_path.contains('/') ? binding_path.substr(0, binding_path.rfind('/') + 1) : ".";
  MOLDAU_TRY_ASSIGN(const io::found_files all, find_manifest_files({folder}));
  for (const std::string& path : all.matching) {
    if (read_paths.contains(io::real_file_path(path))) continue;
    gaps.push_back(
        fmt::format("{}: this file of the bound folder isn't among the paths. Give {} instead", path, folder));
    break;
  }
  return {};
}

}  // namespace

result<manifest::resources> read_manifest_paths(const manifest_arguments& given) {
  MOLDAU_TRY_ASSIGN(const io::found_files found, find_manifest_files(given.paths));
  std::vector<manifest::source_file> sources;
  std::set<std::string> read_paths;
  for (const std::string& path : found.matching) {
    MOLDAU_TRY_ASSIGN(std::string text, read_manifest_text(path));
    sources.push_back({path == "-" ? "standard input" : path, std::move(text)});
    read_paths.insert(io::real_file_path(path));
  }
  for (const std::string& path : given.paths) {
    const auto above = path == "-" ? std::nullopt : io::find_file_above(path, manifest::binding_file_name);
    if (!above || !read_paths.insert(io::real_file_path(*above)).second) continue;
    MOLDAU_TRY_ASSIGN(std::string text, read_manifest_text(*above));
    // The name is also common for the values of a Helm chart.
    if (text.contains(manifest::binding_kind)) sources.push_back({*above, std::move(text)});
  }
  const bool prunes = !given.scopes.empty();
  if (prunes) {
    for (const std::string& path : found.skipped)
      sources.push_back({.path = path, .text = read_manifest_text(path).value_or(""), .is_skipped = true});
  }
  MOLDAU_TRY_ASSIGN(manifest::resources out,
                    manifest::read_files(sources, {given.clusters.begin(), given.clusters.end()}));
  if (!prunes || !out.binding) return out;
  // A binding that is named beside standard input stands for a folder that another program has rendered.
  const auto is_given = [&](const std::string& path) { return std::ranges::count(given.paths, path) > 0; };
  if (!is_given("-") || !is_given(out.binding->at.path))
    MOLDAU_TRY(check_whole_folder_is_read(out.binding->at.path, read_paths, out.gaps));
  return out;
}

}  // namespace moldau::cli
