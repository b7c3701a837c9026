#pragma once

#include "moldau/connect/value.hpp"

namespace moldau::connect {

/// Gives the dates, decimals, 64-bit integers and bytes of `plain` the types that they have in its Extended JSON.
[[nodiscard]] value restore_document_types(const value& extended, const value& plain);

/// The same kind of document, from a value whose schema was inferred from that value alone.
[[nodiscard]] value to_typed_document(const schema& inferred, const value& one);

}  // namespace moldau::connect
