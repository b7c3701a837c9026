#pragma once

#include <string>
#include <string_view>

#include "moldau/client/options.hpp"
#include "moldau/core/result.hpp"

namespace moldau::cli {

/// Whether two lists of addresses or URLs, separated by commas, have one in common.
[[nodiscard]] bool share_an_address(std::string_view left, std::string_view right);

/// Succeeds only if the brokers of MOLDAU_BOOTSTRAP_SERVER and those of a named file are known to be one cluster.
/// Errors: `invalid_argument`, which says how to choose.
[[nodiscard]] result<void> check_same_cluster(const client::properties& login, const std::string& of_variable,
                                              const std::string& of_file);

}  // namespace moldau::cli
