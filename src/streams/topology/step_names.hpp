#pragma once

#include <map>
#include <string>
#include <string_view>

#include "streams/topology/topology_parts.hpp"

namespace moldau::streams {

/// Whether the name has the number of a step's position.
[[nodiscard]] bool is_generated_name(std::string_view name);

/// By the generated names of nodes: the step in the user's terms, such as "filter behind topic orders".
using step_descriptions = std::map<std::string, std::string, std::less<>>;

[[nodiscard]] step_descriptions describe_steps(const topology_parts& parts);

/// The message with a description before each generated name, which follows in parentheses.
[[nodiscard]] std::string explain_step_names(const step_descriptions& steps, std::string_view message);

}  // namespace moldau::streams
