#include <fmt/format.h>
#include <google/protobuf/dynamic_message.h>
#include <google/protobuf/util/json_util.h>

#include <algorithm>
#include <climits>
#include <map>
#include <set>
#include <utility>

#include "core/schema/formats/exact_values.hpp"
#include "core/schema/formats/examples.hpp"
#include "core/schema/formats/formats.hpp"
#include "core/schema/formats/protobuf_description.hpp"
#include "core/schema/formats/protobuf_file.hpp"
#include "core/schema/formats/protobuf_limits.hpp"
#include "core/schema/limits.hpp"
#include "core/values/base64.hpp"
#include "core/values/json_nesting.hpp"
#include "moldau/schema/framing.hpp"

namespace moldau::schema {
namespace {

namespace pb = google::protobuf;

constexpr std::string_view position_advice =
    "Its writer may count maps among the nested messages: declare those messages before the maps";

/// The library prints -0.0 as -0, which it would read as the integer 0.
std::string with_negative_zeros(std::string json) {
  if (!json.contains("-0")) return json;
  std::string out;
  values::json_nesting nesting;
  for (const char letter : json) {
    const bool ends_value = nesting.add(letter) && (letter == ',' || letter == ']' || letter == '}');
    if (ends_value && out.ends_with("-0")) out += ".0";
    out += letter;
  }
  return out == "-0" ? "-0.0" : out;
}

class protobuf_schema final : public parsed_schema {
 public:
  explicit protobuf_schema(std::unique_ptr<protobuf::file> parsed)
      : file_(std::move(parsed)), root_(file_->descriptor()), resolver_(protobuf::make_type_resolver(*root_.pool())) {}

  [[nodiscard]] const protobuf::file& file() const { return *file_; }

  format type() const override { return format::protobuf; }
  std::string text(bool normalize) const override { return file_->print(normalize); }
  std::string serialized() const override {
    pb::FileDescriptorProto proto = file_->ordered_descriptor();
    for (pb::DescriptorProto& each : *proto.mutable_message_type()) protobuf::remove_aliases(each);
    return values::to_base64(as_bytes(proto.SerializeAsString()));
  }
  std::string record_name() const override {
    return root_.message_type_count() > 0 ? root_.message_type(0)->full_name() : "";
  }
  std::vector<std::string> incompatibilities(const parsed_schema& writer) const override {
    return protobuf::incompatibilities(root_, dynamic_cast<const protobuf_schema&>(writer).root_);
  }

  std::string example_json() const override {
    return root_.message_type_count() > 0 ? protobuf::example_json(*root_.message_type(0)) : "{}";
  }

  std::string message_name(bytes_view payload) const override {
    const auto found = take_message_type(payload);
    return found && *found != root_.message_type(0) ? (*found)->full_name() : "";
  }

  result<std::string> to_json(bytes_view payload) override {
    const bytes_view record = payload;
    MOLDAU_TRY_ASSIGN(const pb::Descriptor* const its_type, take_message_type(payload));
    MOLDAU_TRY(protobuf::check_parsed_size(*its_type, as_text(payload)));
    MOLDAU_TRY_ASSIGN(const auto message, decode(*its_type, payload));
    MOLDAU_TRY(check_writers_count(*message, record));
    pb::util::JsonPrintOptions options;
    options.always_print_primitive_fields = true;
    options.preserve_proto_field_names = true;
    std::string out;
    const auto printed = pb::util::BinaryToJsonString(resolver_.get(), type_url(*message->GetDescriptor()),
                                                      message->SerializeAsString(), &out, options);
    if (!printed.ok()) return invalid_data(printed.message().ToString());
    return with_negative_zeros(std::move(out));
  }

  result<void> from_json(std::string_view json, std::string_view name, std::string& to) override {
    MOLDAU_TRY_ASSIGN(const pb::Descriptor* const its_type, find_message(std::string(name)));
    const auto message = make_message(*its_type);
    std::string binary;
    const auto read = pb::util::JsonToBinaryString(resolver_.get(), type_url(*its_type), std::string(json), &binary);
    if (!read.ok()) return invalid_data(read.message().ToString());
    MOLDAU_TRY(protobuf::check_parsed_size(*its_type, binary));
    if (!message->ParsePartialFromString(binary))
      return invalid_data("the JSON isn't a valid " + its_type->full_name());
    return encode(*message, to);
  }

