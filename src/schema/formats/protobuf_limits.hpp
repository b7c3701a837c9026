#pragma once

#include <cstddef>
#include <string_view>

#include "schema/formats/protobuf_file.hpp"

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

}  // namespace moldau::schema::protobuf
