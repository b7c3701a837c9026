#pragma once

#include <string_view>

/// The names by which views learn the positions that belong together. docs/internals/views-chains.md has the format.
namespace moldau::values {

/// The header that has those positions, in a view's status record and in a record of `capture_commits_topic`.
inline constexpr std::string_view commit_header = "moldau.commit";
/// Capture connectors write here at which offsets their database's transactions end. The key is the connector's name.
inline constexpr std::string_view capture_commits_topic = "_moldau-capture-commits";

}  // namespace moldau::values
