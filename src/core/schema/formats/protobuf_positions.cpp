// The positions by which records name nested messages. See protobuf_forms.hpp.

#include <algorithm>

#include "core/schema/formats/protobuf_file.hpp"

namespace moldau::schema::protobuf {
namespace {

/// The messages that the groups in a message define.
std::set<const pb::Descriptor*> group_types_of(const pb::Descriptor& message) {
  std::set<const pb::Descriptor*> out;
  const auto add = [&](const pb::FieldDescriptor& field) {
    if (field.type() == pb::FieldDescriptor::TYPE_GROUP) out.insert(field.message_type());
  };
  for (int i = 0; i < message.field_count(); ++i) add(*message.field(i));
  for (int i = 0; i < message.extension_count(); ++i) add(*message.extension(i));
  return out;
}

void add_field_types(const pb::Descriptor& message, std::set<const pb::Descriptor*>& to) {
  for (int i = 0; i < message.field_count(); ++i) {
    if (message.field(i)->message_type() != &message) to.insert(message.field(i)->message_type());
  }
  for (int i = 0; i < message.nested_type_count(); ++i) add_field_types(*message.nested_type(i), to);
}

void order_nested(const file& in, const pb::Descriptor& built, pb::DescriptorProto& message) {
  auto& nested = *message.mutable_nested_type();
  const std::vector<pb::DescriptorProto*> compiled(nested.pointer_begin(), nested.pointer_end());
  auto place = nested.pointer_begin();
  for (const pb::Descriptor* each : in.nested_in_order(built)) {
    pb::DescriptorProto* const copy = compiled[static_cast<std::size_t>(each->index())];
    order_nested(in, *each, *copy);
    *place++ = copy;
  }
}

}  // namespace

void file::note_positions(const pb::DescriptorProto& parsed, const pb::Descriptor& built,
                          const std::set<const pb::Descriptor*>& field_types) {
  const std::set<const pb::Descriptor*> groups = group_types_of(built);
  int declared = 0;
  for (int i = 0; i < built.nested_type_count(); ++i) {
    const pb::Descriptor& nested = *built.nested_type(i);
    // Only the parser's own entries, for `map<>`, have the option before the file is built.
    const bool is_implied =
        groups.contains(&nested) || (!source_.is_descriptor && parsed.nested_type(i).options().map_entry());
    if (nested.options().map_entry()) {
      if (!is_implied) declared_entries_.insert(&nested);
    } else if (!is_implied) {
      const std::size_t first = source_.nested.size();
      source_.nested.push_back({.full_name = nested.full_name(), .is_field_type = field_types.contains(&nested)});
      source_.declared_positions.push_back(declared);
      source_.compiled_positions.push_back(i);
      note_positions(parsed.nested_type(i), nested, field_types);
      for (std::size_t each = first; declared != i && each < source_.nested.size(); ++each) {
        source_.nested[each].follows_implied = true;
      }
    }
    if (is_implied) {
      counted_last_.insert(&nested);
    } else {
      ++declared;
    }
  }
}

void file::settle_positions(const pb::FileDescriptorProto& parsed, std::string_view text) {
  std::set<const pb::Descriptor*> field_types;
  for (int i = 0; i < root_->message_type_count(); ++i) add_field_types(*root_->message_type(i), field_types);
  for (int i = 0; i < root_->message_type_count(); ++i) {
    note_positions(parsed.message_type(i), *root_->message_type(i), field_types);
  }
  if (source_.declared_positions == source_.compiled_positions || source_.is_descriptor || text == print(false)) {
    counted_last_.clear();
  } else {
    source_.compiled_positions = source_.declared_positions;
    source_.has_uncounted_entries = true;
  }
}

std::vector<const pb::Descriptor*> file::nested_in_order(const pb::Descriptor& of) const {
  std::vector<const pb::Descriptor*> out;
  for (const bool is_last : {false, true}) {
    for (int i = 0; i < of.nested_type_count(); ++i) {
      if (counted_last_.contains(of.nested_type(i)) == is_last) out.push_back(of.nested_type(i));
    }
  }
  return out;
}

pb::FileDescriptorProto file::ordered_descriptor() const {
  pb::FileDescriptorProto out;
  root_->CopyTo(&out);
  for (int i = 0; !counted_last_.empty() && i < root_->message_type_count(); ++i) {
    order_nested(*this, *root_->message_type(i), *out.mutable_message_type(i));
  }
  return out;
}

}  // namespace moldau::schema::protobuf
