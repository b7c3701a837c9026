#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "moldau/streams/topology.hpp"

/// Applies the settings that an edition turns on. `choose_defaults` has the editions themselves.
namespace moldau::streams {

/// For a message: the builder's argument that turns this setting off, in the program's language.
[[nodiscard]] std::string spell_disabled(const topology_parts& parts, std::string_view setting);

/// `choose_defaults` warns of settings that need watermarks, but a program may turn those on later.
void withdraw_watermark_warnings(topology_parts& parts);

/// The grace period of a window, in ms. `unstated_grace` is 0, or a mistake if the program requires one.
[[nodiscard]] std::int64_t settle_grace(topology& in, std::int64_t grace_ms);

/// For a join of a stream with a table: with `builder_options::load_tables_first`, calls `load_first` for the topics
/// that the table's rows come from.
void load_joined_table_first(topology& in, const std::string& stream_node, const std::string& table_node);

}  // namespace moldau::streams
