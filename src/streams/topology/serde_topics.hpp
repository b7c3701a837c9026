#pragma once

#include <string_view>

#include "moldau/streams/steps.hpp"
#include "streams/topology/topology_parts.hpp"

/// Tells serdes with a `serde_context` where they write, so that those of a schema registry can choose their subjects.
namespace moldau::streams {

/// Null unless the serde takes a context.
[[nodiscard]] inline const detail::context_serde* as_context_serde(const serde_ptr& serde) {
  return dynamic_cast<const detail::context_serde*>(serde.get());
}

/// Remembers serdes that a program has named, since only an operator's own code may hold them.
void note_named_serdes(const flow_position& at, bool is_source);

/// Call it before the first task is made. Stores that share a serde share the first one's topic.
void bind_serdes(const topology_parts& parts, std::string_view application_id);

}  // namespace moldau::streams
