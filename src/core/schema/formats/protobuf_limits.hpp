#pragma once

#include <cstddef>
#include <map>
#include <string_view>

#include "core/schema/formats/protobuf_file.hpp"
#include "core/schema/formats/text_budget.hpp"

/// Bounds the input of libprotobuf, which limits neither its recursion nor its memory.
namespace moldau::schema::protobuf {

/// The cost of one file with its imports. Errors: `invalid_argument` above a limit.
class parse_budget {
 public:
  /// Call it before the parser sees the text.
  [[nodiscard]] result<void> spend_on_text(std::string_view text);
  /// Call it before a pool builds the file.
  [[nodiscard]] result<void> spend_on_descriptor(const pb::FileDescriptorProto& proto);

 private:
  void add_part(const pb::Message& part, std::size_t scope_bytes);

  std::size_t tokens_ = 0;
  std::size_t parts_ = 0;
  std::size_t names_bytes_ = 0;
  std::size_t fields_max_ = 0;
  std::size_t option_messages_ = 0;
};

/// A parsed message takes memory for all fields of its type, however few are set.
/// Errors: `malformed` if `payload` would take far more memory than it has bytes.
[[nodiscard]] result<void> check_parsed_size(const pb::Descriptor& type, std::string_view payload);

/// JSON and Connect's values repeat the names, defaults and enum symbols of a message's type. This bounds the long
/// ones.
class long_texts {
 public:
  /// Errors: `malformed` if the message repeats them too often.
  [[nodiscard]] result<void> check(const pb::Message& message);

 private:
  /// Whether the type, or one that it uses, has a long text.
  [[nodiscard]] bool occur_in(const pb::Descriptor& type);
  static void spend(const pb::Message& message, text_budget& budget);

  std::map<const pb::Descriptor*, bool> occurrences_;
};

}  // namespace moldau::schema::protobuf