  result<connect::typed_value> to_connect(bytes_view payload, const connect_options& options) override {
    return to_value(payload, options, false);
  }

  result<connect::typed_value> to_value(bytes_view payload, const connect_options& options, bool is_exact) {
    const bytes_view record = payload;
    MOLDAU_TRY_ASSIGN(const pb::Descriptor* const its_type, take_message_type(payload));
    const auto& plan = plan_of(*its_type, options, is_exact);
    if (!plan) return std::unexpected(plan.error());
    if (open_types_.contains(its_type)) MOLDAU_TRY(protobuf::check_parsed_size(*its_type, as_text(payload)));
    MOLDAU_TRY_ASSIGN(const auto message, decode(*its_type, payload));
    MOLDAU_TRY(check_writers_count(*message, record));
    MOLDAU_TRY_ASSIGN(connect::value converted, protobuf::to_connect(*plan, *message, options));
    return connect::typed_value{.schema = plan->shape, .value = std::move(converted)};
  }

  result<connect::schema> exact_shape() {
    MOLDAU_TRY_ASSIGN(const pb::Descriptor* const first, find_message(""));
    const auto& plan = plan_of(*first, {}, true);
    if (!plan) return std::unexpected(plan.error());
    return plan->shape;
  }

  std::shared_ptr<const type_description> describe(std::string_view message) {
    const auto type = find_message(std::string(message));
    if (!type || (!message.empty() && (*type)->full_name() != message)) return nullptr;
    const auto& plan = plan_of(**type, {}, true);
    return plan ? protobuf::describe_message(*plan, *factory_.GetPrototype(*type)) : nullptr;
  }

  result<void> from_connect(const connect::schema& shape, const connect::value& from, const connect_options& options,
                            std::string& to) override {
    // A file that somebody else registered may have several messages.
    const std::string_view wrapper = protobuf::wrapper_name(from.kind());
    auto its_type = find_message(std::string(!wrapper.empty() ? wrapper : shape ? shape.name() : ""));
    if (!its_type || root_.message_type_count() == 1) its_type = find_message("");
    if (!its_type) return std::unexpected(std::move(its_type).error());
    const auto message = make_message(**its_type);
    MOLDAU_TRY(protobuf::from_connect(from, options, *message));
    return encode(*message, to);
  }

 private:
  const result<protobuf::connect_plan>& plan_of(const pb::Descriptor& type, const connect_options& options,
                                                bool is_exact) {
    const auto [found, is_new] = plans_.try_emplace({&type, is_exact});
    if (!is_new) return found->second;
    found->second = protobuf::make_connect_plan(type, options, is_exact);
    if (found->second && is_open_shape(found->second->shape)) open_types_.insert(&type);
    return found->second;
  }

  static std::string type_url(const pb::Descriptor& of) {
    return fmt::format("{}/{}", protobuf::type_url_prefix, of.full_name());
  }

  [[nodiscard]] result<const pb::Descriptor*> find_message(const std::string& name) const {
    if (name.empty() && root_.message_type_count() > 0) return root_.message_type(0);
    for (const std::string& full_name : {name, root_.package() + "." + name}) {
      const pb::Descriptor* const found = root_.pool()->FindMessageTypeByName(full_name);
      if (found != nullptr && found->file() == &root_) return found;
    }
    return invalid_schema(fmt::format("the schema has no message '{}'", name));
  }

  std::unique_ptr<pb::Message> make_message(const pb::Descriptor& of) {
    return std::unique_ptr<pb::Message>(factory_.GetPrototype(&of)->New());
  }

  [[nodiscard]] int position_of(const pb::Descriptor& type) const {
    if (type.containing_type() == nullptr) return type.index();
    const auto siblings = file_->nested_in_order(*type.containing_type());
    return static_cast<int>(std::ranges::find(siblings, &type) - siblings.begin());
  }

  /// `counts_as_protoc` counts the entry of each `map<>` at its place in the text.
  [[nodiscard]] result<const pb::Descriptor*> take_message_type(bytes_view& payload,
                                                                bool counts_as_protoc = false) const {
    MOLDAU_TRY_ASSIGN(const std::vector<int> path, detail::take_message_path(payload));
    const pb::Descriptor* at = nullptr;
    for (const int index : path) {
      if (index >= (at == nullptr ? root_.message_type_count() : at->nested_type_count())) {
        return invalid_data("the data names a message that its schema lacks");
      }
      at = at == nullptr      ? root_.message_type(index)
           : counts_as_protoc ? at->nested_type(index)
                              : file_->nested_in_order(*at)[static_cast<std::size_t>(index)];
    }
    if (at->options().map_entry()) {
      return invalid_data(fmt::format("the data names the entry of a map as its message. {}", position_advice));
    }
    return at;
  }

