#pragma once

#include <google/protobuf/descriptor.h>
#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/message.h>
#include <google/protobuf/util/type_resolver.h>

#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/schema/formats/parsed_schema.hpp"
#include "core/schema/formats/protobuf_forms.hpp"

/// For protobuf_*.cpp only: nothing else includes libprotobuf.
namespace moldau::schema::protobuf {

namespace pb = google::protobuf;

/// A .proto file with its imports.
class file {
 public:
  /// Takes .proto text, or a FileDescriptorProto in base64.
  [[nodiscard]] static result<std::unique_ptr<file>> parse(std::string_view text,
                                                           std::span<const dependency> dependencies);

  [[nodiscard]] const pb::FileDescriptor& descriptor() const { return *root_; }
  [[nodiscard]] const protobuf_source& source() const { return source_; }
  /// A message's nested ones, in the order of their positions in records.
  [[nodiscard]] std::vector<const pb::Descriptor*> nested_in_order(const pb::Descriptor& of) const;
  /// The descriptor with nested messages in that order.
  [[nodiscard]] pb::FileDescriptorProto ordered_descriptor() const;
  /// With `map<>` for every map. `normalize` orders fields by their numbers.
  [[nodiscard]] std::string print(bool normalize) const;
  /// See `printed_protobuf_text` and `comparable_protobuf_text`.
  [[nodiscard]] std::string print_as_declared(protobuf_print_options options) const;
  [[nodiscard]] std::string print_comparable(bool normalize) const;
  /// The text of earlier releases, which has enums first, and maps before a nested message as messages.
  [[nodiscard]] std::string print_former(bool normalize) const;

 private:
  pb::DescriptorPool pool_;
  /// In the order in which they were built.
  std::vector<const pb::FileDescriptor*> imports_;
  const pb::FileDescriptor* root_ = nullptr;
  protobuf_source source_;
  std::set<const pb::Descriptor*> declared_entries_;
  /// The entries of `map<>` and the messages of groups, if they would displace a declared message. They count last.
  std::set<const pb::Descriptor*> counted_last_;

  /// `parsed` is the message before it was built.
  void note_positions(const pb::DescriptorProto& parsed, const pb::Descriptor& built,
                      const std::set<const pb::Descriptor*>& field_types);
  void settle_positions(const pb::FileDescriptorProto& parsed, std::string_view text);
  /// `undeclared_options` receives those of `take_undeclared_options`.
  result<const pb::FileDescriptor*> build(pb::FileDescriptorProto proto,
                                          std::vector<std::string>* undeclared_options = nullptr);
  result<void> import_builtin(const std::string& path);
  /// Builds a changed copy of the file in another pool. Returns the file itself if that fails.
  const pb::FileDescriptor& rebuild(const pb::FileDescriptorProto& changed, pb::DescriptorPool& into) const;
};

/// The text with messages before enums, as clients such as KafkaJS's expect, and with `map<>`. Records name a nested
/// message by its position, in which the hidden entries of maps count, so each message keeps that position. Nothing if
/// that isn't possible. The messages with the full names `entries` get the option `map_entry`.
[[nodiscard]] std::optional<std::string> print_in_order(const pb::FileDescriptor& of,
                                                        const std::set<std::string>& entries = {});

/// Protobuf can't tell a null list from an empty one. So a message may have the number of each null list in this field,
/// which no schema declares and other readers skip. The numbers 19,000 to 19,999 can't be those of declared fields.
inline constexpr int null_list_number = 19'999;
/// libprotobuf 3.21 refuses a proto3 message with names that differ only in case and underscores, such as _id and id.
/// Later versions and Confluent's registry accept them. Inside the pool such a field has an alias that contains this
/// text; nothing outside may see it.
inline constexpr std::string_view alias_marker = "Zq7MoldauAlias";
void add_aliases(pb::DescriptorProto& message);
void remove_aliases(pb::DescriptorProto& message);
[[nodiscard]] std::string without_aliases(std::string_view text);
/// By its real name; null if there is none.
[[nodiscard]] const pb::FieldDescriptor* find_field(const pb::Descriptor& type, const std::string& name);
/// Gives the library's JSON functions the real names.
[[nodiscard]] std::unique_ptr<pb::util::TypeResolver> make_type_resolver(const pb::DescriptorPool& pool);
inline constexpr std::string_view type_url_prefix = "type.googleapis.com";

/// Removes the custom options whose name is no extension of the file or of `imports`, and returns them as sorted texts.
/// Confluent's registry takes such options, and they change no data.
[[nodiscard]] std::vector<std::string> take_undeclared_options(pb::FileDescriptorProto& proto,
                                                               std::span<const pb::FileDescriptor* const> imports);

/// Adds the standard options that are newer than libprotobuf 3.21, such as `debug_redact`, to a copy of
/// descriptor.proto.
void add_newer_options(pb::FileDescriptorProto& descriptor_file);
/// Whether a part of a file is such an option, or holds one in a descriptor.
[[nodiscard]] bool is_newer_option(const pb::Message& part);

/// The text of an import from google/type/ or confluent/.
[[nodiscard]] std::optional<std::string> builtin_import(std::string_view path);

[[nodiscard]] std::vector<std::string> incompatibilities(const pb::FileDescriptor& reader,
                                                         const pb::FileDescriptor& writer);

inline constexpr std::string_view oneof_struct_prefix = "io.confluent.connect.protobuf.Union.";
inline constexpr std::string_view default_message_name = "ConnectDefault";
/// The field number of the options in confluent/meta.proto.
inline constexpr int meta_option_number = 1088;

/// Whether it is one of google/protobuf/wrappers.proto.
[[nodiscard]] bool is_wrapper(const pb::Descriptor& type);
/// The name of the wrapper for values of that kind, such as "StringValue"; empty if there is none.
[[nodiscard]] std::string_view wrapper_name(connect::value_kind kind);
/// Whether the field repeats a message of a key and a value, as `map<>` and the maps of Confluent's converter do.
[[nodiscard]] bool has_entries(const pb::FieldDescriptor& field);
/// The logical type that the message stands for; `structure` if none.
[[nodiscard]] connect::value_kind logical_kind(const pb::Descriptor& type);
/// The name of the struct field that holds a oneof, as Confluent's converter has it: "choice_0".
[[nodiscard]] std::string oneof_field_name(const pb::OneofDescriptor& group);

/// A message, field or oneof with the Connect schema of its values.
struct connect_plan {
  const pb::FieldDescriptor* field = nullptr;
  const pb::OneofDescriptor* oneof = nullptr;
  connect::schema shape = {};
  /// A struct's fields, an array's item, a map's key and value, or a wrapper's value.
  std::vector<connect_plan> children = {};
};

/// exact_values.hpp explains `is_exact`.
[[nodiscard]] result<connect_plan> make_connect_plan(const pb::Descriptor& type, const connect_options& options,
                                                     bool is_exact);
[[nodiscard]] result<connect::value> to_connect(const connect_plan& plan, const pb::Message& from,
                                                const connect_options& options);
[[nodiscard]] result<void> from_connect(const connect::value& from, const connect_options& options, pb::Message& to);

}  // namespace moldau::schema::protobuf
