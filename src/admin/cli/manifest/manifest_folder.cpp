#include "admin/cli/manifest/manifest_folder.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "admin/cli/io/io_find_files.hpp"
#include "admin/cli/manifest/manifest_views.hpp"
#include "admin/manifest/binding.hpp"
#include "admin/manifest/files.hpp"
#include "admin/manifest/selection.hpp"
#include "admin/manifest/yaml.hpp"

namespace moldau::cli {
namespace {

std::set<std::string> manifest_extensions() {
  return {".YAML", ".YML", ".JSON"};
}

result<io::found_files> find_manifest_files(const std::vector<std::string>& paths) {
  std::set<std::string> extensions = manifest_extensions();
  extensions.insert(".SQL");
  MOLDAU_TRY_ASSIGN(io::found_files found, io::find_files(paths, extensions));
  // A folder may also have a database's scripts.
  std::erase_if(found.matching, [](const std::string& path) {
    if (!is_sql_path(path)) return false;
    const auto text = io::read_bounded(path, manifest::file_bytes_max, io::overflow::refuse);
    return text && convert_view_script(*text) == "";
  });
  return found;
}

std::string folder_of_file(const std::string& path) {
  return path.contains('/') ? path.substr(0, path.rfind('/') + 1) : "./";
}

result<std::string> read_manifest_text(const std::string& path) {
  auto text = io::read_bounded(path, manifest::file_bytes_max, io::overflow::refuse);
  if (!text) return fail(errc::invalid_argument, text.error().message);
  return text;
}

/// The file of the usual name, or else those that hold a binding and no resources.
result<std::vector<manifest::source_file>> read_folder_bindings(const std::string& folder) {
  constexpr std::size_t binding_bytes_max = std::size_t{64} << 10U;
  std::vector<manifest::source_file> out;
  for (const std::string& path : io::list_own_files(folder, manifest_extensions())) {
    if (path.ends_with(fmt::format("/{}", manifest::binding_file_name))) {
      MOLDAU_TRY_ASSIGN(std::string text, read_manifest_text(path));
      // The name is also common for the values of a Helm chart.
      if (text.contains(manifest::binding_kind)) return std::vector<manifest::source_file>{{path, std::move(text)}};
      continue;
    }
    auto text = io::read_bounded(path, binding_bytes_max, io::overflow::refuse);
    if (!text || !text->contains(manifest::binding_kind)) continue;
    const auto documents = manifest::parse_yaml(*text, path);
    if (documents && !documents->empty() && std::ranges::all_of(*documents, manifest::is_binding))
      out.push_back({path, *std::move(text)});
  }
  return out;
}

/// Adds the nearest binding at or above `path`. One that is among the given files takes the place of those with
/// unusual names, so a folder may have one for each cluster.
result<void> add_binding_above(const std::string& path, bool is_bound, std::set<std::string>& read_paths,
                               std::vector<manifest::source_file>& sources) {
  for (const std::string& folder : io::list_folders_above(path)) {
    MOLDAU_TRY_ASSIGN(auto bindings, read_folder_bindings(folder));
    for (manifest::source_file& one : bindings) {
      if (is_bound && !one.path.ends_with(fmt::format("/{}", manifest::binding_file_name))) continue;
      if (read_paths.insert(io::real_file_path(one.path)).second) sources.push_back(std::move(one));
    }
    if (!bindings.empty()) break;
  }
  return {};
}

/// A file that is given by itself may be one of its patches.
void add_kustomization_beside(const std::string& path, std::set<std::string>& read_paths,
                              std::vector<manifest::source_file>& sources) {
  if (io::real_file_path(path).empty()) return;
  for (const char* name : {"kustomization.yaml", "kustomization.yml"}) {
    const std::string beside = folder_of_file(path) + name;
    const std::string real = io::real_file_path(beside);
    if (real.empty() || !read_paths.insert(real).second) continue;
    sources.push_back({.path = beside, .text = read_manifest_text(beside).value_or(""), .is_skipped = true});
  }
}

/// Pruning would delete the resources of a bound folder's other files.
result<void> check_whole_folder_is_read(const std::string& binding_path, const std::set<std::string>& read_paths,
                                        std::vector<std::string>& gaps) {
  if (io::real_file_path(binding_path).empty()) return {};
  const std::string folder = folder_of_file(binding_path);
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
    if (is_sql_path(path)) {
      auto converted = convert_view_script(text);
      if (!converted) return fail(errc::invalid_argument, fmt::format("{}: {}", path, converted.error().message));
      text = *std::move(converted);
    }
    sources.push_back({path == "-" ? "standard input" : path, std::move(text)});
    read_paths.insert(io::real_file_path(path));
  }
  const bool is_bound = std::ranges::any_of(sources, [](const manifest::source_file& one) {
    if (!one.text.contains(manifest::binding_kind)) return false;
    const auto documents = manifest::parse_yaml(one.text, one.path);
    return documents && std::ranges::any_of(*documents, manifest::is_binding);
  });
  std::set<std::string> checked_paths = read_paths;
  for (const std::string& path : given.paths) {
    if (path == "-") continue;
    MOLDAU_TRY(add_binding_above(path, is_bound, read_paths, sources));
    add_kustomization_beside(path, checked_paths, sources);
  }
  const bool prunes = !given.scopes.empty();
  if (prunes) {
    for (const std::string& path : found.skipped)
      sources.push_back({.path = path, .text = read_manifest_text(path).value_or(""), .is_skipped = true});
  }
  MOLDAU_TRY_ASSIGN(manifest::resources out,
                    manifest::read_files(sources, {given.clusters.begin(), given.clusters.end()}));
  for (const std::string& path : found.missing)
    out.gaps.push_back(path +
                       ": this is a link to nothing, or a submodule that isn't checked out. Restore or remove it");
  if (!prunes || !out.binding) return out;
  // A binding that is named beside standard input stands for a folder that another program has rendered.
  const auto is_given = [&](const std::string& path) { return std::ranges::count(given.paths, path) > 0; };
  if (!is_given("-") || !is_given(out.binding->at.path))
    MOLDAU_TRY(check_whole_folder_is_read(out.binding->at.path, read_paths, out.gaps));
  return out;
}

std::vector<manifest::neighbour> find_neighbours(const manifest::binding& own, const std::string& cluster_id) {
  std::vector<manifest::neighbour> out;
  const std::string own_path = io::real_file_path(own.at.path);
  if (own_path.empty()) return out;
  for (const std::string& folder : io::list_nearby_folders(folder_of_file(own.at.path))) {
    for (const auto& file : read_folder_bindings(folder).value_or(std::vector<manifest::source_file>())) {
      const auto alone = manifest::read_files({file});
      if (!alone || !alone->binding || io::real_file_path(file.path) == own_path ||
          std::ranges::count(alone->binding->clusters, cluster_id) == 0)
        continue;
      manifest_arguments whole;
      whole.paths = {folder};
      const auto files = read_manifest_paths(whole);
      out.push_back({.bound = *alone->binding});
      if (files) out.back().declared = manifest::list_ids(*files);
    }
  }
  return out;
}

}  // namespace moldau::cli
