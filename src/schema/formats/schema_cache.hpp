#pragma once

#include <fmt/format.h>

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "data/json.hpp"
#include "moldau/schema/framing.hpp"
#include "moldau/schema/registry_client.hpp"
#include "schema/definitions.hpp"
#include "schema/formats/id_headers.hpp"
#include "schema/formats/parsed_schema.hpp"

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
    // A zero byte and an id, or a byte 1 and a GUID. The path of a Protobuf message follows.
    const bytes_view given = header.value.value_or(bytes_view());
    std::string out;
    if (given.size() > guid_bytes && given[0] == std::byte{1}) {
      MOLDAU_TRY_ASSIGN(const std::int32_t id, id_of(given.subspan(1, guid_bytes)));
      detail::append_schema_id(out, id);
      out += as_text(given.subspan(1 + guid_bytes));
    } else if (detail::read_schema_id(given)) {
      out = as_text(given);
    } else {
      return fail(errc::malformed, fmt::format("the header {} holds neither a schema's id nor its GUID", header.key));
    }
    return out.append(as_text(data));
  }

 private:
  static constexpr std::size_t schemas_max = 1000;
  static constexpr std::size_t guid_bytes = 16;

  result<std::int32_t> id_of(bytes_view guid) {
    if (const auto found = ids_by_guid_.find(as_text(guid)); found != ids_by_guid_.end()) return found->second;
    std::string text;
    for (std::size_t i = 0; i < guid.size(); ++i) {
      text += fmt::format("{}{:02x}", i == 4 || i == 6 || i == 8 || i == 10 ? "-" : "", std::to_integer<int>(guid[i]));
    }
    const auto body = registry_.request("GET", fmt::format("/schemas/guids/{}/ids", text));
    if (!body) return fail(body.error().code, fmt::format("schema GUID {}: {}", text, body.error().message));
    const connect::value ids = data::parse_json(*body).value_or(connect::value());
    for (const connect::value& each : ids.items()) {
      const auto id = read_count(each["id"]);
      if (!id || each["context"].text() != ".") continue;
      if (ids_by_guid_.size() >= schemas_max) ids_by_guid_.clear();
      return ids_by_guid_[std::string(as_text(guid))] = *id;
    }
    return fail(errc::not_found, fmt::format("schema GUID {} has no id in the default context", text));
  }

  registry_client registry_;
  std::map<std::int32_t, std::shared_ptr<parsed_schema>> parsed_;
  std::map<std::string, std::int32_t, std::less<>> ids_by_guid_;
};

}  // namespace moldau::schema
