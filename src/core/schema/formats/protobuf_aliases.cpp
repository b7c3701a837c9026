#include <fmt/format.h>
#include <google/protobuf/type.pb.h>
#include <google/protobuf/util/type_resolver_util.h>

#include <algorithm>
#include <map>
#include <set>

#include "core/schema/formats/protobuf_file.hpp"

namespace moldau::schema::protobuf {
namespace {

/// An alias is the field's name, `alias_marker`, its position and this letter.
constexpr char alias_end = 'Q';

std::string folded_name(std::string_view name) {
  std::string out;
  for (const char letter : name) {
    if (letter != '_') out.push_back(letter >= 'A' && letter <= 'Z' ? static_cast<char>(letter - 'A' + 'a') : letter);
  }
  return out;
}

/// The option of an entry that a text declares is interpreted only when the file is built.
bool is_parsed_entry(const pb::DescriptorProto& message) {
  return message.options().map_entry() ||
         std::ranges::any_of(message.options().uninterpreted_option(), [](const pb::UninterpretedOption& option) {
           return option.name_size() == 1 && option.name(0).name_part() == "map_entry" &&
                  option.identifier_value() == "true";
         });
}

class real_name_resolver final : public pb::util::TypeResolver {
 public:
  explicit real_name_resolver(const pb::DescriptorPool& pool)
      : inner_(pb::util::NewTypeResolverForDescriptorPool(std::string(type_url_prefix), &pool)) {}

  pb::util::Status ResolveMessageType(const std::string& url, pb::Type* type) override {
    pb::util::Status status = inner_->ResolveMessageType(url, type);
    std::set<std::string> names;
    for (pb::Field& field : *type->mutable_fields()) {
      field.set_name(without_aliases(field.name()));
      field.set_json_name(without_aliases(field.json_name()));
      names.insert(field.name());
    }
    // The JSON name of foo_bar must not hide a field called fooBar.
    for (pb::Field& field : *type->mutable_fields()) {
      if (names.contains(field.json_name())) field.set_json_name(field.name());
    }
    return status;
  }
  pb::util::Status ResolveEnumType(const std::string& url, pb::Enum* type) override {
    return inner_->ResolveEnumType(url, type);
  }

 private:
  std::unique_ptr<pb::util::TypeResolver> inner_;
};

}  // namespace

void add_aliases(pb::DescriptorProto& message) {
  constexpr std::string_view entry_suffix = "Entry";
  std::map<std::string, pb::DescriptorProto*> entries;
  for (pb::DescriptorProto& nested : *message.mutable_nested_type()) {
    add_aliases(nested);
    if (is_parsed_entry(nested) && nested.name().ends_with(entry_suffix)) entries[nested.name()] = &nested;
  }
  std::set<std::string> names;
  std::set<std::string> folded_names;
  for (int i = 0; i < message.field_size(); ++i) {
    pb::FieldDescriptorProto& field = *message.mutable_field(i);
    // Equal names remain an error.
    if (!names.insert(field.name()).second || folded_names.insert(folded_name(field.name())).second) continue;
    const std::string suffix = fmt::format("{}{}{}", alias_marker, i, alias_end);
    field.mutable_name()->append(suffix);
    // The entry of a map must be named after its field.
    const auto entry = entries.find(field.type_name().substr(field.type_name().rfind('.') + 1));
    if (entry == entries.end()) continue;
    for (std::string* name : {entry->second->mutable_name(), field.mutable_type_name()}) {
      name->insert(name->size() - entry_suffix.size(), suffix);
    }
  }
}

std::string without_aliases(std::string_view text) {
  std::string out;
  for (std::size_t at = 0; (at = text.find(alias_marker)) != std::string_view::npos;) {
    out += text.substr(0, at);
    const std::size_t end = text.find(alias_end, at + alias_marker.size());
    text.remove_prefix(end == std::string_view::npos ? text.size() : end + 1);
  }
  return out.append(text);
}

void remove_aliases(pb::DescriptorProto& message) {
  message.set_name(without_aliases(message.name()));
  for (pb::FieldDescriptorProto& field : *message.mutable_field()) {
    field.set_name(without_aliases(field.name()));
    if (field.has_type_name()) field.set_type_name(without_aliases(field.type_name()));
  }
  for (pb::DescriptorProto& nested : *message.mutable_nested_type()) remove_aliases(nested);
}

const pb::FieldDescriptor* find_field(const pb::Descriptor& type, const std::string& name) {
  if (const pb::FieldDescriptor* const found = type.FindFieldByName(name)) return found;
  for (int i = 0; i < type.field_count(); ++i) {
    const std::string& alias = type.field(i)->name();
    if (alias.starts_with(name) && without_aliases(alias) == name) return type.field(i);
  }
  return nullptr;
}

std::unique_ptr<pb::util::TypeResolver> make_type_resolver(const pb::DescriptorPool& pool) {
  return std::make_unique<real_name_resolver>(pool);
}

}  // namespace moldau::schema::protobuf
