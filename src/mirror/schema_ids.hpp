#pragma once

#include <cstdint>
#include <string_view>

#include "mirror/site.hpp"

namespace moldau::mirror {

inline constexpr std::string_view schemas_topic = "_schemas";
/// The number of ids that are left to the source's registry.
inline constexpr std::int64_t reserved_schema_ids = 100'000;

/// Appends one record to the sealed `_schemas`, after which the registry skips the ids that its source may have given
/// out meanwhile. Otherwise a copied record whose schema is missing could be read with an unrelated one.
[[nodiscard]] rt::task<result<void>> reserve_schema_ids(site& destination);

}  // namespace moldau::mirror
