// Options that libprotobuf doesn't know: newer standard ones, and custom ones that no file declares.

#include <fmt/format.h>

#include <algorithm>
#include <ranges>
#include <set>
#include <utility>

#include "core/schema/formats/protobuf_file.hpp"

namespace moldau::schema::protobuf {
namespace {

struct newer_option {
  std::string_view message;
  std::string_view name;
  int number;
  /// Empty for a flag.
  std::string_view enum_name = {};
  /// Separated by spaces, and numbered from 0.
  std::string_view enum_values = {};
  bool is_repeated = false;
};

/// Those that proto2 and proto3 files may have, as of Protobuf 34.
constexpr newer_option newer_options[] = {
    {"FieldOptions", "debug_redact", 16},
    {"FieldOptions", "retention", 17, "OptionRetention", "RETENTION_UNKNOWN RETENTION_RUNTIME RETENTION_SOURCE"},
    {"FieldOptions", "targets", 19, "OptionTargetType",
     "TARGET_TYPE_UNKNOWN TARGET_TYPE_FILE TARGET_TYPE_EXTENSION_RANGE TARGET_TYPE_MESSAGE TARGET_TYPE_FIELD "
     "TARGET_TYPE_ONEOF TARGET_TYPE_ENUM TARGET_TYPE_ENUM_ENTRY TARGET_TYPE_SERVICE TARGET_TYPE_METHOD",
     true},
    {"MessageOptions", "deprecated_legacy_json_field_conflicts", 11},
    {"EnumOptions", "deprecated_legacy_json_field_conflicts", 6},
    {"EnumValueOptions", "debug_redact", 3},
};

/// Standard options that only compilers read. Like undeclared ones, they are kept in the text only.
constexpr std::string_view compiler_options[] = {"declaration", "verification", "feature_support", "edition_defaults"};

void add_option(const newer_option& option, pb::DescriptorProto& to) {
  using field_proto = pb::FieldDescriptorProto;
  field_proto& field = *to.add_field();
  field.set_name(std::string(option.name));
  field.set_number(option.number);
  field.set_label(option.is_repeated ? field_proto::LABEL_REPEATED : field_proto::LABEL_OPTIONAL);
  field.set_type(option.enum_name.empty() ? field_proto::TYPE_BOOL : field_proto::TYPE_ENUM);
  if (option.enum_name.empty()) return;
  field.set_type_name(std::string(option.enum_name));
  pb::EnumDescriptorProto& type = *to.add_enum_type();
  type.set_name(std::string(option.enum_name));
  for (const auto name : std::views::split(option.enum_values, ' ')) {
    pb::EnumValueDescriptorProto& value = *type.add_value();
    value.set_name(std::string(name.begin(), name.end()));
    value.set_number(type.value_size() - 1);
  }
}

/// `of` is a built file or message.
template <typename Scope>
void add_extension_names(const Scope& of, std::set<std::string>& to) {
  for (int i = 0; i < of.extension_count(); ++i) to.insert(of.extension(i)->name());
  if constexpr (requires { of.nested_type_count(); }) {
    for (int i = 0; i < of.nested_type_count(); ++i) add_extension_names(*of.nested_type(i), to);
  } else {
    for (int i = 0; i < of.message_type_count(); ++i) add_extension_names(*of.message_type(i), to);
  }
}

void add_parsed_extension_names(const pb::DescriptorProto& message, std::set<std::string>& to) {
  for (const pb::FieldDescriptorProto& each : message.extension()) to.insert(each.name());
  for (const pb::DescriptorProto& each : message.nested_type()) add_parsed_extension_names(each, to);
}

std::string option_text(pb::UninterpretedOption option) {
  std::string name;
  for (const pb::UninterpretedOption::NamePart& part : option.name()) {
    name += (name.empty() ? "" : ".") + (part.is_extension() ? "(" + part.name_part() + ")" : part.name_part());
  }
  option.clear_name();
  return fmt::format("{} = {}", name, option.ShortDebugString());
}

struct option_filter {
  /// Without their scopes: the library reports a declared option that is used in the wrong place.
  std::set<std::string> declared = {};
  std::vector<std::string> taken = {};

