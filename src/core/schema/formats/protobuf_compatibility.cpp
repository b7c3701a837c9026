#include <fmt/format.h>

#include <map>
#include <set>

#include "core/schema/findings.hpp"
#include "core/schema/formats/protobuf_file.hpp"

namespace moldau::schema::protobuf {
namespace {

/// One of the types that have the same encoding.
pb::FieldDescriptor::Type wire_group(const pb::FieldDescriptor& field) {
  using enum pb::FieldDescriptor::Type;
  switch (field.type()) {
    case TYPE_INT64:
    case TYPE_UINT32:
    case TYPE_UINT64:
    case TYPE_BOOL:
    case TYPE_ENUM:
      return TYPE_INT32;
    case TYPE_SINT64:
      return TYPE_SINT32;
    case TYPE_BYTES:
      return TYPE_STRING;
    case TYPE_SFIXED32:
      return TYPE_FIXED32;
    case TYPE_SFIXED64:
      return TYPE_FIXED64;
    default:
      return field.type();
  }
}

class message_check {
 public:
  void check(const pb::Descriptor* reader, const pb::Descriptor& writer) {
    if (reader == nullptr) return found.add(fmt::format("the reader lacks the message {}", writer.full_name()));
    if (!seen_.insert(&writer).second) return;
    const findings::place here(found, writer.name());
    if (found.budget.is_exhausted()) return;
    for (int i = 0; i < writer.field_count(); ++i) check_field(*reader, *writer.field(i));
    for (int i = 0; i < reader->field_count(); ++i) {
      const pb::FieldDescriptor* const old = writer.FindFieldByNumber(reader->field(i)->number());
      if (reader->field(i)->is_required() && (old == nullptr || !old->is_required())) {
        found.add(fmt::format("only the reader requires the field {}", reader->field(i)->name()));
      }
    }
    for (int i = 0; i < reader->real_oneof_decl_count(); ++i) check_oneof(*reader->oneof_decl(i), writer);
    for (int i = 0; i < writer.nested_type_count(); ++i) {
      const pb::Descriptor& nested = *writer.nested_type(i);
      if (!nested.options().map_entry()) check(reader->FindNestedTypeByName(nested.name()), nested);
    }
  }

  findings found;

 private:
  void check_field(const pb::Descriptor& reader, const pb::FieldDescriptor& old) {
    const pb::FieldDescriptor* const now = reader.FindFieldByNumber(old.number());
    const auto report = [&](std::string_view why) {
      found.add(fmt::format("the field {} = {} {}", old.name(), old.number(), why));
    };
    if (old.is_required() && (now == nullptr || !now->is_required())) report("is required by the writer only");
    if (const pb::OneofDescriptor* const group = old.real_containing_oneof()) {
      const pb::OneofDescriptor* const same = reader.FindOneofByName(group->name());
      if (same != nullptr && (now == nullptr || now->containing_oneof() != same)) report("has left its oneof");
    }
    if (now == nullptr) return;
    if (wire_group(*now) != wire_group(old)) {
      return report(fmt::format("is {} for the writer and {} for the reader", old.type_name(), now->type_name()));
    }
    if (now->is_repeated() != old.is_repeated() && pb::FieldDescriptor::IsTypePackable(old.type())) {
      report("is a number that only one side repeats");
    }
    if (old.message_type() == nullptr) return;
    if (!(old.is_map() && now->is_map()) && old.message_type()->full_name() != now->message_type()->full_name()) {
      return report("has another message type");
    }
    // The file's own messages are all checked anyway.
    if (old.is_map() || old.message_type()->file() != old.file()) check(now->message_type(), *old.message_type());
  }

  /// A reader keeps one field of a oneof, so the writer must not be able to set two.
  void check_oneof(const pb::OneofDescriptor& group, const pb::Descriptor& writer) {
    std::set<const void*> origins;
    for (int i = 0; i < group.field_count(); ++i) {
      const pb::FieldDescriptor* const old = writer.FindFieldByNumber(group.field(i)->number());
      if (old == nullptr) continue;
      origins.insert(old->real_containing_oneof() != nullptr ? static_cast<const void*>(old->real_containing_oneof())
                                                             : old);
    }
    if (origins.size() > 1)
      found.add(fmt::format("the oneof {} joins fields that the writer may set together", group.name()));
  }

  std::set<const pb::Descriptor*> seen_;
};

}  // namespace

std::vector<std::string> incompatibilities(const pb::FileDescriptor& reader, const pb::FileDescriptor& writer) {
  message_check walk;
  if (reader.package() != writer.package()) {
    walk.found.add(fmt::format("the writer's package is '{}', the reader's '{}'", writer.package(), reader.package()));
  }
  for (int i = 0; i < writer.message_type_count(); ++i) {
    walk.check(reader.FindMessageTypeByName(writer.message_type(i)->name()), *writer.message_type(i));
  }
  std::vector<std::string> reasons = walk.found.take();
  for (std::string& each : reasons) each = without_aliases(each);
  return reasons;
}

}  // namespace moldau::schema::protobuf
