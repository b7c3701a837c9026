#pragma once

#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "moldau/connect/transform.hpp"
#include "moldau/core/bytes.hpp"
#include "moldau/core/result.hpp"
#include "moldau/schema/definition.hpp"

/// Avro, JSON Schema and Protobuf behind one interface. A payload is what follows the schema id in a record.
/// Errors: `invalid_argument` and `message_too_large` for schemas; `malformed` for data.
namespace moldau::schema {

/// The converters' settings that change how Connect's data maps to a format.
struct connect_options {
  /// `connect.meta.data`
  bool has_metadata = true;
  /// `enhanced.avro.schema.support`
  bool is_enhanced = false;
  /// `scrub.invalid.names`
  bool scrubs_names = false;
  /// The opposite of `ignore.default.for.nullables`.
  bool replaces_null = false;
  /// Protobuf's `optional.for.nullables`.
  bool marks_optional = true;
  /// Protobuf's `wrapper.for.nullables`.
  bool wraps_optional = false;
  /// Protobuf's `allow.time.truncation`.
  bool truncates_times = false;
  /// JSON Schema's `decimal.format=NUMERIC`.
  bool has_numeric_decimals = false;
  /// JSON Schema's `object.additional.properties`.
  bool has_open_objects = true;
  /// `json.fail.invalid.schema`
  bool validates_json = false;
  /// Protobuf's `mark.null.lists`.
  bool marks_null_lists = false;
};

/// For one thread at a time: it caches what it works out for Connect, so its options must stay the same.
class parsed_schema {
 public:
  virtual ~parsed_schema() = default;

  [[nodiscard]] virtual format type() const = 0;
  /// The text that a registry stores and compares, in which white space doesn't count.
  [[nodiscard]] virtual std::string text(bool normalize) const = 0;
  /// Protobuf: a FileDescriptorProto in base64. Otherwise the text.
  [[nodiscard]] virtual std::string serialized() const { return text(false); }
  /// The full name of the record or first message, or the title; may be empty.
  [[nodiscard]] virtual std::string record_name() const = 0;
  /// The stricter checks for a schema that is being registered.
  [[nodiscard]] virtual result<void> check_new() const { return {}; }
  /// The reasons why this schema can't read all data of `writer`, which has the same format.
  [[nodiscard]] virtual std::vector<std::string> incompatibilities(const parsed_schema& writer) const = 0;

  /// JSON with a placeholder for each field, for a person to fill in. Parts of a large or recursive schema are left
  /// out.
  [[nodiscard]] virtual std::string example_json() const = 0;
  /// The `message` with which `from_json` writes this payload's type again.
  [[nodiscard]] virtual std::string message_name(bytes_view /*payload*/) const { return {}; }

  /// One line of JSON.
  [[nodiscard]] virtual result<std::string> to_json(bytes_view payload) = 0;
  /// Appends the payload. `message` names a Protobuf message; empty for the first.
  [[nodiscard]] virtual result<void> from_json(std::string_view json, std::string_view message, std::string& to) = 0;

  [[nodiscard]] virtual result<connect::typed_value> to_connect(bytes_view payload, const connect_options& options) = 0;
  /// Appends the payload. Fields are matched by name.
  [[nodiscard]] virtual result<void> from_connect(const connect::schema& shape, const connect::value& from,
                                                  const connect_options& options, std::string& to) = 0;
};

[[nodiscard]] result<std::unique_ptr<parsed_schema>> parse_schema(const definition& schema,
                                                                  std::span<const dependency> dependencies = {});

/// The schema that holds Connect's data of that shape, which may be none.
[[nodiscard]] result<definition> definition_for(format type, const connect::schema& shape,
                                                const connect_options& options);

}  // namespace moldau::schema
