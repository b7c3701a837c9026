#pragma once

#include "moldau/connect/value.hpp"

namespace moldau::connect {

/// Gives the dates, decimals and bytes of `plain` the types that they have in its Extended JSON.
[[nodiscard]] value restore_document_types(const value& extended, const value& plain);

}  // namespace moldau::connect
