#include "server/http_produce/schemas.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "core/schema/definitions.hpp"
#include "core/schema/formats/variants.hpp"
#include "core/values/json.hpp"
#include "moldau/schema/framing.hpp"

namespace moldau::http_produce {
namespace {

constexpr std::size_t request_schemas_max = 100;
constexpr std::size_t small_schema_bytes_max = std::size_t{32} << 10U;

struct found_schema {
  /// Held for a large schema.
  std::optional<storage::async_mutex::guard> turn;
  used_schema used;
  std::unique_ptr<schema::parsed_schema> parsed;
};

/// Errors: `topic_authorization_failed`, `network_exception` if it may pass, and otherwise `invalid_argument`.
class schema_finder {
 public:
  schema_finder(rt::world& world, const registry_call& registry, storage::async_mutex& large_schemas,
                const std::string& topic, request_time& time)
      : world_(world), registry_(registry), large_schemas_(large_schemas), topic_(topic), time_(time) {}

  rt::task<result<found_schema>> find(const schema_choice& choice) {
    if (!registry_) {
      co_return fail(errc::invalid_argument,
                     "This node has no schema registry that HTTP producers may use: see "
                     "moldau.schema.registry.listener. Data without a schema needs the type BINARY, JSON or STRING.");
    }
    found_schema out;
    schema::definition definition;
    if (choice.text) {
      definition = {.type = *choice.type, .text = *choice.text};
    } else {
      const std::string target =
          choice.id ? fmt::format("/schemas/ids/{}", *choice.id)
                    : fmt::format("/subjects/{}/versions/{}", schema::percent_encoded(subject_of(choice, {})),
                                  choice.version.value_or(-1));
      MOLDAU_CO_TRY_ASSIGN(const connect::value stored, co_await ask({.target = target}));
      MOLDAU_CO_TRY_ASSIGN(definition, schema::read_definition(stored));
      out.used = {.id = choice.id.value_or(schema::read_count(stored["id"]).value_or(0)),
                  .version = schema::read_count(stored["version"])};
    }
    if (choice.type.value_or(definition.type) != definition.type) {
      co_return fail(errc::invalid_argument, fmt::format("The schema has the type {}.", schema::name(definition.type)));
    }
    MOLDAU_CO_TRY_ASSIGN(const auto dependencies, co_await dependencies_of(definition));
    std::size_t text_bytes = definition.text.size();
    for (const schema::dependency& each : dependencies) text_bytes += each.text.size();
    if (text_bytes > small_schema_bytes_max) out.turn.emplace(co_await large_schemas_.lock());
    const auto parse = [&] { return schema::parse_schema(definition, dependencies); };
    MOLDAU_CO_TRY_ASSIGN(out.parsed, co_await world_.offload([&] { return time_.measure(parse); }));
    out.used.subject = subject_of(choice, out.parsed->record_name());
    if (choice.id) MOLDAU_CO_TRY(co_await find_version(out.used));
    if (choice.text) MOLDAU_CO_TRY(co_await register_schema(definition, out.used));
    co_return out;
  }

 private:
  [[nodiscard]] std::string subject_of(const schema_choice& choice, const std::string& record_name) const {
    if (choice.subject) return *choice.subject;
    if (choice.strategy == "RECORD_NAME") return record_name;
    if (choice.strategy == "TOPIC_RECORD_NAME") return topic_ + "-" + record_name;
    return topic_ + (choice.is_key ? "-key" : "-value");
  }

  rt::task<result<connect::value>> ask(http::outgoing_request request) {
    const http::response response = co_await registry_(std::move(request));
    const connect::value body = values::parse_json(response.body).value_or(connect::value());
    if (response.status != 200) {
      const errc code = response.status == 401 || response.status == 403   ? errc::topic_authorization_failed
                        : response.status == 429 || response.status >= 500 ? errc::network_exception
                                                                           : errc::invalid_argument;
      co_return fail(code, fmt::format("The schema registry: {}", body["message"].text()));
    }
    // Ignoring a rule could leave a field unencrypted.
    if (schema::has_content(body["ruleSet"])) {
      co_return fail(errc::invalid_argument, "The schema has rules, which aren't supported.");
    }
    co_return body;
  }

  rt::task<result<std::vector<schema::dependency>>> dependencies_of(const schema::definition& of) {
    std::map<std::pair<std::string, std::int32_t>, schema::definition> fetched;
    // The registry has limited the references of a stored schema.
    for (std::vector<schema::reference> wanted = of.references; !wanted.empty();) {
      const std::pair key(wanted.back().subject, wanted.back().version);
      wanted.pop_back();
      if (fetched.contains(key)) continue;
      const std::string target =
          fmt::format("/subjects/{}/versions/{}?deleted=true", schema::percent_encoded(key.first), key.second);
      MOLDAU_CO_TRY_ASSIGN(const connect::value stored, co_await ask({.target = target}));
      MOLDAU_CO_TRY_ASSIGN(fetched[key], schema::read_definition(stored));
      wanted.insert(wanted.end(), fetched[key].references.begin(), fetched[key].references.end());
    }
    co_return schema::resolve_references(of, [&](const schema::reference& to) -> result<schema::definition> {
      return fetched.at({to.subject, to.version});
    });
  }

