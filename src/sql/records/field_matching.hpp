#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "core/schema/formats/described_type.hpp"

/// Follows a writer's fields through the other versions of their type.
namespace moldau::records {

/// A field with its place. The members of a oneof count as fields of the message, as they do on the wire.
struct placed_field {
  const schema::described_field* field = nullptr;
  /// As its parent declares it, so it may be none.
  connect::schema shape = {};
  std::size_t index = 0;
  /// Only for a member of a oneof: the oneof's name, and the position in it.
  std::string_view group = {};
  std::size_t member = 0;
};

[[nodiscard]] std::vector<placed_field> place_fields(const schema::described_type& record);

/// One thing for each of the other versions that has it. Both lists begin with the version nearest to the writer's.
template <typename T>
struct in_other_versions {
  std::vector<T> older = {};
  std::vector<T> newer = {};

  friend auto operator<=>(const in_other_versions&, const in_other_versions&) = default;
};

enum class field_rule : std::uint8_t {
  /// Avro's records: by name, and otherwise by alias.
  names,
  /// Avro's unions: the same, but a branch is promoted to only one other.
  branches,
  /// Protobuf.
  numbers,
};

/// A field under all the names that it has had.
struct traced_field {
  /// Nothing if the writer lacks it.
  std::optional<placed_field> written = {};
  in_other_versions<const schema::described_type*> types = {};
  /// The declaration whose `when_absent` counts.
  std::optional<placed_field> fallback = {};
};

struct traced_fields {
  struct name {
    std::string_view group;
    std::string_view text;
    /// An index of `fields`. The newest version that has the name decides.
    std::size_t field;
  };

  /// The writer's come first in both lists.
  std::vector<traced_field> fields = {};
  std::vector<name> names = {};
};

[[nodiscard]] traced_fields trace_fields(std::span<const placed_field> written,
                                         const in_other_versions<std::vector<placed_field>>& others, field_rule rule);

}  // namespace moldau::records
