#pragma once

#include <string>

namespace google::protobuf {
class Descriptor;
}

/// Each format's `parsed_schema::example_json`.
namespace moldau::schema {

namespace avro {
struct type;
[[nodiscard]] std::string example_json(const type& of);
}  // namespace avro

namespace json {
class document;
[[nodiscard]] std::string example_json(const document& of);
}  // namespace json

namespace protobuf {
[[nodiscard]] std::string example_json(const google::protobuf::Descriptor& of);
}  // namespace protobuf

}  // namespace moldau::schema
