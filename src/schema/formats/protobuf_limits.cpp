#include "schema/formats/protobuf_limits.hpp"

#include <fmt/format.h>
#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/io/tokenizer.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>
#include <google/protobuf/wire_format_lite.h>

#include <algorithm>
#include <climits>
#include <string>
#include <vector>

#include "schema/limits.hpp"

namespace moldau::schema::protobuf {
namespace {

/// The parser stores the path to each token, so one counts again for each of these levels around it.
constexpr std::size_t levels_per_token = 4;
/// A field takes five tokens.
constexpr std::size_t descriptor_parts_max = schema_tokens_max / 3;
constexpr std::size_t package_bytes_max = 1000;
constexpr std::size_t parsed_bytes_allowance = std::size_t{16} << 20U;
constexpr std::size_t parsed_bytes_per_byte = 16;

/// The parser reports the same errors.
class ignored_errors final : public pb::io::ErrorCollector {
 public:
  void AddError(int, pb::io::ColumnNumber, const std::string&) override {}
};

std::size_t parsed_message_bytes(std::size_t fields) {
  return 32 + (8 * fields);
}

/// The memory of the message that `in` reads. It stops at invalid data, as the library will.
std::size_t measure_message(const pb::Descriptor& type, pb::io::CodedInputStream& in) {
  using wire = pb::internal::WireFormatLite;
  std::size_t out = parsed_message_bytes(static_cast<std::size_t>(type.field_count()));
  const bool has_room = in.IncrementRecursionDepth();
  for (std::uint32_t tag = 0; has_room && (tag = in.ReadTag()) != 0;) {
    const int number = wire::GetTagFieldNumber(tag);
    const pb::FieldDescriptor* field = type.FindFieldByNumber(number);
    if (field == nullptr && type.IsExtensionNumber(number))
      field = type.file()->pool()->FindExtensionByNumber(&type, number);
    const pb::Descriptor* const inner = field == nullptr ? nullptr : field->message_type();
    const bool is_group = inner != nullptr && field->type() == pb::FieldDescriptor::TYPE_GROUP;
    if (is_group && wire::GetTagWireType(tag) == wire::WIRETYPE_START_GROUP) {
      out += measure_message(*inner, in);
    } else if (inner != nullptr && !is_group && wire::GetTagWireType(tag) == wire::WIRETYPE_LENGTH_DELIMITED) {
      const auto outer_limit = in.ReadLengthAndPushLimit();
      out += measure_message(*inner, in);
      in.PopLimit(outer_limit);
    } else if (!wire::SkipField(&in, tag)) {
      break;
    }
  }
  in.DecrementRecursionDepth();
  return out;
}

}  // namespace

result<void> parse_budget::spend_on_text(std::string_view text) {
  pb::io::ArrayInputStream stream(text.data(), static_cast<int>(text.size()));
  ignored_errors errors;
  pb::io::Tokenizer tokens(&stream, &errors);
  int depth = 0;
  // Each name in an option's path such as (a).b.c nests its value one level deeper.
  int dots = 0;
  while (tokens.Next()) {
    const std::string& token = tokens.current().text;
    const bool is_name = tokens.current().type == pb::io::Tokenizer::TYPE_IDENTIFIER;
    if (token == "}" || token == ">" || token == "]") depth = std::max(depth - 1, 0);
    if (token == "{" || token == "<" || token == "[") ++depth;
    if (token == ".") ++dots;
    if (token != "." && token != "(" && token != ")" && !is_name) dots = 0;
    if (depth > schema_depth_max || dots > schema_depth_max) {
      return invalid_schema(fmt::format("the schema is nested more than {} levels deep", schema_depth_max));
    }
    tokens_ += 1 + (static_cast<std::size_t>(depth) / levels_per_token);
    if (tokens_ > schema_tokens_max) {
      return invalid_schema(fmt::format("the schema and its references have more than {} tokens", schema_tokens_max));
    }
  }
  return {};
}

void parse_budget::add_part(const pb::Message& part, std::size_t scope_bytes) {
  ++parts_;
  if (const auto* message = dynamic_cast<const pb::DescriptorProto*>(&part)) {
    fields_max_ = std::max(fields_max_, static_cast<std::size_t>(message->field_size()));
  }
  if (const auto* option = dynamic_cast<const pb::UninterpretedOption*>(&part)) {
    const auto opens_message = [](char letter) { return letter == '{' || letter == '<'; };
    option_messages_ += static_cast<std::size_t>(std::ranges::count_if(option->aggregate_value(), opens_message));
    return;
  }
  const pb::Reflection& access = *part.GetReflection();
  const pb::FieldDescriptor* const name = part.GetDescriptor()->FindFieldByName("name");
  if (name != nullptr) {
    scope_bytes += access.GetString(part, name).size() + 1;
    names_bytes_ += scope_bytes;
  }
  std::vector<const pb::FieldDescriptor*> fields;
  access.ListFields(part, &fields);
  for (const pb::FieldDescriptor* field : fields) {
    if (field->message_type() == nullptr) continue;
    if (!field->is_repeated()) add_part(access.GetMessage(part, field), scope_bytes);
    for (int i = 0; field->is_repeated() && i < access.FieldSize(part, field); ++i) {
      add_part(access.GetRepeatedMessage(part, field, i), scope_bytes);
    }
  }
}

result<void> parse_budget::spend_on_descriptor(const pb::FileDescriptorProto& proto) {
  if (proto.package().size() > package_bytes_max) return invalid_schema("the name of the package is too long");
  add_part(proto, proto.package().size());
  parts_ += static_cast<std::size_t>(proto.dependency_size());
  if (parts_ > descriptor_parts_max) {
    return invalid_schema(
        fmt::format("the schema and its references have more than {} definitions", descriptor_parts_max));
  }
  if (names_bytes_ > full_names_bytes_max) return too_many_full_names();
  if (option_messages_ * parsed_message_bytes(fields_max_) > 2 * parsed_bytes_allowance) {
    return invalid_schema("the values of the schema's options have too many messages");
  }
  return {};
}

result<void> check_parsed_size(const pb::Descriptor& type, std::string_view payload) {
  if (payload.size() > INT_MAX) return invalid_data("the message is too large");
  pb::io::CodedInputStream in(reinterpret_cast<const std::uint8_t*>(payload.data()), static_cast<int>(payload.size()));
  if (measure_message(type, in) <= parsed_bytes_allowance + (parsed_bytes_per_byte * payload.size())) return {};
  return invalid_data("the data has too many messages for its size");
}

}  // namespace moldau::schema::protobuf
