#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "streams/topology/topology_parts.hpp"

/// Changes a finished topology, so that it has the stores and topics with which an application has run so far.
namespace moldau::streams {

/// The steps of this topic read it directly, and not through its entry in `topology_parts::input_copies`.
void remove_input_copy(topology& in, const std::string& topic);

/// Does that for all topics, and removes `topology_parts::gathering_topics` too. Later steps get the numbers that they
/// would have had without those.
void read_all_inputs_directly(topology& in);

/// Gives stores and internal topics the numbered names that `derive_name` has replaced. `is_in_use` takes the name of a
/// topic without the application's id, and a name changes if only its numbered form is in use.
void use_numbered_names(topology& in, const std::function<bool(const std::string& topic)>& is_in_use);

/// Sums and their like sort their input, if a store for that is in use. Records may be waiting in it.
void keep_sorting(topology& in, const std::function<bool(const std::string& topic)>& is_in_use);

/// The name under which the application keeps a store, or a time that begins with a store's name.
[[nodiscard]] std::string stored_name_of(const topology_parts& parts, std::string_view name);

}  // namespace moldau::streams
