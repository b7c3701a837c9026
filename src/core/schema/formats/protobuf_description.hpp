#pragma once

#include <memory>

#include "core/schema/formats/described_type.hpp"
#include "core/schema/formats/protobuf_file.hpp"

/// For protobuf_*.cpp only.
namespace moldau::schema::protobuf {

/// Whether it is `Struct`, `Value` or `ListValue` of google/protobuf/struct.proto.
[[nodiscard]] bool is_json_message(const pb::Descriptor& type);
/// The plain JSON that such a message stands for.
[[nodiscard]] connect::value read_json_message(const pb::Message& from);

/// Whether one of Connect's converters has generated the message.
[[nodiscard]] bool is_generated_message(const pb::Descriptor& type);

/// `exact_plan` is that of the message `empty`, in which no field is set. Null if it has no fields of its own.
[[nodiscard]] std::shared_ptr<const type_description> describe_message(const connect_plan& exact_plan,
                                                                       const pb::Message& empty);

}  // namespace moldau::schema::protobuf