  [[nodiscard]] bool is_declared(const pb::UninterpretedOption& option) const {
    if (option.name().empty()) return true;
    const std::string& name = option.name(0).name_part();
    if (!option.name(0).is_extension()) return std::ranges::count(compiler_options, name) == 0;
    return declared.contains(name.substr(name.rfind('.') + 1));
  }

  void filter(pb::Message& options, const pb::FieldDescriptor& list, const std::string& place) {
    const pb::Reflection& access = *options.GetReflection();
    const int count = access.FieldSize(options, &list);
    int kept = 0;
    for (int i = 0; i < count; ++i) {
      const auto& each = dynamic_cast<const pb::UninterpretedOption&>(access.GetRepeatedMessage(options, &list, i));
      if (is_declared(each)) {
        access.SwapElements(&options, &list, kept++, i);
      } else {
        taken.push_back(
            fmt::format("{:.300}: {}", place.empty() ? "the file" : place, without_aliases(option_text(each))));
      }
    }
    for (int i = kept; i < count; ++i) access.RemoveLast(&options, &list);
  }

  void visit(pb::Message& part, const std::string& place) {
    const pb::Reflection& access = *part.GetReflection();
    std::vector<const pb::FieldDescriptor*> fields;
    access.ListFields(part, &fields);
    for (const pb::FieldDescriptor* field : fields) {
      if (field->message_type() == nullptr) continue;
      if (field->message_type() == pb::UninterpretedOption::descriptor()) {
        filter(part, *field, without_aliases(place));
      } else if (!field->is_repeated()) {
        visit(*access.MutableMessage(&part, field), place);
      } else {
        for (int i = 0; i < access.FieldSize(part, field); ++i)
          visit_item(*access.MutableRepeatedMessage(&part, field, i), place);
      }
    }
  }

  void visit_item(pb::Message& item, const std::string& scope) {
    const pb::FieldDescriptor* const name = item.GetDescriptor()->FindFieldByName("name");
    if (name == nullptr) return visit(item, scope);
    visit(item, scope + (scope.empty() ? "" : ".") + item.GetReflection()->GetString(item, name));
  }
};

}  // namespace

void add_newer_options(pb::FileDescriptorProto& descriptor_file) {
  for (pb::DescriptorProto& message : *descriptor_file.mutable_message_type()) {
    for (const newer_option& option : newer_options) {
      const auto is_it = [&](const pb::FieldDescriptorProto& each) { return each.number() == option.number; };
      if (message.name() == option.message && std::ranges::none_of(message.field(), is_it)) add_option(option, message);
    }
  }
}

bool is_newer_option(const pb::Message& part) {
  if (const auto* const name = dynamic_cast<const pb::UninterpretedOption::NamePart*>(&part)) {
    return !name->is_extension() && std::ranges::count(newer_options, name->name_part(), &newer_option::name) > 0;
  }
  const pb::UnknownFieldSet& unknown = part.GetReflection()->GetUnknownFields(part);
  for (int i = 0; i < unknown.field_count(); ++i) {
    for (const newer_option& each : newer_options) {
      if (each.number == unknown.field(i).number() && each.message == part.GetDescriptor()->name()) return true;
    }
  }
  return false;
}

std::vector<std::string> take_undeclared_options(pb::FileDescriptorProto& proto,
                                                 std::span<const pb::FileDescriptor* const> imports) {
  option_filter options;
  for (const pb::FileDescriptor* each : imports) add_extension_names(*each, options.declared);
  for (const pb::FieldDescriptorProto& each : proto.extension()) options.declared.insert(each.name());
  for (const pb::DescriptorProto& each : proto.message_type()) add_parsed_extension_names(each, options.declared);
  options.visit(proto, "");
  std::ranges::sort(options.taken);
  return std::move(options.taken);
}

}  // namespace moldau::schema::protobuf
