#pragma once

#include <google/protobuf/descriptor.h>
#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/message.h>

#include <algorithm>
#include <climits>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "moldau/core/bytes.hpp"
#include "moldau/core/result.hpp"
#include "moldau/schema/framing.hpp"
#include "moldau/schema/protobuf_type_check.hpp"
#include "moldau/schema/registry_client.hpp"
#include "moldau/schema/serde_registry.hpp"

namespace moldau::schema {

/// A serde of a class that protoc generated, in Confluent's Protobuf format. It is compiled against the program's own
/// libprotobuf: link that, and `moldau::schema`.
///
///     schema::protobuf_serde<shop::Order> orders(registry);
///
/// The first write blocks while it registers the message's file under the subject, and each import under its path.
/// The first read of each schema id blocks while it checks the message's type. Thread safe, and copies share their
/// caches.
template <typename Message>
class protobuf_serde {
 public:
  using value_type = Message;
  /// Without a context, `read` can't see a schema id in a header.
  static constexpr bool needs_schema_id_prefix = true;

  explicit protobuf_serde(registry_client registry, serde_options options = {})
      : registry_(std::move(registry), std::move(options)) {}

  /// Errors: `errc::malformed` for a message that lacks a required field; those of `registry_client`.
  result<void> write(const Message& from, std::vector<std::byte>& out, const serde_context& place = {}) const {
    const google::protobuf::Descriptor* const type = from.GetDescriptor();
    const auto publish_file = [this, type](const std::string& subject, bool registers) -> result<std::int32_t> {
      std::map<std::string, std::int32_t> imported;
      MOLDAU_TRY_ASSIGN(const subject_version found, publish(*type->file(), subject, registers, imported));
      return found.id;
    };
    MOLDAU_TRY_ASSIGN(const std::int32_t id, registry_.id_for(place, publish_file));
    std::string bytes;
    detail::append_schema_id(bytes, id);
    detail::append_message_path(bytes, detail::message_path_of(*type));
    if (!from.IsInitialized() || !from.AppendToString(&bytes)) {
      return fail(errc::malformed, "the message is too large, or lacks fields: " + from.InitializationErrorString());
    }
    out.insert(out.end(), as_bytes(bytes).begin(), as_bytes(bytes).end());
    return {};
  }

  /// Errors: `errc::malformed`, also for a message of another type; those of `registry_client`.
  result<Message> read(bytes_view from, const serde_context& place = {}) const {
    std::string room;
    MOLDAU_TRY_ASSIGN(const bytes_view prefixed, registry_.with_id_prefix(from, place, room));
    MOLDAU_TRY_ASSIGN(detail::framed_record record, detail::read_schema_id(prefixed));
    MOLDAU_TRY_ASSIGN(std::vector<int> path, detail::take_message_path(record.payload));
    Message out;
    // A class of the lite runtime has no descriptor.
    if constexpr (requires { out.GetDescriptor(); }) {
      MOLDAU_TRY(types_->check(registry_, record.schema_id, std::move(path), *out.GetDescriptor()));
    }
    if (record.payload.size() > INT_MAX ||
        !out.ParseFromArray(record.payload.data(), static_cast<int>(record.payload.size()))) {
      return fail(errc::malformed, "the data isn't a valid " + std::string(out.GetTypeName()));
    }
    return out;
  }

 private:
  /// Registers or looks up a file after its imports. `imported` has the versions of those that are done.
  result<subject_version> publish(const google::protobuf::FileDescriptor& file, const std::string& subject,
                                  bool registers, std::map<std::string, std::int32_t>& imported) const {
    google::protobuf::FileDescriptorProto described;
    file.CopyTo(&described);
    definition schema = protobuf_definition(described.SerializeAsString());
    for (int i = 0; i < file.dependency_count(); ++i) {
      const std::string path(file.dependency(i)->name());
      // Registries know these.
      if (path.starts_with("google/protobuf/") || path.starts_with("google/type/") || path.starts_with("confluent/")) {
        continue;
      }
      if (!imported.contains(path)) {
        MOLDAU_TRY_ASSIGN(const subject_version found, publish(*file.dependency(i), path, registers, imported));
        imported[path] = found.version;
      }
      schema.references.push_back({.name = path, .subject = path, .version = imported[path]});
    }
    if (registers) MOLDAU_TRY(registry_.client().register_schema(subject, schema));
    return registry_.client().lookup(subject, schema);
  }

  detail::serde_registry registry_;
  std::shared_ptr<detail::protobuf_type_check> types_ = std::make_shared<detail::protobuf_type_check>();
};

}  // namespace moldau::schema
