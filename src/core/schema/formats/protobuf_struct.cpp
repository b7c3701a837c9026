#include <algorithm>
#include <cmath>
#include <map>
#include <utility>

#include "core/schema/formats/protobuf_description.hpp"
#include "core/values/json.hpp"

namespace moldau::schema::protobuf {
namespace {

/// A schema may bring its own file of that name.
bool is_standard_struct_file(const pb::FileDescriptor& file) {
  using enum pb::FieldDescriptor::Type;
  if (file.package() != "google.protobuf") return false;
  const pb::Descriptor* const object = file.FindMessageTypeByName("Struct");
  const pb::Descriptor* const one = file.FindMessageTypeByName("Value");
  const pb::Descriptor* const list = file.FindMessageTypeByName("ListValue");
  if (object == nullptr || one == nullptr || list == nullptr) return false;
  constexpr pb::FieldDescriptor::Type kinds[] = {TYPE_ENUM, TYPE_DOUBLE,  TYPE_STRING,
                                                 TYPE_BOOL, TYPE_MESSAGE, TYPE_MESSAGE};
  if (object->field_count() != 1 || list->field_count() != 1 || one->field_count() != std::ssize(kinds)) return false;
  for (int i = 0; i < one->field_count(); ++i) {
    if (one->field(i)->type() != kinds[i] || one->field(i)->real_containing_oneof() == nullptr) return false;
  }
  const pb::FieldDescriptor& entries = *object->field(0);
  return one->field(4)->message_type() == object && one->field(5)->message_type() == list && entries.is_map() &&
         entries.message_type()->map_key()->type() == TYPE_STRING &&
         entries.message_type()->map_value()->message_type() == one && list->field(0)->is_repeated() &&
         list->field(0)->message_type() == one;
}

/// A `Value` has only doubles. Each becomes the number that Protobuf's JSON has for it.
connect::value as_json_number(double number) {
  if (std::abs(number) <= 0x1p53 && number == std::trunc(number)) return static_cast<std::int64_t>(number);
  return values::parse_json(values::to_json(number), values::json_fractions::decimal).value_or(number);
}

connect::value read_json_kind(const pb::Message& from) {
  const pb::Reflection& access = *from.GetReflection();
  const pb::FieldDescriptor* const set =
      access.GetOneofFieldDescriptor(from, from.GetDescriptor()->field(0)->real_containing_oneof());
  switch (set != nullptr ? set->type() : pb::FieldDescriptor::TYPE_ENUM) {
    case pb::FieldDescriptor::TYPE_DOUBLE:
      return as_json_number(access.GetDouble(from, set));
    case pb::FieldDescriptor::TYPE_STRING:
      return access.GetString(from, set);
    case pb::FieldDescriptor::TYPE_BOOL:
      return access.GetBool(from, set);
    case pb::FieldDescriptor::TYPE_MESSAGE:
      return read_json_message(access.GetMessage(from, set));
    default:
      return {};
  }
}

}  // namespace

bool is_json_message(const pb::Descriptor& type) {
  const std::string& name = type.full_name();
  return (name == "google.protobuf.Struct" || name == "google.protobuf.Value" || name == "google.protobuf.ListValue") &&
         is_standard_struct_file(*type.file());
}

connect::value read_json_message(const pb::Message& from) {
  const pb::FieldDescriptor* const first = from.GetDescriptor()->field(0);
  if (!first->is_repeated()) return read_json_kind(from);
  const pb::Reflection& access = *from.GetReflection();
  std::vector<connect::value> items;
  std::vector<connect::value::entry> entries;
  std::map<std::string, std::size_t> positions;
  for (int i = 0; i < access.FieldSize(from, first); ++i) {
    const pb::Message& item = access.GetRepeatedMessage(from, first, i);
    if (!first->is_map()) {
      items.push_back(read_json_kind(item));
      continue;
    }
    const pb::Reflection& entry = *item.GetReflection();
    const auto [position, is_new] =
        positions.try_emplace(entry.GetString(item, first->message_type()->map_key()), entries.size());
    if (is_new) entries.emplace_back(position->first, connect::value());
    entries[position->second].second = read_json_kind(entry.GetMessage(item, first->message_type()->map_value()));
  }
  return first->is_map() ? connect::value::map(entries) : connect::value::array(items);
}

}  // namespace moldau::schema::protobuf
