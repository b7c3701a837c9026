#include <fmt/format.h>
#include <google/protobuf/unknown_field_set.h>

#include <chrono>
#include <cmath>
#include <set>
#include <utility>

#include "core/schema/definitions.hpp"
#include "core/schema/formats/formats.hpp"
#include "core/schema/formats/protobuf_file.hpp"
#include "core/schema/limits.hpp"
#include "moldau/connect/utf8.hpp"

namespace moldau::schema::protobuf {

using connect::value;
using connect::value_kind;

namespace {

std::unexpected<error> wrong_field_type(std::string_view type) {
  return invalid_data(fmt::format("the value doesn't fit the type {}", type));
}

class message_writer {
 public:
  explicit message_writer(const connect_options& options) : options_(options) {}

  result<void> write_message(const value& from, pb::Message& to) const {
    const pb::Descriptor& type = *to.GetDescriptor();
    if (from.kind() == value_kind::structure) return write_fields(from, to);
    if (is_wrapper(type)) return write_single(*type.field(0), from, to);
    if (from.kind() != logical_kind(type)) return wrong_field_type(type.full_name());
    return write_logical(from, to);
  }

 private:
  result<void> write_fields(const value& from, pb::Message& to) const {
    const pb::Descriptor& type = *to.GetDescriptor();
    std::set<const pb::FieldDescriptor*> scrubbed_fields;
    for (std::size_t i = 0; i < from.items().size(); ++i) {
      const connect::schema& shape = from.type().field_type(i);
      const std::string name(from.type().field_name(i));
      value given = from.items()[i];
      if (given.is_null() && (options_.replaces_null || !shape.is_optional()))
        given = shape.default_value().value_or(given);
      const pb::FieldDescriptor* const field = find_field(type, options_.scrubs_names ? scrubbed_name(name) : name);
      if (options_.scrubs_names && field != nullptr && !scrubbed_fields.insert(field).second) {
        return invalid_data(fmt::format("two fields are called '{}' after scrubbing", scrubbed_name(name)));
      }
      result<void> written;
      if (given.is_null()) {
        written = write_null(field, shape, to);
      } else if (shape.name().starts_with(oneof_struct_prefix) && given.kind() == value_kind::structure) {
        written = write_fields(given, to);
      } else {
        written =
            field != nullptr ? write_member(*field, given, to) : invalid_data(type.full_name() + " has no such field");
      }
      if (!written) return in_field(name, written.error());
    }
    return {};
  }

  /// Without optional.for.nullables the user has asked for Protobuf's zero values.
  [[nodiscard]] result<void> write_null(const pb::FieldDescriptor* field, const connect::schema& shape,
                                        pb::Message& to) const {
    if (!shape.is_optional()) return invalid_data("it is required, but null");
    if (field == nullptr || field->has_presence() || !options_.marks_optional) return {};
    if (options_.marks_null_lists && field->is_repeated()) {
      to.GetReflection()->MutableUnknownFields(&to)->AddVarint(null_list_number,
                                                               static_cast<std::uint64_t>(field->number()));
      return {};
    }
    return invalid_data(
        "this field can't hold a null in Protobuf. To write it as empty, add "
        "value.converter.allow.null.as.empty=true where value.converter is set");
  }

  result<void> write_member(const pb::FieldDescriptor& field, const value& from, pb::Message& to) const {
    const pb::Reflection& access = *to.GetReflection();
    if (const auto* const group = field.real_containing_oneof(); group != nullptr && access.HasOneof(to, group)) {
      return invalid_data("another field of its oneof has a value too");
    }
    if (!field.is_repeated()) return write_single(field, from, to);
    if (from.kind() == value_kind::map && has_entries(field)) return write_entries(field, from, to);
    if (field.is_map() || from.kind() != value_kind::array)
      return wrong_field_type(field.is_map() ? "map" : "repeated");
    for (const value& each : from.items()) MOLDAU_TRY(write_single(field, each, to));
    return {};
  }

  result<void> write_entries(const pb::FieldDescriptor& field, const value& from, pb::Message& to) const {
    const pb::FieldDescriptor& item = *field.message_type()->field(1);
    // In a map<>, an absent value is zero.
    const bool takes_null = !field.is_map() && item.has_presence();
    for (std::size_t i = 0; i < from.map_size(); ++i) {
      pb::Message& entry = *to.GetReflection()->AddMessage(&to, &field);
      MOLDAU_TRY(write_single(*field.message_type()->field(0), from.map_key(i), entry));
      if (!takes_null || !from.map_value(i).is_null()) MOLDAU_TRY(write_member(item, from.map_value(i), entry));
    }
    return {};
  }

