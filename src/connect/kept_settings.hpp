#pragma once

#include <string>
#include <string_view>

#include "connect/plugins.hpp"
#include "connect/stores/offsets.hpp"

/// A connector that has offsets from release 0.8, an earlier one or Kafka Connect must not change the form of its
/// records or the way in which it writes them. At its first start, its former defaults are stored beside its offsets.
/// They then act as ordinary settings, until its offsets are reset.
namespace moldau::connect {

/// The settings that such a connector keeps. `store` tells which defaults it had in 0.8.
[[nodiscard]] properties find_former_defaults(const plugin& type, std::string_view connector,
                                              const offset_table& store);

/// Stores the former defaults of a connector that has offsets and no entry yet, and an empty entry for one without
/// offsets. The caller must have read those offsets before it caught up with `store`.
[[nodiscard]] rt::task<result<void>> store_kept_settings(const plugin& type, std::string connector, bool has_offsets,
                                                         offset_store& store);

/// Any thread.
[[nodiscard]] properties read_kept_settings(std::string_view connector, const offset_table& store);

}  // namespace moldau::connect
