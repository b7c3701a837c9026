#include "core/schema/formats/protobuf_file.hpp"

#include <fmt/format.h>
#include <google/protobuf/any.pb.h>
#include <google/protobuf/api.pb.h>
#include <google/protobuf/compiler/parser.h>
#include <google/protobuf/duration.pb.h>
#include <google/protobuf/empty.pb.h>
#include <google/protobuf/field_mask.pb.h>
#include <google/protobuf/io/tokenizer.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>
#include <google/protobuf/struct.pb.h>
#include <google/protobuf/timestamp.pb.h>
#include <google/protobuf/wrappers.pb.h>

#include <algorithm>
#include <functional>
#include <utility>

#include "core/schema/formats/protobuf_limits.hpp"
#include "core/schema/limits.hpp"
#include "core/values/base64.hpp"

namespace moldau::schema::protobuf {
namespace {

/// The library resolves a name by trying each enclosing scope.
constexpr std::size_t full_name_bytes_max = 1000;

class first_error final : public pb::io::ErrorCollector, public pb::DescriptorPool::ErrorCollector {
 public:
  void AddError(int line, pb::io::ColumnNumber column, const std::string& message) override {
    if (text.empty()) text = fmt::format("line {}, column {}: {:.500}", line + 1, column + 1, message);
  }
  void AddError(const std::string&, const std::string& element, const pb::Message*, ErrorLocation,
                const std::string& message) override {
    if (text.empty()) text = fmt::format("{:.200}: {:.500}", element, message);
  }