  /// Sets the field, or appends to it.
  result<void> write_single(const pb::FieldDescriptor& field, const value& from, pb::Message& to) const {
    if (from.is_null()) return invalid_data("Protobuf's lists and maps can't hold a null");
    const pb::Reflection& access = *to.GetReflection();
    const auto put = [&](bool fits, auto set, auto add, auto content) -> result<void> {
      if (!fits) return wrong_field_type(field.type_name());
      (access.*(field.is_repeated() ? add : set))(&to, &field, std::move(content));
      return {};
    };
    const std::int64_t whole = from.integer();
    const bool is_whole = from.kind() >= value_kind::int8 && from.kind() <= value_kind::int64;
    using api = pb::Reflection;
    using enum pb::FieldDescriptor::CppType;
    switch (field.cpp_type()) {
      case CPPTYPE_BOOL:
        return put(from.kind() == value_kind::boolean, &api::SetBool, &api::AddBool, from.boolean());
      case CPPTYPE_INT32:
        return put(is_whole && std::in_range<std::int32_t>(whole), &api::SetInt32, &api::AddInt32,
                   static_cast<std::int32_t>(whole));
      case CPPTYPE_INT64:
        return put(is_whole, &api::SetInt64, &api::AddInt64, whole);
      case CPPTYPE_UINT32:
        return put(is_whole && std::in_range<std::uint32_t>(whole), &api::SetUInt32, &api::AddUInt32,
                   static_cast<std::uint32_t>(whole));
      case CPPTYPE_UINT64:
        return put(is_whole && whole >= 0, &api::SetUInt64, &api::AddUInt64, static_cast<std::uint64_t>(whole));
      case CPPTYPE_FLOAT:
        return put(from.kind() == value_kind::float32, &api::SetFloat, &api::AddFloat,
                   static_cast<float>(from.number()));
      case CPPTYPE_DOUBLE:
        return put(from.kind() == value_kind::float32 || from.kind() == value_kind::float64, &api::SetDouble,
                   &api::AddDouble, from.number());
      case CPPTYPE_ENUM: {
        const pb::EnumValueDescriptor* const known = field.enum_type()->FindValueByName(std::string(from.text()));
        return put(known != nullptr, &api::SetEnum, &api::AddEnum, known);
      }
      case CPPTYPE_STRING: {
        const bool fits = field.type() == pb::FieldDescriptor::TYPE_BYTES
                              ? from.kind() == value_kind::bytes
                              : from.kind() == value_kind::string && connect::is_utf8(from.text());
        return put(fits, &api::SetString, &api::AddString, std::string(as_text(from.bytes())));
      }
      case CPPTYPE_MESSAGE:
        break;
    }
    return write_message(from,
                         field.is_repeated() ? *access.AddMessage(&to, &field) : *access.MutableMessage(&to, &field));
  }

  static result<void> write_logical(const value& from, pb::Message& to) {
    const pb::Reflection& access = *to.GetReflection();
    const auto field = [&](int index) { return to.GetDescriptor()->field(index); };
    const auto set = [&](int index, std::int64_t part) {
      access.SetInt32(&to, field(index), static_cast<std::int32_t>(part));
    };
    const std::int64_t count = from.integer();
    if (from.kind() == value_kind::decimal) {
      access.SetString(&to, field(0), std::string(as_text(from.bytes())));
      set(2, from.scale());
    } else if (from.kind() == value_kind::date) {
      constexpr std::int64_t first_day = -719'162;
      constexpr std::int64_t last_day = 2'932'896;
      if (count < first_day || count > last_day) return invalid_data("Protobuf's dates lie in the years 1 to 9999");
      const std::chrono::year_month_day date{std::chrono::sys_days(std::chrono::days(count))};
      set(0, static_cast<int>(date.year()));
      set(1, static_cast<unsigned>(date.month()));
      set(2, static_cast<unsigned>(date.day()));
    } else if (from.kind() == value_kind::time) {
      if (count < 0 || count > 86'400'000) return invalid_data("a time lies outside the day");
      set(0, count / 3'600'000);
      set(1, count / 60'000 % 60);
      set(2, count / 1000 % 60);
      set(3, count % 1000 * 1'000'000);
    } else {
      constexpr std::int64_t first_ms = -62'135'596'800'000;
      constexpr std::int64_t last_ms = 253'402'300'799'999;
      if (count < first_ms || count > last_ms) return invalid_data("Protobuf's timestamps lie in the years 1 to 9999");
      const std::int64_t rest_ms = (count % 1000 + 1000) % 1000;
      access.SetInt64(&to, field(0), (count - rest_ms) / 1000);
      set(1, rest_ms * 1'000'000);
    }
    return {};
  }

  const connect_options& options_;
};

}  // namespace

result<void> from_connect(const value& from, const connect_options& options, pb::Message& to) {
  return message_writer(options).write_message(from, to);
}

}  // namespace moldau::schema::protobuf
