#include "core/schema/formats/protobuf_description.hpp"

#include <map>

#include "core/base/assert.hpp"

namespace moldau::schema::protobuf {
namespace {

/// A parser takes a field whose encoding has changed for an unknown one, or misreads it.
std::string encoding_of(const pb::FieldDescriptor& field) {
  using enum pb::FieldDescriptor::Type;
  switch (field.type()) {
    case TYPE_INT32:
    case TYPE_INT64:
    case TYPE_UINT32:
    case TYPE_UINT64:
    case TYPE_BOOL:
    case TYPE_ENUM:
      return "varint";
    case TYPE_SINT32:
    case TYPE_SINT64:
      return "zigzag";
    case TYPE_SFIXED32:
      return "fixed32";
    case TYPE_SFIXED64:
      return "fixed64";
    case TYPE_STRING:
      return "bytes";
    default:
      return field.type_name();
  }
}

class message_describer {
 public:
  message_describer(type_description& to, pb::MessageFactory& messages) : to_(to), messages_(messages) {}

  void add_fields(const connect_plan& plan, const pb::Descriptor& type, described_type& to) {
    to.kind = described_kind::record;
    open_messages_[&type] = &to;
    const connect::value zeros = to_connect(plan, *messages_.GetPrototype(&type), {}).value_or(connect::value());
    for (const connect_plan& child : plan.children) {
      const std::size_t index = to.fields.size();
      to.fields.push_back(describe_field(plan.shape.field_name(index), child));
      if (!zeros.is_null()) to.fields.back().when_absent = zeros.items()[index];
    }
    MOLDAU_ASSERT(to.fields.size() == to.shape.field_count());
  }

 private:
  described_field describe_field(std::string_view name, const connect_plan& plan) {
    if (plan.oneof == nullptr) {
      const described_type* const type = plan.field->is_repeated() ? describe_items(plan) : describe_single(plan);
      return {.name = std::string(name), .type = type, .number = plan.field->number()};
    }
    described_type& group = to_.types.emplace_back(described_type{.kind = described_kind::oneof, .shape = plan.shape});
    for (const connect_plan& member : plan.children)
      group.fields.push_back(describe_field(plan.shape.field_name(group.fields.size()), member));
    return {.name = std::string(name), .type = &group};
  }

  const described_type* describe_items(const connect_plan& plan) {
    const bool is_map = plan.shape.type() == connect::schema_type::map;
    described_type& out =
        to_.types.emplace_back(described_type{.kind = is_map ? described_kind::map : described_kind::list,
                                              .shape = plan.shape,
                                              .label = encoding_of(*plan.field)});
    out.items = is_map ? describe_field({}, plan.children.back()).type : describe_single(plan.children.back());
    return &out;
  }

  const described_type* describe_single(const connect_plan& plan) {
    const pb::Descriptor* const message = plan.field->message_type();
    if (!plan.shape && !is_json_message(*message)) return open_messages_.at(message);
    described_type& out =
        to_.types.emplace_back(described_type{.shape = plan.shape, .label = encoding_of(*plan.field)});
    if (const pb::EnumDescriptor* const symbols = plan.field->enum_type()) {
      out.kind = described_kind::enumeration;
      for (int i = 0; i < symbols->value_count(); ++i)
        out.symbols.try_emplace(symbols->value(i)->number(), symbols->value(i)->name());
    } else if (plan.shape && plan.shape.type() == connect::schema_type::structure) {
      add_fields(plan, *message, out);
    }
    return &out;
  }

  type_description& to_;
  pb::MessageFactory& messages_;
  std::map<const pb::Descriptor*, const described_type*> open_messages_;
};

}  // namespace

std::shared_ptr<const type_description> describe_message(const connect_plan& exact_plan, const pb::Message& empty) {
  if (exact_plan.shape.type() != connect::schema_type::structure) return nullptr;
  auto out = std::make_shared<type_description>();
  out->is_protobuf = true;
  out->is_generated = is_generated_message(*empty.GetDescriptor());
  described_type& root = out->types.emplace_back(described_type{.shape = exact_plan.shape, .label = "message"});
  message_describer(*out, *empty.GetReflection()->GetMessageFactory())
      .add_fields(exact_plan, *empty.GetDescriptor(), root);
  return out;
}

}  // namespace moldau::schema::protobuf
