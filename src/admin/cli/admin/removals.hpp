#pragma once

#include <string_view>
#include <vector>

#include "moldau/client/admin.hpp"

namespace moldau::cli {

/// Whether `of` can have a property of that name, in this release; DescribeConfigs doesn't list all that aren't set.
[[nodiscard]] bool is_property_of(const client::config_resource& of, std::string_view name);

/// Kafka's brokers put back to its default whatever they are told, a misspelt name too, and say that it is done.
///
/// Errors: `invalid_argument` for a name among the removals of `changes` that `of` has no property of, with the nearest
/// one that it has; or why the broker can't be asked. One that exists and isn't set is fine, as for Kafka's tool.
[[nodiscard]] result<void> check_removals(client::admin& admin, const client::config_resource& of,
                                          const std::vector<client::config_change>& changes);

}  // namespace moldau::cli
