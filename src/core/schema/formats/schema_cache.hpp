#pragma once

#include <fmt/format.h>

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "core/schema/definitions.hpp"
#include "core/schema/formats/id_headers.hpp"
#include "core/schema/formats/parsed_schema.hpp"
#include "core/values/json.hpp"
#include "moldau/schema/framing.hpp"
#include "moldau/schema/registry_client.hpp"
#include "moldau/schema/serde_registry.hpp"

namespace moldau::schema {

/// A registry's schemas by id, parsed. For one thread. Header-only, so that the registry itself doesn't link the
/// client.
class schema_cache {
 public:
  explicit schema_cache(registry_client client) : registry_(std::move(client)) {}

  [[nodiscard]] const registry_client& registry() const { return registry_; }

  /// Errors: those of `registry_client` and of `parse_schema`.
  [[nodiscard]] result<std::shared_ptr<parsed_schema>> parse(const definition& schema) const {
    MOLDAU_TRY_ASSIGN(const auto dependencies, registry_.dependencies_of(schema));
    return parse_schema(schema, dependencies);
  }

  [[nodiscard]] result<std::shared_ptr<parsed_schema>> by_id(std::int32_t id) {
    if (const auto found = parsed_.find(id); found != parsed_.end()) return found->second;
    const auto schema = registry_.schema_by_id(id);
    auto parsed = schema ? parse(*schema) : std::unexpected(schema.error());
    if (!parsed) return fail(parsed.error().code, "schema id " + std::to_string(id) + ": " + parsed.error().message);
    if (parsed_.size() >= schemas_max) parsed_.clear();
    return parsed_[id] = *std::move(parsed);
  }

  /// The data with the prefix that its id header stands for. Errors: `malformed`, and those of `registry_client`.
  [[nodiscard]] result<std::string> with_id_prefix(const header_view& header, bytes_view data) {
    std::string out;
    MOLDAU_TRY(
        id_headers_.with_id_prefix(data, {.is_key = header.key == id_header_name(true), .headers = {&header, 1}}, out));
    return out;
  }

 private:
  static constexpr std::size_t schemas_max = 1000;

  registry_client registry_;
  detail::serde_registry id_headers_{registry_, {}};
  std::map<std::int32_t, std::shared_ptr<parsed_schema>> parsed_;
};

}  // namespace moldau::schema
