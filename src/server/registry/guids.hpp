#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "moldau/connect/value.hpp"
#include "moldau/schema/definition.hpp"

/// A GUID names a schema in a record's header. It is an MD5, written as a UUID.
namespace moldau::registry {

/// The GUID that Confluent's registry derives from this text with its references, metadata and rules.
[[nodiscard]] std::string guid_of(const schema::definition& schema, const connect::value& metadata = {},
                                  const connect::value& rule_set = {});

/// Reads a UUID in either case.
[[nodiscard]] std::optional<std::string> parse_guid(std::string_view text);
/// Reads the member `md5` of a record. Confluent's server stores it when it encrypts metadata.
[[nodiscard]] std::optional<std::string> guid_from_base64(std::string_view text);

}  // namespace moldau::registry
