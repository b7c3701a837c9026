#pragma once

#include "admin/mirror/site.hpp"
#include "admin/mirror/state.hpp"

namespace moldau::mirror {

/// Adds the filters that a rejoin has handed to the way back, and names them.
[[nodiscard]] rt::task<result<scope>> inherit_filters(site& source, site& destination, scope given, note_sink note);

/// Names the patterns that match nothing at the source. It passes over the things that the source doesn't list.
[[nodiscard]] rt::task<void> report_unmatched_filters(site& source, scope given, note_sink note);

}  // namespace moldau::mirror
