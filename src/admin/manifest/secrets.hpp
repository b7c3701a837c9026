#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "admin/manifest/resources.hpp"
#include "core/config/providers.hpp"

namespace moldau::manifest {

/// Errors: a sentence that says where to put the value.
using secret_lookup = std::function<result<std::string>(const secret_reference&)>;

/// Looks in the variable `MOLDAU_SECRET_<NAME>_<KEY>`, then in `<folder>/<name>/<key>`, and then in `of_files`.
/// So a file can't make the tool read any other variable or path. `folder` may be empty.
[[nodiscard]] secret_lookup make_secret_lookup(config::provider_sources sources, std::string folder,
                                               secret_values of_files);

/// Begins a reference of Strimzi's config provider: `${secrets:[namespace/]name:key}`.
inline constexpr std::string_view secret_prefix = "${secrets:";

/// Replaces those references in a connector's setting. Those of other providers are left to the worker.
[[nodiscard]] result<std::string> resolve_secrets(std::string_view text, const secret_lookup& find);
/// Whether the mask in a worker's value `shown` may hide text of the file itself, and not only its secrets.
[[nodiscard]] bool hides_written_text(std::string_view written, std::string_view shown);
[[nodiscard]] std::string masks_to_references(std::string text, std::string_view connector_name,
                                              std::string_view setting);

}  // namespace moldau::manifest