  /// Refuses a record that doesn't fit its message, but fits the one that a writer means who counts as protoc does.
  result<void> check_writers_count(const pb::Message& decoded, bytes_view record) {
    const auto fits = [](const pb::Message& each) { return each.GetReflection()->GetUnknownFields(each).empty(); };
    if (decoded.GetDescriptor()->containing_type() == nullptr || fits(decoded)) return {};
    const auto other = take_message_type(record, true);
    if (!other || *other == decoded.GetDescriptor() || !protobuf::check_parsed_size(**other, as_text(record)))
      return {};
    if (const auto again = decode(**other, record); !again || !fits(**again)) return {};
    return invalid_data(fmt::format("the data names {}, but looks like {}. {}", decoded.GetDescriptor()->full_name(),
                                    (*other)->full_name(), position_advice));
  }

  result<std::unique_ptr<pb::Message>> decode(const pb::Descriptor& type, bytes_view payload) {
    auto out = make_message(type);
    if (payload.size() > INT_MAX || !out->ParseFromArray(payload.data(), static_cast<int>(payload.size()))) {
      return invalid_data("the data isn't a valid " + type.full_name());
    }
    MOLDAU_TRY(long_texts_.check(*out));
    return out;
  }

  result<void> encode(const pb::Message& message, std::string& to) const {
    if (!message.IsInitialized())
      return invalid_data("required fields are missing: " + message.InitializationErrorString());
    std::vector<int> path;
    for (const pb::Descriptor* at = message.GetDescriptor(); at != nullptr; at = at->containing_type()) {
      path.insert(path.begin(), position_of(*at));
    }
    detail::append_message_path(to, path);
    return message.AppendToString(&to) ? result<void>() : invalid_data("the message is too large");
  }

  std::unique_ptr<protobuf::file> file_;
  const pb::FileDescriptor& root_;
  std::unique_ptr<pb::util::TypeResolver> resolver_;
  pb::DynamicMessageFactory factory_;
  protobuf::long_texts long_texts_;
  std::map<std::pair<const pb::Descriptor*, bool>, result<protobuf::connect_plan>> plans_;
  std::set<const pb::Descriptor*> open_types_;
};

}  // namespace

result<connect::typed_value> exact_protobuf_value(parsed_schema& protobuf, bytes_view payload) {
  return dynamic_cast<protobuf_schema&>(protobuf).to_value(payload, {}, true);
}

result<connect::schema> exact_protobuf_shape(parsed_schema& protobuf) {
  return dynamic_cast<protobuf_schema&>(protobuf).exact_shape();
}

std::shared_ptr<const type_description> describe_protobuf(parsed_schema& protobuf, std::string_view message) {
  return dynamic_cast<protobuf_schema&>(protobuf).describe(message);
}

const protobuf_source& source_of(const parsed_schema& protobuf) {
  return dynamic_cast<const protobuf_schema&>(protobuf).file().source();
}

std::string printed_protobuf_text(const parsed_schema& protobuf, protobuf_print_options options) {
  return dynamic_cast<const protobuf_schema&>(protobuf).file().print_as_declared(options);
}

std::string comparable_protobuf_text(const parsed_schema& protobuf, bool normalize) {
  return dynamic_cast<const protobuf_schema&>(protobuf).file().print_comparable(normalize);
}

std::string former_protobuf_text(const parsed_schema& protobuf, bool normalize) {
  return dynamic_cast<const protobuf_schema&>(protobuf).file().print_former(normalize);
}

parse_result parse_protobuf(std::string_view text, std::span<const dependency> dependencies) {
  try {
    MOLDAU_TRY_ASSIGN(auto parsed, protobuf::file::parse(text, dependencies));
    return std::make_unique<protobuf_schema>(std::move(parsed));
  } catch (const pb::FatalException& failure) {
    // The library's own checks throw this for some descriptors that no compiler would make.
    return invalid_schema(failure.message());
  }
}

}  // namespace moldau::schema
