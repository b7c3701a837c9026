#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "moldau/core/bytes.hpp"
#include "moldau/core/export.hpp"
#include "moldau/core/result.hpp"
#include "moldau/core/serde_context.hpp"
#include "moldau/schema/registry_client.hpp"

namespace moldau::schema::detail {

/// Chooses a serde's subjects, and caches their ids; not for use by itself. Thread safe, and copies share the caches.
class serde_registry {
 public:
  /// Returns the id that the serde's schema has under a subject. It registers the schema, or only looks it up.
  using publisher = std::function<result<std::int32_t>(const std::string& subject, bool registers)>;

  MOLDAU_API serde_registry(registry_client client, serde_options options);

  [[nodiscard]] MOLDAU_API const registry_client& client() const;
  /// The id to write with. Errors: `errc::invalid_argument` without a subject and a topic; those of `publish`.
  [[nodiscard]] MOLDAU_API result<std::int32_t> id_for(const serde_context& place, const publisher& publish) const;
  /// `data`, or if a header has its schema's id, a copy in `room` that begins with that id.
  /// Errors: `errc::malformed`; those of `registry_client`.
  [[nodiscard]] MOLDAU_API result<bytes_view> with_id_prefix(bytes_view data, const serde_context& place,
                                                             std::string& room) const;
  /// A schema as a serialized FileDescriptorProto.
  /// Errors: `errc::malformed` if it has another format; those of `registry_client`.
  [[nodiscard]] MOLDAU_API result<std::string> protobuf_file(std::int32_t id) const;

 private:
  struct impl;
  std::shared_ptr<impl> impl_;
};

}  // namespace moldau::schema::detail
