#pragma once

#include <cstdint>

#include "moldau/core/result.hpp"
#include "server/registry/records.hpp"
#include "server/registry/rules.hpp"

/// Confluent's data contracts: the metadata and the rules of a version. Clients run the rules, such as one that
/// encrypts a field.
namespace moldau::registry {

/// Neither member holds empty objects or arrays, so equal contracts compare equal.
struct contract {
  connect::value metadata = {};
  connect::value rule_set = {};

  [[nodiscard]] static contract of(const connect::value& metadata, const connect::value& rule_set);
  [[nodiscard]] static contract of(const stored_version& version) { return of(version.metadata, version.rule_set); }

  [[nodiscard]] bool is_empty() const { return metadata.is_null() && rule_set.is_null(); }
  friend bool operator==(const contract& a, const contract& b) {
    return a.metadata == b.metadata && have_same_rules(a.rule_set, b.rule_set);
  }
};

/// Both together. Rules, tags and properties of `upper` replace those of `lower` that have the same name.
[[nodiscard]] contract merged(const contract& lower, const contract& upper);

/// Checks the metadata of a request, and sorts it. Errors: `invalid_argument`.
[[nodiscard]] result<connect::value> read_metadata(const connect::value& json);

/// The property `confluent:version` of metadata, or null.
[[nodiscard]] connect::value version_property(const connect::value& metadata);
/// Sets that property.
[[nodiscard]] contract with_version(const contract& of, std::int32_t version);

}  // namespace moldau::registry
