#include "admin/console/encoder.hpp"

#include <fmt/format.h>

#include <utility>

#include "admin/console/number_formats.hpp"
#include "core/schema/formats/schema_cache.hpp"
#include "core/values/hex.hpp"
#include "moldau/schema/framing.hpp"

namespace moldau::console {
namespace {

result<std::string> bytes_of_hex(std::string digits, const std::string& part) {
  std::erase_if(digits, [](char one) { return one == ' ' || one == '\n' || one == '\r' || one == '\t'; });
  if (auto bytes = values::from_hex(digits)) return *std::move(bytes);
  return fail(errc::invalid_argument, fmt::format("The {} must be pairs of hexadecimal digits.", part));
}

struct chosen_schema {
  std::int32_t id = 0;
  schema::definition definition = {};
  /// For messages.
  std::string label = {};
};

result<chosen_schema> find_chosen_schema(const schema::registry_client& registry, const parameters& given,
                                         const std::string& part, const std::string& topic) {
  if (given.has(part + "_schema_id")) {
    if (given.has(part + "_subject") || given.has(part + "_version")) {
      return fail(errc::invalid_argument, "A schema's id excludes a subject and a version.");
    }
    MOLDAU_TRY_ASSIGN(const std::int64_t id, given.number(part + "_schema_id", 1, INT32_MAX));
    auto stored = registry.schema_by_id(static_cast<std::int32_t>(id));
    if (!stored) return registry_failure(stored.error());
    return chosen_schema{static_cast<std::int32_t>(id), *std::move(stored), fmt::format("schema {}", id)};
  }
  MOLDAU_TRY_ASSIGN(const std::int64_t version, given.number(part + "_version", 1, INT32_MAX, -1));
  const std::string subject = given.text_or(part + "_subject", topic + "-" + part);
  const auto stored = registry.version_of(subject, static_cast<std::int32_t>(version));
  if (!stored) return registry_failure(stored.error());
  return chosen_schema{stored->id, stored->schema, fmt::format("version {} of '{}'", stored->version, subject)};
}

result<std::string> encode_with_schema(const action_context& in, const parameters& given, const std::string& part,
                                       const std::string& topic) {
  const auto registry = in.settings.registry();
  if (!registry) return fail(errc::invalid_argument, "The console was started without --schema-registry.");
  MOLDAU_TRY_ASSIGN(const chosen_schema chosen, find_chosen_schema(*registry, given, part, topic));
  const auto parsed = schema::schema_cache(*registry).parse(chosen.definition);
  if (!parsed) return registry_failure(parsed.error());
  const std::string message = given.text_or(part + "_message", "");
  if (!message.empty() && (*parsed)->type() != schema::format::protobuf) {
    return fail(errc::invalid_argument, "Only a Protobuf schema has messages to choose from.");
  }
  std::string out;
  schema::detail::append_schema_id(out, chosen.id);
  const auto encoded = (*parsed)->from_json(given.text_or(part, ""), message, out);
  if (encoded) return out;
  return fail(errc::invalid_argument,
              fmt::format("The {} doesn't fit {}: {}", part, chosen.label, encoded.error().message));
}

result<json> example_of_subject(const schema::registry_client& registry, const std::string& subject) {
  const auto stored = registry.version_of(subject);
  if (!stored && stored.error().code == errc::not_found) return json();
  if (!stored) return registry_failure(stored.error());
  const auto parsed = schema::schema_cache(registry).parse(stored->schema);
  if (!parsed) return registry_failure(parsed.error());
  return json((*parsed)->example_json());
}

}  // namespace

result<std::optional<std::string>> encode_field(const action_context& in, const parameters& given,
                                                const std::string& part, const std::string& topic) {
  std::vector<std::string> formats = {"text", "hex", "schema", "null"};
  formats.insert(formats.end(), number_formats.begin(), number_formats.end());
  MOLDAU_TRY_ASSIGN(const std::string format, given.choice(part + "_format", formats));
  if (format == "null" || (part == "key" && !given.has(part))) return std::nullopt;
  MOLDAU_TRY_ASSIGN(std::string text, given.text(part));
  if (format == "text") return text;
  if (format == "hex") return bytes_of_hex(std::move(text), part);
  if (format == "schema") return encode_with_schema(in, given, part, topic);
  auto bytes = encode_number(format, text);
  if (!bytes) return fail(errc::invalid_argument, fmt::format("The {} is wrong. {}", part, bytes.error().message));
  return bytes;
}

result<json> show_record_template(const action_context& in, const parameters& given) {
  MOLDAU_TRY_ASSIGN(const std::string topic, given.text("topic"));
  const auto registry = in.settings.registry();
  json out;
  for (const std::string part : {"key", "value"}) {
    MOLDAU_TRY_ASSIGN(out[part], registry ? example_of_subject(*registry, topic + "-" + part) : result<json>(json()));
  }
  return out;
}

}  // namespace moldau::console
