#pragma once

#include <string>
#include <vector>

#include "core/schema/formats/parsed_schema.hpp"

/// The texts in which a registry stores and compares Protobuf schemas.
///
/// A record names its message by position. In a text, that counts the `message` declarations, as Confluent's server and
/// Java client do. Serializers count in their compiled descriptor, which has an entry message for each map. So two
/// texts with the same meaning can read a record differently.
///
/// Release 0.5 counted the entries of `map<>` too. That still holds for the texts that it printed.
namespace moldau::schema {

struct nested_message {
  std::string full_name;
  /// A field of another message has this type. Otherwise it is of use only as the type of a record.
  bool is_field_type = false;
  /// A `map<>` or a group precedes it or a message around it, so protoc gives it another position than the text does.
  bool follows_implied = false;
};

/// How a schema was written.
struct protobuf_source {
  /// It came as a FileDescriptorProto in base64.
  bool is_descriptor = false;
  /// An enum, a service or an extension precedes the first message. KafkaJS would take that for the message.
  bool hides_first_message = false;
  /// A map's entry is declared as a message, as in every descriptor.
  bool declares_entries = false;
  /// A `map<>` or a group precedes a nested message, and doesn't count for its position.
  bool has_uncounted_entries = false;
  /// Depth first.
  std::vector<nested_message> nested = {};
  /// The position of each among the declarations, and in the descriptor that moldau uses and serves. They differ only
  /// in a text that release 0.5 printed, or in a descriptor with groups.
  std::vector<int> declared_positions = {};
  std::vector<int> compiled_positions = {};
  /// The names of the fields of its outer messages.
  std::vector<std::string> fields = {};
  /// Options that no file declares, sorted, as "Message.field: (name) = value". Only the text has them.
  std::vector<std::string> undeclared_options = {};
};

struct protobuf_print_options {
  /// Orders fields by their numbers.
  bool normalize = false;
  /// The writer doesn't count declared entries, as Java's serializer with `normalize.schemas`.
  bool skips_entries = false;
};

[[nodiscard]] const protobuf_source& source_of(const parsed_schema& protobuf);

/// A text with messages first, in which each message has the position that its writer gives it.
[[nodiscard]] std::string printed_protobuf_text(const parsed_schema& protobuf, protobuf_print_options options);

/// Equal for schemas with the same meaning, however a client has printed them. It ignores the positions of map entries.
/// The order of fields and enum values counts unless `normalize` is set.
[[nodiscard]] std::string comparable_protobuf_text(const parsed_schema& protobuf, bool normalize);

/// The text that release 0.3 stored: enums first, and some maps as messages.
[[nodiscard]] std::string former_protobuf_text(const parsed_schema& protobuf, bool normalize);

}  // namespace moldau::schema
