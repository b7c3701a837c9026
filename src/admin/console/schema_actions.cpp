#include <fmt/format.h>

#include <utility>

#include "admin/console/actions.hpp"
#include "core/schema/definitions.hpp"

namespace moldau::console {
namespace {

result<json> ask_registry(const action_context& in, const std::string& target) {
  const auto registry = in.settings.registry();
  if (!registry) return fail(errc::not_found, "The console was started without --schema-registry.");
  const auto body = registry->request("GET", target);
  if (!body) return registry_failure(body.error());
  return json::parse(*body, nullptr, false);
}

result<json> ask_registry_for_list(const action_context& in, const std::string& target) {
  MOLDAU_TRY_ASSIGN(json list, ask_registry(in, target));
  if (!list.is_array()) return fail(errc::malformed, "The schema registry's response isn't a list.");
  return list;
}

result<json> list_subjects(const action_context& in, const parameters&) {
  MOLDAU_TRY_ASSIGN(json names, ask_registry_for_list(in, "/subjects"));
  return json{{"subjects", std::move(names)}};
}

result<json> show_subject(const action_context& in, const parameters& given) {
  MOLDAU_TRY_ASSIGN(const std::string name, given.text("name"));
  const std::string encoded = schema::percent_encoded(name);
  MOLDAU_TRY_ASSIGN(json versions, ask_registry_for_list(in, fmt::format("/subjects/{}/versions", encoded)));
  // Other registries have no response for a subject without a setting of its own.
  const json config = ask_registry(in, fmt::format("/config/{}?defaultToGlobal=true", encoded)).value_or(json());
  return json{{"versions", std::move(versions)}, {"compatibility", or_null(text_member(config, "compatibilityLevel"))}};
}

result<json> show_schema(const action_context& in, const parameters& given) {
  MOLDAU_TRY_ASSIGN(const std::string subject, given.text("subject"));
  MOLDAU_TRY_ASSIGN(const std::int64_t version, given.number("version", 1, INT32_MAX));
  MOLDAU_TRY_ASSIGN(const json stored, ask_registry(in, fmt::format("/subjects/{}/versions/{}",
                                                                    schema::percent_encoded(subject), version)));
  const std::string type = text_member(stored, "schemaType");
  const json& references = member(stored, "references");
  return json{{"version", version},
              {"id", member(stored, "id")},
              {"type", type.empty() ? "AVRO" : type},
              {"text", text_member(stored, "schema")},
              {"references", references.is_array() ? references : json::array()}};
}

}  // namespace

std::vector<action> schema_actions() {
  return {{"subjects", false, {}, {}, &list_subjects},
          {"subject", false, {"name"}, {}, &show_subject},
          {"schema", false, {"subject", "version"}, {}, &show_schema}};
}

}  // namespace moldau::console
