#include "admin/cli/services/schema.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>

#include "admin/cli/admin/loss_warnings.hpp"
#include "admin/cli/io/io.hpp"
#include "admin/cli/text/json_text.hpp"
#include "admin/cli/text/table.hpp"
#include "core/schema/definitions.hpp"
#include "moldau/connect/config.hpp"

namespace moldau::cli {
namespace {

result<json> ask_registry(const context& in, std::string_view verb, const std::string& target,
                          const std::string& body = {}) {
  MOLDAU_TRY_ASSIGN(const schema::registry_client registry, open_registry(in));
  const auto response = registry.request(verb, target, body);
  if (!response) return registry_failure(response.error());
  return json::parse(*response, nullptr, false);
}

/// A member of a response as text; empty if there is none.
std::string member_text(const json& object, const char* name) {
  if (!object.is_object() || !object.contains(name)) return {};
  return object[name].is_string() ? object[name].get<std::string>() : to_line(object[name]);
}

/// Prints the response as JSON, or else the text that `show` makes of it.
template <typename Show>
int print_response(const context& in, const result<json>& response, const Show& show) {
  if (!response) return report(response.error());
  if (in.output == output_form::json) {
    print_json(*response);
  } else if (const auto written = io::write_out(show(*response)); !written) {
    return report(written.error());
  }
  return exit_ok;
}

std::string subject_path(const schema_arguments& told) {
  return "/subjects/" + schema::percent_encoded(told.subject.value_or(""));
}

std::string version_path(const schema_arguments& told) {
  return fmt::format("{}/versions/{}", subject_path(told), schema::percent_encoded(told.version.value_or("latest")));
}

result<std::string> schema_request_body(const schema_arguments& told) {
  MOLDAU_TRY_ASSIGN(schema::definition given, read_schema_file(told.file, told.type));
  for (const std::string& each : told.references) {
    const std::size_t equals = each.find('=');
    const std::size_t colon = each.rfind(':');
    const auto version = connect::detail::parse<std::int32_t>(each.substr(colon + 1));
    if (equals == std::string::npos || colon == std::string::npos || colon < equals || !version) {
      return fail(errc::invalid_argument, fmt::format("'{}' should be name=subject:version", each));
    }
    given.references.push_back(
        {.name = each.substr(0, equals), .subject = each.substr(equals + 1, colon - equals - 1), .version = *version});
  }
  return schema::definition_json(given);
}

/// Shows, sets or resets `/config` or `/mode`.
int manage_setting(const context& in, const schema_arguments& told, std::string target, const char* written_as,
                   const char* read_as) {
  if (told.subject) target += "/" + schema::percent_encoded(*told.subject);
  if (told.setting || told.reset) {
    const auto changed = told.reset ? ask_registry(in, "DELETE", target)
                                    : ask_registry(in, "PUT", target + (told.force ? "?force=true" : ""),
                                                   to_line({{written_as, *told.setting}}));
    if (!changed) return report(changed.error());
  }
  return print_response(in, ask_registry(in, "GET", target + "?defaultToGlobal=true"),
                        [&](const json& got) { return printable(member_text(got, read_as)) + "\n"; });
}

}  // namespace

result<std::optional<schema::registry_client>> open_registry_if_set(const context& in) {
  MOLDAU_TRY_ASSIGN(const client::properties given, in.registry_properties());
  if (given.at("schema.registry.url").empty()) return std::nullopt;
  return schema::registry_client::make(given);
}

std::unexpected<error> missing_registry() {
  return fail(errc::invalid_argument,
              "no schema registry is set. Give --schema-registry, or store it with "
              "'moldau profile set NAME --schema-registry URL'");
}

result<schema::registry_client> open_registry(const context& in) {
  MOLDAU_TRY_ASSIGN(auto registry, open_registry_if_set(in));
  if (!registry) return missing_registry();
  return *std::move(registry);
}

result<schema::definition> read_schema_file(const std::string& path, std::string_view type) {
  if (type.empty()) {
    type = path.ends_with(".avsc")    ? "avro"
           : path.ends_with(".proto") ? "protobuf"
           : path.ends_with(".json")  ? "json"
                                      : "";
  }
  if (type.empty()) {
    return fail(errc::invalid_argument,
                fmt::format("the name '{}' doesn't tell the schema's type: end it with .avsc, .proto or .json", path));
  }
  MOLDAU_TRY_ASSIGN(std::string text, path == "-" ? io::read_input() : io::read_file(path));
  if (text.starts_with("\xef\xbb\xbf")) text.erase(0, 3);
  using schema::format;
  return schema::definition{.type = type == "avro"   ? format::avro
                                    : type == "json" ? format::json
                                                     : format::protobuf,
                            .text = std::move(text)};
}

std::unexpected<error> registry_failure(const error& why) {
  return fail(errc::unknown_server_error, printable(why.message));
}

int schema_list(const context& in, const schema_arguments& told) {
  const std::string query =
      told.subject ? "subjectPrefix=" + schema::percent_encoded(*told.subject) : "latestOnly=true";
  auto listed = ask_registry(in, "GET", fmt::format("/schemas?{}&deleted={}", query, told.deleted));
  if (!listed) return report(listed.error());
  json rows = json::array();
  table shown({"SUBJECT", "VERSION", "ID", "TYPE"});
  for (json& each : *listed) {
    if (!each.is_object() || (told.subject && member_text(each, "subject") != *told.subject)) continue;
    each.erase("schema");
    each.emplace("schemaType", "AVRO");
    shown.add({member_text(each, "subject"), member_text(each, "version"), member_text(each, "id"),
               member_text(each, "schemaType")});
    rows.push_back(std::move(each));
  }
  if (told.subject && rows.empty())
    return report({errc::not_found, fmt::format("there is no subject '{}'", *told.subject)});
  return print_response(in, rows, [&](const json&) { return shown.to_text(); });
}

int schema_get(const context& in, const schema_arguments& told) {
  if (!told.subject && !told.id) return report_usage("name a subject, or give --id");
  const std::string target = told.id ? fmt::format("/schemas/ids/{}", *told.id)
                                     : fmt::format("{}?deleted={}", version_path(told), told.deleted);
  return print_response(in, ask_registry(in, "GET", target), [](const json& got) {
    const std::string text = member_text(got, "schema");
    return text.ends_with('\n') ? text : text + "\n";
  });
}

int schema_register(const context& in, const schema_arguments& told) {
  const auto body = schema_request_body(told);
  if (!body) return report(body.error());
  const std::string target = fmt::format("{}/versions?normalize={}", subject_path(told), told.normalize);
  return print_response(in, ask_registry(in, "POST", target, *body),
                        [](const json& got) { return member_text(got, "id") + "\n"; });
}

int schema_check(const context& in, const schema_arguments& told) {
  const auto body = schema_request_body(told);
  if (!body) return report(body.error());
  const std::string target =
      fmt::format("/compatibility{}/versions?verbose=true&normalize={}", subject_path(told), told.normalize);
  const auto verdict = ask_registry(in, "POST", target, *body);
  const bool is_compatible = verdict && member_text(*verdict, "is_compatible") == "true";
  const int code = print_response(in, verdict, [&](const json& got) {
    std::string out = is_compatible ? "compatible\n" : "incompatible\n";
    for (const json& why : got.is_object() ? got.value("messages", json()) : json()) {
      const std::string line = why.is_string() ? why.get<std::string>() : to_line(why);
      // These details follow the reasons, for programs.
      if (line.starts_with("{oldSchema") || line.starts_with("{validateFields")) continue;
      out += fmt::format("  {}\n", printable(line));
    }
    return out;
  });
  return code == exit_ok && !is_compatible ? exit_failed : code;
}

int schema_delete(const context& in, const schema_arguments& told) {
  const std::string target =
      fmt::format("{}?permanent={}", told.version ? version_path(told) : subject_path(told), told.permanent);
  const auto deleted = ask_registry(in, "DELETE", target);
  if (deleted && told.permanent) {
    print_warnings({"Records with a deleted schema can't be decoded any more, unless another subject has it too."});
  }
  return print_response(in, deleted, [](const json& got) {
    std::string out;
    for (const json& version : got) out += fmt::format("deleted version {}\n", to_line(version));
    return out;
  });
}

int schema_compatibility(const context& in, const schema_arguments& told) {
  return manage_setting(in, told, "/config", "compatibility", "compatibilityLevel");
}

int schema_mode(const context& in, const schema_arguments& told) {
  return manage_setting(in, told, "/mode", "mode", "mode");
}

}  // namespace moldau::cli
