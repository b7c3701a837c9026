#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "moldau/core/export.hpp"
#include "moldau/core/result.hpp"
#include "moldau/schema/definition.hpp"

namespace moldau::schema {

/// A client of any schema registry with Confluent's REST API. Calls block; any thread may make them. Copies share one
/// I/O thread. Nothing is cached here: the serdes do that.
///
///     auto registry = registry_client::make({{"schema.registry.url", "http://localhost:8081"}}).value();
///     std::int32_t id = registry.register_schema("names-value", {.text = R"("string")"}).value();
///
/// Errors of every call:
/// - `errc::network_exception`: no registry could serve the request, for a reason that lies outside the request. That
///   includes refused credentials and a read-only registry. Retry; never skip a record for it.
/// - `errc::not_found`: there is no such subject, version or schema.
/// - `errc::invalid_argument`: the schema is invalid or incompatible.
class registry_client {
 public:
  using properties = std::map<std::string, std::string, std::less<>>;

  /// Takes Confluent's properties, and connects to nothing yet:
  /// - `schema.registry.url`: one address or several, separated by commas. Each is tried in turn.
  ///   `mock://name` is a registry in memory, for unit tests.
  /// - `basic.auth.credentials.source` (`URL` or `USER_INFO`) and `basic.auth.user.info` (`name:password`).
  /// - `bearer.auth.credentials.source=STATIC_TOKEN` and `bearer.auth.token`.
  /// - `schema.registry.ssl.*`: the client's `ssl.*` properties.
  /// - `http.read.timeout.ms` (15000), `max.retries` (3), `retries.wait.ms` (1000).
  ///
  /// Errors: `errc::invalid_argument`, also for any other property.
  [[nodiscard]] MOLDAU_API static result<registry_client> make(const properties& given);

  /// Returns the schema's id. The schema becomes the subject's next version, unless it is one already.
  [[nodiscard]] MOLDAU_API result<std::int32_t> register_schema(std::string_view subject, const definition& schema,
                                                                bool normalize = false) const;
  /// Finds the version of the subject that has this schema.
  [[nodiscard]] MOLDAU_API result<subject_version> lookup(std::string_view subject, const definition& schema,
                                                          bool normalize = false) const;
  [[nodiscard]] MOLDAU_API result<definition> schema_by_id(std::int32_t id) const;
  /// Version -1 is the latest.
  [[nodiscard]] MOLDAU_API result<subject_version> version_of(std::string_view subject,
                                                              std::int32_t version = -1) const;
  /// All schemas that this one uses, directly or not, each before its users.
  [[nodiscard]] MOLDAU_API result<std::vector<dependency>> dependencies_of(const definition& schema) const;

  /// Any other request of the REST API; returns the response's body. `target` is percent-encoded.
  [[nodiscard]] MOLDAU_API result<std::string> request(std::string_view method, const std::string& target,
                                                       const std::string& body = {}) const;

 private:
  struct impl;
  explicit registry_client(std::shared_ptr<impl> state) : impl_(std::move(state)) {}

  std::shared_ptr<impl> impl_;
};

/// The definition of a Protobuf file, from its serialized FileDescriptorProto. It has no references yet.
[[nodiscard]] MOLDAU_API definition protobuf_definition(std::string_view file_descriptor);

/// How a serde gets the id of the schema that it writes.
struct serde_options {
  /// Default: `<topic>-value` or `<topic>-key`. A direct call of `write` without a topic needs one.
  std::string subject = {};
  /// Whether the first write registers the schema; otherwise it must be a version of the subject already.
  /// Default: true. `auto.register.schemas`
  bool auto_register = true;
};

}  // namespace moldau::schema