  /// An id of another subject would get past this subject's compatibility checks.
  rt::task<result<void>> find_version(used_schema& of) {
    const std::string target = fmt::format("/schemas/ids/{}/versions", of.id);
    MOLDAU_CO_TRY_ASSIGN(const connect::value uses, co_await ask({.target = target}));
    const auto find_in = [&](std::string_view subject) {
      for (const connect::value& one : uses.items()) {
        if (one["subject"].text() == subject) of.version = schema::read_count(one["version"]);
      }
    };
    find_in(of.subject);
    if (!of.version) {
      // The subject may be an alias. Its versions name the real one.
      const std::string latest = fmt::format("/subjects/{}/versions/latest", schema::percent_encoded(of.subject));
      const auto real = co_await ask({.target = latest});
      if (real) find_in((*real)["subject"].text());
    }
    if (of.version) co_return result<void>();
    co_return fail(errc::invalid_argument, fmt::format("The subject {:?} has no schema {}.", of.subject, of.id));
  }

  rt::task<result<void>> register_schema(const schema::definition& definition, used_schema& into) {
    http::outgoing_request request{
        .verb = http::method::post,
        .target = fmt::format("/subjects/{}/versions", schema::percent_encoded(into.subject)),
        .body = schema::definition_json(definition)};
    MOLDAU_CO_TRY_ASSIGN(const connect::value stored, co_await ask(std::move(request)));
    into.id = schema::read_count(stored["id"]).value_or(0);
    into.version = schema::read_count(stored["version"]);
    co_return result<void>();
  }

  rt::world& world_;
  const registry_call& registry_;
  storage::async_mutex& large_schemas_;
  const std::string& topic_;
  request_time& time_;
};

/// A schema's defaults can turn a few bytes of JSON into megabytes, for each record of a request.
class growth_budget {
 public:
  void spend(std::size_t json_bytes, std::size_t encoded_bytes) {
    allowed_bytes_ += json_bytes * growth_max;
    used_bytes_ += encoded_bytes;
  }
  [[nodiscard]] std::optional<refusal> check() const {
    if (used_bytes_ <= allowed_bytes_) return std::nullopt;
    return refusal{error_code::too_large,
                   "With their schemas' defaults, the records are far larger than the request. Send fewer at a time."};
  }

 private:
  /// A digit and a comma become the eight bytes of a double.
  static constexpr std::size_t growth_max = 4;

  std::size_t allowed_bytes_ = std::size_t{4} << 20U;
  std::size_t used_bytes_ = 0;
};

std::optional<refusal> encode_field(result<found_schema>& with, record_field& field, growth_budget& growth) {
  if (!with) {
    const errc code = with.error().code;
    return refusal{code == errc::topic_authorization_failed ? error_code::forbidden
                   : code == errc::network_exception        ? error_code::retriable
                                                            : error_code::invalid_schema,
                   with.error().message};
  }
  schema::parsed_schema& parsed = *with->parsed;
  field.type = parsed.type() == schema::format::json ? "JSONSCHEMA" : schema::name(parsed.type());
  field.used = with->used;
  if (!field.data) return std::nullopt;
  if (auto exceeded = growth.check()) return exceeded;
  std::string encoded;
  schema::detail::append_schema_id(encoded, with->used.id);
  const auto done = parsed.type() == schema::format::avro ? schema::from_avro_json(parsed, *field.data, encoded)
                                                          : parsed.from_json(*field.data, {}, encoded);
  // A failed attempt counts too, for its time.
  growth.spend(field.data->size(), encoded.size());
  if (!done) {
    return refusal{
        error_code::not_convertible,
        fmt::format("The {} doesn't fit its schema: {}", field.schema->is_key ? "key" : "value", done.error().message)};
  }
  if (auto exceeded = growth.check()) return exceeded;
  field.data = std::move(encoded);
  return std::nullopt;
}

struct schema_use {
  const schema_choice* choice;
  std::vector<std::pair<record*, record_field*>> fields = {};
};

/// In the order of their first use. Refuses the records that name one schema too many.
std::vector<schema_use> group_by_schema(std::span<record> records) {
  std::vector<schema_use> out;
  for (record& one : records) {
    for (record_field* field : {&one.key, &one.value}) {
      const schema_choice* const choice = field->schema.get();
      if (one.failure || choice == nullptr) continue;
      // The records of a v2 request share their choices, whose texts may be long.
      auto use = std::ranges::find_if(
          out, [&](const schema_use& each) { return each.choice == choice || *each.choice == *choice; });
      if (use == out.end() && out.size() == request_schemas_max) {
        one.failure = refusal{error_code::too_large, fmt::format("A request may name {} schemas.", out.size())};
        continue;
      }
      if (use == out.end()) use = out.insert(use, {.choice = choice});
      use->fields.emplace_back(&one, field);
    }
  }
  return out;
}

}  // namespace

rt::task<void> encode_with_schemas(rt::world& world, const registry_call& registry, storage::async_mutex& large_schemas,
                                   const std::string& topic, std::span<record> records, request_time& time) {
  schema_finder finder(world, registry, large_schemas, topic, time);
  growth_budget growth;
  for (const schema_use& use : group_by_schema(records)) {
    if (std::ranges::all_of(use.fields, [](const auto& one) { return has_failed(*one.first); })) continue;
    auto found = co_await finder.find(*use.choice);
    const auto encode = [&] {
      for (const auto& [one, field] : use.fields) {
        if (!one->failure) one->failure = encode_field(found, *field, growth);
      }
    };
    co_await world.offload([&] { time.measure(encode); });
  }
}

}  // namespace moldau::http_produce
