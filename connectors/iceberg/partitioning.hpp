#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "scalar.hpp"

/// Partition specs and their transforms.
namespace moldau::connectors::iceberg {

enum class transform_kind : std::uint8_t { identity, bucket, truncate, year, month, day, hour, always_null };

struct partition_transform {
  transform_kind kind = transform_kind::identity;
  /// The number of buckets, or the width.
  std::int32_t parameter = 0;

  /// The specification's name: "day", "bucket[16]".
  [[nodiscard]] std::string text() const;
  [[nodiscard]] bool accepts(const field& source) const;
  /// Returns nothing if the result is beyond the range of its type. Not for `always_null`.
  [[nodiscard]] std::optional<scalar> apply(const field& source, const scalar& one) const;
};

struct partition_field {
  partition_transform transform;
  field source;
  /// Has the partition field's id and name, and the type of its values.
  field output;
};

struct partition_spec {
  std::int32_t id = 0;
  std::vector<partition_field> fields = {};
};

/// An entry of `partition-by`.
struct partition_term {
  std::string column;
  partition_transform transform;
};

/// Reads "region, day(created), bucket(id, 16)". Errors are fatal.
[[nodiscard]] result<std::vector<partition_term>> parse_partition_terms(std::string_view text);
[[nodiscard]] result<partition_spec> make_spec(const std::vector<partition_term>& terms, const field& root,
                                               bool ignores_case);
[[nodiscard]] result<partition_spec> parse_spec(const value& json, const field& root);
[[nodiscard]] value spec_json(const partition_spec& spec);

/// 32-bit Murmur3 for x86, with seed 0.
[[nodiscard]] std::uint32_t murmur3(std::string_view bytes);

}  // namespace moldau::connectors::iceberg
