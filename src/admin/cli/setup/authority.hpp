#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "moldau/core/result.hpp"

/// Keys, certificates and passwords for a new cluster. All come from OpenSSL's generator.
namespace moldau::cli::setup {

/// Both in PEM.
struct key_pair {
  std::string key;
  std::string certificate;
};

[[nodiscard]] key_pair make_authority();
/// A key and its certificate in one PEM text. Errors: `invalid_argument`, if the authority is damaged.
[[nodiscard]] result<std::string> issue_certificate(const key_pair& authority, const std::string& common_name,
                                                    const std::vector<std::string>& hosts);
/// Random letters and digits, five bits each.
[[nodiscard]] std::string make_secret(std::size_t length);

}  // namespace moldau::cli::setup
