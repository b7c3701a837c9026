#pragma once

#include <string>
#include <vector>

#include "schema/formats/parsed_schema.hpp"

/// The texts in which a registry stores and compares Protobuf schemas.
///
/// A record names its message by position, and each map has a nested entry message. Confluent's Java client counts the
/// `message` declarations in the text. Other clients count in the compiled descriptor, where `map<>` adds an entry too.
/// So two texts with the same meaning can read a record differently.
namespace moldau::schema {

/// How a schema was written.
struct protobuf_source {
  /// It came as a FileDescriptorProto in base64.
  bool is_descriptor = false;
  /// An enum, a service or an extension precedes the first message. KafkaJS would take that for the message.
  bool hides_first_message = false;
  /// A map's entry is declared as a message, as in every descriptor.
  bool declares_entries = false;
  /// The position of each nested message, depth first, among the declarations and in the descriptor.
  std::vector<int> declared_positions = {};
  std::vector<int> compiled_positions = {};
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
