#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "admin/manifest/field_reader.hpp"
#include "admin/manifest/resources.hpp"
#include "admin/manifest/selection.hpp"

/// Keeps a folder within the scope of its `FolderBinding`.
namespace moldau::manifest {

inline constexpr std::string_view binding_kind = "FolderBinding";
/// The usual name. Under another one, a binding is found above the given paths only in a file of its own.
inline constexpr std::string_view binding_file_name = "moldau.yaml";

/// True also for a misspelt binding, which must be refused and not skipped.
[[nodiscard]] bool is_binding(const yaml_node& document);
[[nodiscard]] binding read_binding(const field_reader& in, const yaml_node& document);

[[nodiscard]] bool is_in_scope(const binding& bound, const resource_id& id);

/// Whether the scope of `other` has this name too, by a pattern at least as narrow: `shop-eu-*` against `shop-*`.
[[nodiscard]] bool is_claimed_by(const binding& other, const binding& own, const resource_id& id);

/// Reads the values of `--prune`, where "all" is the binding's whole scope. Errors: `invalid_argument`.
[[nodiscard]] result<selection> parse_pruning(std::vector<std::string> scopes, const std::optional<binding>& bound);

/// A sentence for each resource, grant, connector's topic and pattern of `prune` outside the scope of the files.
[[nodiscard]] std::vector<std::string> check_scope(const resources& files, const selection& prune);

}  // namespace moldau::manifest
