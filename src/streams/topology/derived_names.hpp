#pragma once

#include <string>
#include <string_view>

#include "streams/topology/topology_parts.hpp"

namespace moldau::streams {

/// A name for a store or an internal topic that doesn't depend on the step's position: `base` and `ending`.
///
/// Returns `usual` if `usual` has no number, if `base` is empty or has one, or
/// if another step has taken the name. The caller still uses up its numbers, so that the other steps keep theirs.
[[nodiscard]] std::string derive_name(topology_parts& parts, const std::string& usual, std::string_view base,
                                      std::string_view ending);

/// The numbered name that a derived one has replaced; other names stay.
[[nodiscard]] std::string usual_name_of(const topology_parts& parts, const std::string& name);

}  // namespace moldau::streams
