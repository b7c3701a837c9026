#include "core/schema/formats/protobuf_limits.hpp"

#include <fmt/format.h>
#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/io/tokenizer.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>
#include <google/protobuf/wire_format_lite.h>

#include <algorithm>
#include <climits>
#include <set>
#include <string>
#include <vector>

#include "core/schema/limits.hpp"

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

/// The limits on messages and fields already bound shorter texts.
std::size_t bytes_if_long(const std::string& text) {
  constexpr std::size_t short_bytes_max = 128;
  return text.size() > short_bytes_max ? text.size() : 0;
}

/// The texts that a field brings into each message, set or not.
std::size_t long_bytes_of(const pb::FieldDescriptor& field) {
  const std::size_t name = bytes_if_long(field.name());
  if (field.enum_type() != nullptr) return name + bytes_if_long(field.default_value_enum()->name());
  const bool is_string = field.cpp_type() == pb::FieldDescriptor::CPPTYPE_STRING;
  return name + (is_string ? bytes_if_long(field.default_value_string()) : 0);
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

bool long_texts::occur_in(const pb::Descriptor& type) {
  const auto [known, is_new] = occurrences_.try_emplace(&type, false);
  if (!is_new) return known->second;
  std::set<const void*> seen = {&type};
  for (std::vector<const pb::Descriptor*> open = {&type}; !open.empty() && !known->second;) {
    const pb::Descriptor& message = *open.back();
    open.pop_back();
    for (int i = 0; i < message.field_count(); ++i) {
      const pb::FieldDescriptor& field = *message.field(i);
      known->second |= long_bytes_of(field) > 0;
      const pb::Descriptor* const inner = field.message_type();
      if (inner != nullptr && seen.insert(inner).second) open.push_back(inner);
      const pb::EnumDescriptor* const symbols = field.enum_type();
      if (symbols == nullptr || !seen.insert(symbols).second) continue;
      for (int k = 0; k < symbols->value_count(); ++k) known->second |= bytes_if_long(symbols->value(k)->name()) > 0;
    }
  }
  return known->second;
}

void long_texts::spend(const pb::Message& message, text_budget& budget) {
  const pb::Reflection& access = *message.GetReflection();
  for (int i = 0; i < message.GetDescriptor()->field_count(); ++i) {
    const pb::FieldDescriptor* const field = message.GetDescriptor()->field(i);
    budget.spend(long_bytes_of(*field));
    const bool is_repeated = field->is_repeated();
    const int count = is_repeated ? access.FieldSize(message, field) : access.HasField(message, field) ? 1 : 0;
    for (int k = 0; k < count; ++k) {
      if (field->message_type() != nullptr) {
        spend(is_repeated ? access.GetRepeatedMessage(message, field, k) : access.GetMessage(message, field), budget);
      } else if (field->enum_type() != nullptr) {
        const int number =
            is_repeated ? access.GetRepeatedEnumValue(message, field, k) : access.GetEnumValue(message, field);
        const pb::EnumValueDescriptor* const symbol = field->enum_type()->FindValueByNumber(number);
        if (symbol != nullptr) budget.spend(bytes_if_long(symbol->name()));
      }
    }
  }
}

result<void> long_texts::check(const pb::Message& message) {
  if (!occur_in(*message.GetDescriptor())) return {};
  text_budget budget;
  spend(message, budget);
  return budget.check_data();
}

}  // namespace moldau::schema::protobuf
