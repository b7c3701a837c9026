#pragma once

#include <string>

#include "config_keys.hpp"
#include "s3_client.hpp"

/// The settings that the sink and the source share: endpoint, credentials and encryption.
namespace moldau::connectors::s3 {

void define_connection(connect::config_definition& to);
/// Adds the mistakes that it finds to `out`.
[[nodiscard]] s3_options read_connection(const connect::settings& with, mistakes& out);
/// Lists `prefix` once, and names the setting at fault if that fails.
[[nodiscard]] mistakes try_connection(const connect::settings& with, s3_options options, const std::string& prefix);

/// Whether each setting is valid by itself.
[[nodiscard]] bool has_valid_values(const connect::config_definition& keys, const connect::settings& with);
/// `topics.dir` or a setting like it, with `delimiter` at its end; empty for the bucket's root.
[[nodiscard]] std::string folder_prefix(const connect::settings& with, const std::string& key,
                                        const std::string& delimiter, mistakes& out);
/// `format.bytearray.separator` without its escapes.
[[nodiscard]] std::string bytes_separator(const connect::settings& with);

}  // namespace moldau::connectors::s3
