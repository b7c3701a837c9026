#include "admin/manifest/gaps.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <ranges>

#include "core/config/text.hpp"

namespace moldau::manifest {
namespace {

/// These fields of a kustomization change neither the names nor the specs of Strimzi's resources.
constexpr auto harmless_kustomize_fields = std::to_array<std::string_view>(
    {"apiVersion", "kind", "metadata", "namespace", "labels", "commonLabels", "images", "replicas", "secretGenerator",
     "configMapGenerator", "generatorOptions", "buildMetadata", "sortOptions"});

std::string file_name_of(const std::string& path) {
  return path.substr(path.rfind('/') + 1);
}

bool is_kustomization(const std::string& path, const yaml_node& document) {
  return document["apiVersion"].text.starts_with("kustomize.config.k8s.io/") ||
         file_name_of(path).starts_with("kustomization.");
}

bool is_read(const std::string& path, const std::set<std::string>& read_paths) {
  const auto below = read_paths.lower_bound(path + "/");
  return read_paths.contains(path) || (below != read_paths.end() && below->starts_with(path + "/"));
}

void check_kustomization(const std::string& path, const yaml_node& document, const std::set<std::string>& read_paths,
                         std::vector<std::string>& out) {
  const auto add = [&](const yaml_node& at, std::string_view cause) {
    out.push_back(fmt::format("{}:{}: {}. Pipe in the output of 'kustomize build'", path, at.line, cause));
  };
  const auto is_strimzis = [](const yaml_node& one) { return one.key.starts_with("strimzi.io/"); };
  for (const yaml_node& field : document.items) {
    if (field.is_null() || std::ranges::count(harmless_kustomize_fields, field.key) > 0) continue;
    if (field.type == yaml_node::form::list && field.items.empty()) continue;
    if (field.key == "commonAnnotations" && std::ranges::none_of(field.items, is_strimzis)) continue;
    if (field.key != "resources" && field.key != "bases") {
      add(field, fmt::format("'{}' takes effect only in Kustomize", field.key));
      continue;
    }
    for (const yaml_node& entry : field.items) {
      if (!is_read(normal_path(path.substr(0, path.rfind('/') + 1) + entry.text), read_paths))
        add(entry, fmt::format("{} isn't among the files", entry.text));
    }
  }
}

template <typename Predicate>
const yaml_node* find_node(const yaml_node& node, const Predicate& is_wanted) {
  if (is_wanted(node)) return &node;
  for (const yaml_node& item : node.items) {
    if (const yaml_node* const found = find_node(item, is_wanted)) return found;
  }
  return nullptr;
}

bool is_strimzi_resource(const yaml_node& node) {
  return std::ranges::count(strimzi_kinds, node["kind"].text) > 0 && !node["metadata"].is_null();
}

bool has_placeholder(const yaml_node& node) {
  return node.text.contains("{{") || node.text.contains("${") || node.text.contains("$(");
}

void check_document(const std::string& path, const yaml_node& document, std::vector<std::string>& out) {
  const auto add = [&](const yaml_node& at, std::string_view cause) {
    out.push_back(fmt::format("{}:{}: {}", path, at.line, cause));
  };
  const std::string& type = document["kind"].text;
  if (const yaml_node& list = type.ends_with("List") ? document["items"] : document;
      list.type == yaml_node::form::list) {
    for (const yaml_node& one : list.items) check_document(path, one, out);
  } else if (type.starts_with("ENC[")) {
    add(document, "this resource is encrypted. Decrypt it first");
  } else if (const yaml_node* const nested = find_node(document, is_strimzi_resource);
             nested != nullptr && nested != &document) {
    add(*nested, "this resource is inside another document. Render the template first");
  }
}

void check_placeholders(const std::string& path, const yaml_node& document, std::vector<std::string>& out) {
  const std::string& type = document["kind"].text;
  if (const yaml_node& list = type.ends_with("List") ? document["items"] : document;
      list.type == yaml_node::form::list) {
    for (const yaml_node& one : list.items) check_placeholders(path, one, out);
  }
  if (!is_strimzi_resource(document)) return;
  // A connector's settings have references of their own, and a topic's name is checked anyway.
  const yaml_node* found = find_node(document["spec"]["authorization"], has_placeholder);
  if (type != "KafkaTopic" && has_placeholder(document["metadata"]["name"])) found = &document["metadata"]["name"];
  if (found == nullptr) return;
  out.push_back(
      fmt::format("{}:{}: '{}' has a placeholder. Render the template first", path, found->line, found->text));
}

/// A kustomization that changes only other kinds, such as an application's Deployment, does no harm.
void check_transformations(const source_file& file, const yaml_node& document,
                           const std::set<std::string>& resource_paths, std::vector<std::string>& out) {
  const std::string folder = file.path.substr(0, file.path.rfind('/') + 1);
  const auto concerns_resources = [&](const yaml_node& node) {
    return (!file.is_skipped && mentions_strimzi_kind(node.text)) ||
           resource_paths.contains(normal_path(folder + node.text));
  };
  const auto is_below = [&](const std::string& path) { return path.starts_with(normal_path(folder) + "/"); };
  for (const yaml_node& field : document.items) {
    const bool renames = (field.key == "namePrefix" || field.key == "nameSuffix") && !field.text.empty() &&
                         !file.is_skipped && std::ranges::any_of(resource_paths, is_below);
    const bool patches = (field.key.starts_with("patches") || field.key == "replacements") &&
                         find_node(field, concerns_resources) != nullptr;
    if (!renames && !patches) continue;
    out.push_back(fmt::format("{}:{}: '{}' takes effect only in Kustomize. Pipe in the output of 'kustomize build'",
                              file.path, field.line, field.key));
  }
}

bool has_ytt_directives(const std::string& text) {
  return text.starts_with("#@ ") || text.contains("\n#@ ");
}

}  // namespace

bool is_kustomization_path(const std::string& path) {
  return file_name_of(path) == "kustomization.yaml" || file_name_of(path) == "kustomization.yml";
}

bool mentions_strimzi_kind(std::string_view text) {
  return std::ranges::any_of(strimzi_kinds, [&](std::string_view type) { return text.contains(type); });
}

std::vector<std::string> find_unrendered(const source_file& file, const std::vector<yaml_node>& documents,
                                         const std::set<std::string>& resource_paths) {
  std::vector<std::string> out;
  if (!file.is_skipped && has_ytt_directives(file.text) && mentions_strimzi_kind(file.text))
    out.push_back(file.path + ": this file has directives of ytt. Render the template first");
  for (const yaml_node& one : documents) {
    if (is_kustomization(file.path, one)) {
      check_transformations(file, one, resource_paths, out);
    } else if (!file.is_skipped) {
      check_placeholders(file.path, one, out);
    }
  }
  return out;
}

std::string normal_path(const std::string& path) {
  std::vector<std::string_view> parts;
  for (const auto each : std::views::split(path, '/')) {
    const std::string_view part(each.begin(), each.end());
    if (part == ".." && !parts.empty() && parts.back() != "..") {
      parts.pop_back();
    } else if (!part.empty() && part != ".") {
      parts.push_back(part);
    }
  }
  std::string out = path.starts_with('/') ? "" : ".";
  for (const std::string_view part : parts) out.append("/").append(part);
  return out;
}

std::optional<std::string> check_skipped_file(const source_file& file, const std::set<std::string>& read_paths) {
  const std::string path = normal_path(file.path);
  const std::string name = config::upper_case(file_name_of(path));
  for (const char* prose : {".MD", ".RST", ".ADOC", "README", "README.TXT"}) {
    if (name.ends_with(prose)) return std::nullopt;
  }
  // A template beside its result, or an editor's backup.
  const std::string stem = path.substr(0, path.find('.', path.rfind('/')));
  for (const char* extension : {".yaml", ".yml", ".json"}) {
    if (read_paths.contains(stem + extension)) return std::nullopt;
  }
  const bool is_template = name.contains(".YAML") || name.contains(".YML") || name.contains(".JSON.") ||
                           name.ends_with(".JSONNET") || name == "KUSTOMIZATION";
  if (!is_template && !file.text.contains("kafka.strimzi.io/")) return std::nullopt;
  return file.path +
         ": this file may hold resources, but only .yaml, .yml and .json are read. Render, rename or remove it";
}

std::vector<std::string> find_gaps(const source_file& file, const std::vector<yaml_node>& documents,
                                   const std::set<std::string>& read_paths) {
  std::vector<std::string> out;
  if (documents.empty()) out.push_back(file.path + ": this is empty. If its resources are meant to go, remove it");
  if (file_name_of(file.path) == "Chart.yaml")
    out.push_back(file.path + ": this folder is a Helm chart. Pipe in the output of 'helm template'");
  if (has_ytt_directives(file.text))
    out.push_back(file.path + ": this file has directives of ytt. Render the template first");
  for (const yaml_node& one : documents) {
    if (is_kustomization(file.path, one)) {
      check_kustomization(file.path, one, read_paths, out);
    } else {
      check_document(file.path, one, out);
    }
  }
  return out;
}

}  // namespace moldau::manifest
