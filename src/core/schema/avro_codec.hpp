#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "core/schema/avro_types.hpp"
#include "core/schema/limits.hpp"
#include "moldau/connect/value.hpp"
#include "moldau/core/bytes.hpp"
#include "moldau/core/result.hpp"

/// Avro's binary encoding, and its rules of resolution. Errors of data are `malformed`.
namespace moldau::schema::avro {

/// The name of the Connect struct that stands for a union.
inline constexpr std::string_view union_struct_name = "io.confluent.connect.avro.Union";

/// Where a value comes from, or is meant for.
enum class notation : std::uint8_t {
  /// Each value has its own kind.
  native,
  /// Bytes are base64, decimals are text or numbers, and NaN and the infinities are text.
  json,
  /// A default in a schema: bytes are text with one character for each.
  default_json,
  /// Avro's own JSON encoding, for input only: bytes as in a default, and a union names its branch.
  avro_json,
};

struct encode_options {
  notation from = notation::native;
  /// A struct's field also matches a record's by its `scrubbed_name`.
  bool scrubs_names = false;
  /// A null in a struct becomes the default of its Connect schema.
  bool replaces_null = false;
  /// A bare value that fits several branches of a union equally well is refused. Otherwise it takes the first.
  bool refuses_ambiguity = false;
};

/// Appends a record's payload. Records are structs or maps. A union's value may be bare, or a map with one entry that
/// names the branch. A value that the type can't hold exactly is refused, but JSON's numbers are rounded to floats.
[[nodiscard]] result<void> encode(const type& as, const connect::value& from, const encode_options& options,
                                  std::string& to);
/// The encoding of a field's default.
[[nodiscard]] result<std::string> encode_default(const type& as, const connect::value& json, walk_budget& budget);

/// Decodes a record's whole payload and resolves it to `reader`, which may be `writer`. Records become maps, and a
/// union with several branches beside null becomes a map with one entry.
[[nodiscard]] result<connect::value> decode(const type& writer, const type& reader, bytes_view payload, notation to);

/// The branch of a reader's union that takes a writer's type, which is no union; null if none does.
[[nodiscard]] const type* matching_branch(const type& reader, const type& writer);
/// Whether the reader takes the writer's type, judged without their members. Neither is a union.
[[nodiscard]] bool is_resolvable(const type& reader, const type& writer);
/// The position of the writer's field that a reader's field takes, by name or alias.
[[nodiscard]] std::optional<std::size_t> matching_field(const field& reader, const type& writer);
/// The reasons why `reader` can't read all that `writer` may write.
[[nodiscard]] std::vector<std::string> incompatibilities(const type& reader, const type& writer);

/// Reads the primitives of a payload.
class input {
 public:
  /// Nulls and empty records take no bytes, so the number of values is bounded apart from the size.
  explicit input(bytes_view payload) : budget(100'000 + 8 * payload.size()), rest_(payload) {}

  [[nodiscard]] result<std::int64_t> read_long();
  /// An index of a branch or a symbol.
  [[nodiscard]] result<std::size_t> read_index(std::size_t count);
  /// The number of items in the next block of an array or a map; 0 at its end.
  [[nodiscard]] result<std::uint64_t> read_block();
  [[nodiscard]] result<connect::value> read_string();
  /// Any type but a record, array, map or union. An enum gives its symbol, and a decimal its bytes.
  [[nodiscard]] result<connect::value> read_scalar(const type& as);
  /// Errors: the budget is exhausted.
  [[nodiscard]] result<void> check_budget() const;
  [[nodiscard]] result<void> check_end() const;

  walk_budget budget;

 private:
  result<bytes_view> take(std::uint64_t size);
  result<bytes_view> take_sized();

  bytes_view rest_;
};

}  // namespace moldau::schema::avro