  std::string text;
};

/// The library compares each range with every other.
result<void> check_range_count(int count) {
  return count > 1000 ? invalid_schema("a message or enum has more than 1000 reserved ranges") : result<void>();
}

/// Checks what the library doesn't bound, and removes JSON names that only repeat the default.
result<void> prepare_message(pb::DescriptorProto& message, std::size_t scope_bytes) {
  scope_bytes += message.name().size() + 1;
  if (scope_bytes > full_name_bytes_max) return invalid_schema("the full name of a message is too long");
  MOLDAU_TRY(check_range_count(message.reserved_range_size() + message.extension_range_size()));
  for (const auto& each : message.enum_type()) MOLDAU_TRY(check_range_count(each.reserved_range_size()));
  for (pb::FieldDescriptorProto& field : *message.mutable_field()) {
    std::string usual;
    for (std::size_t i = 0; field.has_json_name() && i < field.name().size(); ++i) {
      const char letter = field.name()[i];
      const bool is_raised = i > 0 && field.name()[i - 1] == '_' && letter >= 'a' && letter <= 'z';
      if (letter != '_') usual.push_back(is_raised ? static_cast<char>(letter - 'a' + 'A') : letter);
    }
    if (field.json_name() == usual) field.clear_json_name();
  }
  for (pb::DescriptorProto& nested : *message.mutable_nested_type()) MOLDAU_TRY(prepare_message(nested, scope_bytes));
  return {};
}

/// Calls `visit` for the message and for all messages inside it.
void visit_parts(pb::Message& part, const std::function<void(pb::Message&)>& visit) {
  visit(part);
  const pb::Reflection& access = *part.GetReflection();
  std::vector<const pb::FieldDescriptor*> fields;
  access.ListFields(part, &fields);
  for (const pb::FieldDescriptor* field : fields) {
    if (field->message_type() == nullptr) continue;
    if (!field->is_repeated()) visit_parts(*access.MutableMessage(&part, field), visit);
    for (int i = 0; field->is_repeated() && i < access.FieldSize(part, field); ++i) {
      visit_parts(*access.MutableRepeatedMessage(&part, field, i), visit);
    }
  }
}

/// A descriptor's options are interpreted already. Uninterpreted ones would pass by the limit on depth.
bool has_uninterpreted_options(pb::FileDescriptorProto& proto) {
  bool is_found = false;
  visit_parts(proto,
              [&](pb::Message& part) { is_found |= part.GetDescriptor() == pb::UninterpretedOption::descriptor(); });
  return is_found;
}

/// Makes the names of Confluent's options absolute, or they would be looked up in a package such as io.confluent.
/// Returns whether the file uses any.
bool qualify_meta_options(pb::FileDescriptorProto& proto) {
  bool is_used = false;
  visit_parts(proto, [&](pb::Message& part) {
    const pb::UnknownFieldSet& interpreted = part.GetReflection()->GetUnknownFields(part);
    for (int i = 0; i < interpreted.field_count(); ++i) is_used |= interpreted.field(i).number() == meta_option_number;
    auto* const name = dynamic_cast<pb::UninterpretedOption::NamePart*>(&part);
    if (name == nullptr || !name->is_extension()) return;
    for (const std::string_view place : {"file", "message", "field", "enum", "enum_value"}) {
      const std::string absolute = fmt::format(".confluent.{}_meta", place);
      if (name->name_part() != absolute && name->name_part() != absolute.substr(1)) continue;
      name->set_name_part(absolute);
      is_used = true;
    }
  });
  return is_used;
}

/// The parser records locations in the order of the text.
bool hides_first_message(const pb::FileDescriptorProto& parsed) {
  using proto = pb::FileDescriptorProto;
  for (const pb::SourceCodeInfo::Location& each : parsed.source_code_info().location()) {
    const int kind = each.path_size() == 2 ? each.path(0) : 0;
    if (kind == proto::kMessageTypeFieldNumber) return false;
    if (kind == proto::kEnumTypeFieldNumber || kind == proto::kServiceFieldNumber ||
        kind == proto::kExtensionFieldNumber) {
      return parsed.message_type_size() > 0;
    }
  }
  return false;
}

result<pb::FileDescriptorProto> read_proto(std::string_view text, const std::string& path, parse_budget& budget,
                                           protobuf_source* source = nullptr) {
  MOLDAU_TRY(check_schema_size(text));
  pb::FileDescriptorProto out;
  if (const auto bytes = values::from_base64(text)) {
    if (!out.ParseFromString(*bytes) || has_uninterpreted_options(out)) {
      return invalid_schema("the schema is neither .proto text nor a FileDescriptorProto in base64");
    }
    if (source != nullptr) source->is_descriptor = true;
  } else {
    MOLDAU_TRY(budget.spend_on_text(text));
    pb::io::ArrayInputStream stream(text.data(), static_cast<int>(text.size()));
    first_error errors;
    pb::io::Tokenizer tokens(&stream, &errors);
    pb::compiler::Parser parser;
    parser.RecordErrorsTo(&errors);
    if (!parser.Parse(&tokens, &out) || !errors.text.empty()) return invalid_schema(errors.text);
    if (source != nullptr) source->hides_first_message = hides_first_message(out);
  }
  out.clear_source_code_info();
  MOLDAU_TRY(budget.spend_on_descriptor(out));
  if (out.SerializePartialAsString().contains(alias_marker)) {
    return invalid_schema(fmt::format("the text {} is reserved", alias_marker));
  }
  out.set_name(path);
  for (const auto& each : out.enum_type()) MOLDAU_TRY(check_range_count(each.reserved_range_size()));
  for (pb::DescriptorProto& each : *out.mutable_message_type()) {
    MOLDAU_TRY(prepare_message(each, out.package().size()));
    if (out.syntax() == "proto3") add_aliases(each);
  }
  return out;
}

const pb::FileDescriptor* well_known_file(const std::string& path) {
  if (!path.starts_with("google/protobuf/")) return nullptr;
  // Naming a type of each file links it in.
  for (const pb::Descriptor* each :
       {pb::Any::descriptor(), pb::Api::descriptor(), pb::Duration::descriptor(), pb::Empty::descriptor(),
        pb::FieldMask::descriptor(), pb::FileDescriptorProto::descriptor(), pb::SourceContext::descriptor(),
        pb::Struct::descriptor(), pb::Timestamp::descriptor(), pb::Type::descriptor(), pb::BoolValue::descriptor()}) {
    if (each->file()->name() == path) return each->file();
  }
  return nullptr;
}

}  // namespace

result<void> file::import_builtin(const std::string& path) {
  if (pool_.FindFileByName(path) != nullptr) return {};
  pb::FileDescriptorProto proto;
  if (const pb::FileDescriptor* const known = well_known_file(path)) {
    known->CopyTo(&proto);
    if (known == pb::FileOptions::descriptor()->file()) add_newer_options(proto);
  } else if (const auto text = builtin_import(path)) {
    parse_budget budget;
    MOLDAU_TRY_ASSIGN(proto, read_proto(*text, path, budget));
  } else {
    return invalid_schema(fmt::format("the import \"{:.200}\" has no reference", path));
  }
  MOLDAU_TRY_ASSIGN(const pb::FileDescriptor* const built, build(proto));
  imports_.push_back(built);
  return {};
}

result<const pb::FileDescriptor*> file::build(pb::FileDescriptorProto proto,
                                              std::vector<std::string>* undeclared_options) {
  for (const std::string& path : proto.dependency()) MOLDAU_TRY(import_builtin(path));
  // The library takes the standard options from the pool, if it has them.
  bool has_newer_option = false;
  visit_parts(proto, [&](pb::Message& part) { has_newer_option |= is_newer_option(part); });
  if (has_newer_option) MOLDAU_TRY(import_builtin(pb::FileOptions::descriptor()->file()->name()));
  // Confluent's converter uses these options without an import.
  const std::string meta_path = "confluent/meta.proto";
  const pb::Descriptor* const meta = pool_.FindMessageTypeByName("confluent.Meta");
  const bool has_own_meta = proto.package() == "confluent" || (meta != nullptr && meta->file()->name() != meta_path);
  if (qualify_meta_options(proto) && !has_own_meta && proto.name() != meta_path &&
      std::count(proto.dependency().begin(), proto.dependency().end(), meta_path) == 0) {
    MOLDAU_TRY(import_builtin(meta_path));
    proto.add_dependency(meta_path);
  }
  first_error errors;
  const pb::FileDescriptor* out = pool_.BuildFileCollectingErrors(proto, &errors);
  if (out == nullptr) {
    if (auto taken = take_undeclared_options(proto, imports_); !taken.empty()) {
      if (undeclared_options != nullptr) *undeclared_options = std::move(taken);
      errors.text.clear();
      out = pool_.BuildFileCollectingErrors(proto, &errors);
    }
  }
  if (out == nullptr) return invalid_schema(without_aliases(errors.text));
  return out;
}

result<std::unique_ptr<file>> file::parse(std::string_view text, std::span<const dependency> dependencies) {
  // The library would write its remarks on users' schemas to standard error.
  [[maybe_unused]] static pb::LogHandler* const former_handler = pb::SetLogHandler(nullptr);
  auto out = std::make_unique<file>();
  parse_budget budget;
  for (const dependency& each : dependencies) {
    // A newer library's copy of these may use syntax that this one lacks.
    if (well_known_file(each.name) != nullptr || out->pool_.FindFileByName(each.name) != nullptr) continue;
    const auto proto = read_proto(each.text, each.name, budget);
    const auto built = proto ? out->build(*proto) : std::unexpected(proto.error());
    if (!built) return invalid_schema(fmt::format("the reference '{}': {}", each.name, built.error().message));
    out->imports_.push_back(*built);
  }
  MOLDAU_TRY_ASSIGN(const pb::FileDescriptorProto proto, read_proto(text, "default", budget, &out->source_));
  MOLDAU_TRY_ASSIGN(out->root_, out->build(proto, &out->source_.undeclared_options));
  out->settle_positions(proto, text);
  for (const pb::DescriptorProto& message : proto.message_type()) {
    for (const pb::FieldDescriptorProto& each : message.field())
      out->source_.fields.push_back(without_aliases(each.name()));
  }
  out->source_.declares_entries = !out->declared_entries_.empty();
  return out;
}

bool has_entries(const pb::FieldDescriptor& field) {
  const pb::Descriptor* const entry = field.message_type();
  return field.is_repeated() && entry != nullptr && entry->field_count() == 2 && entry->real_oneof_decl_count() == 0 &&
         entry->field(0)->name() == "key" && !entry->field(0)->is_repeated() && entry->field(1)->name() == "value";
}

bool is_wrapper(const pb::Descriptor& type) {
  return type.file()->package() == "google.protobuf" && type.name().ends_with("Value") && type.field_count() == 1 &&
         type.field(0)->name() == "value" && !type.field(0)->is_repeated() && type.field(0)->message_type() == nullptr;
}

}  // namespace moldau::schema::protobuf
