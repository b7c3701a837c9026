#include "connect/converters/registry_converter.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "connect/converters/checked_settings.hpp"
#include "connect/converters/compatible_schemas.hpp"
#include "connect/converters/protobuf_subjects.hpp"
#include "connect/data/leaf_walk.hpp"
#include "core/schema/definitions.hpp"
#include "core/schema/formats/variants.hpp"
#include "core/schema/original_names.hpp"
#include "core/security/tls/settings.hpp"
#include "moldau/connect/connector.hpp"
#include "moldau/schema/framing.hpp"

namespace moldau::connect {
namespace {

namespace schemas = moldau::schema;

constexpr std::size_t cached_targets_max = 1000;
constexpr std::string_view registry_group = "Schema Registry";
constexpr std::string_view strategy_package = "io.confluent.kafka.serializers.subject.";

std::unexpected<error> with_compatibility_advice(error why, std::string_view subject) {
  if (why.message.contains("incompatible with an earlier schema")) {
    // The registry's answer quotes whole schemas, so the advice comes first.
    why.message = fmt::format(
        "The registry refuses the records' new schema. If the topic's consumers can take this change, run `moldau "
        "schema "
        "compatibility {} --set NONE` and restart the task. {}",
        subject, why.message);
  }
  return std::unexpected(std::move(why));
}

/// Only an unavailable registry is worth a retry.
std::unexpected<error> as_converter_error(error why) {
  return why.code == errc::network_exception ? std::unexpected(std::move(why)) : bad_data(std::move(why.message));
}

void add_flag(config_definition& to, std::string name, bool fallback, std::string doc) {
  to.push_back({.name = std::move(name),
                .type = config_type::boolean,
                .default_value = fallback ? "true" : "false",
                .doc = std::move(doc)});
}

/// A property of Confluent's converters of which only the default is supported.
void add_fixed(config_definition& to, std::string name, const std::string& only) {
  to.push_back({.name = std::move(name),
                .default_value = only,
                .importance = importance::low,
                .doc = "Only the default is supported.",
                .choices = {only},
                .ignores_case = true});
}

void add_subject_keys(config_definition& to) {
  add_flag(to, "auto.register.schemas", true, "Whether to register the schemas of the records that are written.");
  add_flag(to, "use.latest.version", false,
           "With auto.register.schemas=false: write with the subject's latest schema.");
  to.push_back({.name = "use.schema.id",
                .type = config_type::int32,
                .default_value = "-1",
                .doc = "With auto.register.schemas=false: write with this schema.",
                .least = -1});
  add_flag(to, "keep.schemas.compatible", false,
           "For values: whether new fields are optional, Avro's decimals can change their scale, and Protobuf's fields "
           "keep their numbers.  True with moldau.typed.values.");
  add_flag(to, "normalize.schemas", false, "Whether the registry normalizes the schemas.");
  for (const std::string_view role : {"key", "value"}) {
    config_key& key = to.emplace_back(config_key{.name = fmt::format("{}.subject.name.strategy", role),
                                                 .default_value = fmt::format("{}TopicNameStrategy", strategy_package),
                                                 .doc = fmt::format("How the subject of a {} is named.", role)});
    for (const std::string_view each : {"TopicName", "RecordName", "TopicRecordName"}) {
      key.choices.push_back(fmt::format("{}{}Strategy", strategy_package, each));
    }
  }
  for (const char* name : {"latest.compatibility.strict", "id.compatibility.strict"}) {
    add_flag(to, name, true, "Has no effect: each record is checked against the schema that it is written with.");
  }
  for (const char* name : {"schemas.enable", "schemas.cache.config", "schemas.cache.size", "max.schemas.per.subject"}) {
    to.push_back({.name = name, .importance = importance::low, .doc = "Has no effect."});
  }
}

void add_format_keys(config_definition& to, schemas::format type) {
  add_flag(to, "ignore.default.for.nullables", true, "Whether a null stays null in a field that has a default.");
  add_fixed(to, "generalized.sum.type.support", "false");
  if (type != schemas::format::json) {
    add_flag(to, "connect.meta.data", true, "Whether schemas keep Connect's names, versions and parameters.");
    add_flag(to, "scrub.invalid.names", false, "Whether to replace the characters that a field's name can't have.");
  }
  if (type == schemas::format::avro) {
    add_flag(to, "enhanced.avro.schema.support", false, "Write enums as enums, and name a union's fields in full.");
    add_flag(to, "keep.field.names", false,
             "Scrub invalid names, with a mark by which moldau reads them unchanged.  True with moldau.typed.values.");
  } else if (type == schemas::format::protobuf) {
    add_flag(to, "optional.for.nullables", true,
             "Mark nullable fields as optional; otherwise a null becomes 0 or empty.");
    add_flag(to, "wrapper.for.nullables", false, "Use Protobuf's wrapper messages for nullable fields.");
    add_flag(to, "allow.null.as.empty", false,
             "Write a null as empty, instead of refusing it, in a field that can't hold one, such as a list or a map.");
    add_flag(to, "mark.null.lists", false,
             "Write a null list or map as empty, with a mark by which moldau reads it as null.  True with "
             "moldau.typed.values.");
    add_flag(to, "allow.time.truncation", false,
             "Cut times that are finer than a millisecond, instead of refusing them.");
    add_fixed(to, "wrapper.for.raw.primitives", "true");
    add_fixed(to, "enhanced.protobuf.schema.support", "false");
    add_fixed(to, "int.for.enums", "false");
  } else {
    to.push_back({.name = "decimal.format",
                  .default_value = "BASE64",
                  .doc = "How decimals are written. Either is read.",
                  .choices = {"BASE64", "NUMERIC"},
                  .ignores_case = true});
    add_flag(to, "object.additional.properties", true,
             "Whether objects are open. Only closed ones can gain a field compatibly.");
    add_flag(to, "json.fail.invalid.schema", false, "Whether each record is validated against its schema.");
    add_fixed(to, "use.optional.for.non.required", "true");
  }
}

schemas::connect_options read_connect_options(const settings& with) {
  return {.has_metadata = with.flag("connect.meta.data"),
          .is_enhanced = with.flag("enhanced.avro.schema.support"),
          .scrubs_names = with.flag("scrub.invalid.names"),
          .replaces_null = !with.flag("ignore.default.for.nullables"),
          .marks_optional = with.flag("optional.for.nullables"),
          .wraps_optional = with.flag("wrapper.for.nullables"),
          .truncates_times = with.flag("allow.time.truncation"),
          .has_numeric_decimals = detail::equals_without_case(detail::trim(with.text("decimal.format")), "NUMERIC"),
          .has_open_objects = with.flag("object.additional.properties"),
          .validates_json = with.flag("json.fail.invalid.schema"),
          .marks_null_lists = with.flag("mark.null.lists")};
}

/// Gives each field that Avro must rename a parameter with its name.
schema note_original_names(const schema& type) {
  if (!type || type.type() < schema_type::array) return type;
  const schema inner = replace_member_types(type, note_original_names);
  schema_parts parts = inner.parts();
  bool is_same = true;
  for (auto& [name, field] : parts.fields) {
    if (schemas::scrubbed_name(name) == name) continue;
    field = field.parameter(schemas::original_name_parameter, name);
    is_same = false;
  }
  return is_same ? inner : schema(parts);
}

/// The subject for the strategies that use the record's name.
result<std::string> record_subject(std::string_view topic, bool has_topic, const schemas::definition& of) {
  MOLDAU_TRY_ASSIGN(const auto parsed, schemas::parse_schema(of));
  const std::string name = parsed->record_name();
  if (name.empty()) return bad_data("the subject name strategy needs a struct with a name");
  return has_topic ? fmt::format("{}-{}", topic, name) : name;
}

}  // namespace

config_definition registry_connection_keys() {
  config_definition out;
  const auto add = [&](std::string name, config_type type, std::string doc, std::optional<std::string> fallback = {}) {
    out.push_back({.name = std::move(name),
                   .type = type,
                   .default_value = std::move(fallback),
                   .doc = std::move(doc),
                   .group = std::string(registry_group)});
  };
  add("schema.registry.url", config_type::list, "Addresses of the schema registry, tried in turn.");
  out.back().is_required = true;
  out.back().importance = importance::high;
  for (const std::string prefix : {"", "schema.registry."}) {
    add(prefix + "basic.auth.credentials.source", config_type::string, "URL or USER_INFO.");
    add(prefix + "basic.auth.user.info", config_type::password, "name:password for basic authentication.");
  }
  add("bearer.auth.credentials.source", config_type::string, "STATIC_TOKEN.");
  add("bearer.auth.token", config_type::password, "A bearer token.");
  add("http.read.timeout.ms", config_type::int32, "The longest wait for a response.", "15000");
  add("max.retries", config_type::int32,
      "Retries before the task reports that it waits. It then retries without a limit.", "0");
  add("retries.wait.ms", config_type::int32, "The wait between those first retries.", "1000");
  for (const std::string_view name : security::tls::property_names()) {
    if (!name.starts_with("ssl.")) continue;
    const bool is_secret = name.ends_with("password") || name.ends_with(".key") || name.ends_with("key.pem");
    add(fmt::format("schema.registry.{}", name), is_secret ? config_type::password : config_type::string,
        fmt::format("As a client's {}, for https.", name));
  }
  return out;
}

result<schemas::registry_client> make_registry_client(const settings& with) {
  properties chosen;
  for (const config_key& key : registry_connection_keys()) {
    if (with.has(key.name)) chosen[key.name] = with.text(key.name);
  }
  return schemas::registry_client::make(chosen);
}

config_definition registry_converter::definition_of(schemas::format type) {
  config_definition out = registry_connection_keys();
  add_subject_keys(out);
  add_format_keys(out, type);
  return out;
}

result<void> registry_converter::configure(const settings& with, bool is_key) {
  const config_definition keys = definition_of(type_);
  MOLDAU_TRY(check_settings(keys, with));
  for (const auto& [name, text] : with.all()) {
    const auto key = std::ranges::find(keys, name, &config_key::name);
    if (key == keys.end() && name != "plugin.version" && name != "converter.type") {
      return fail(errc::invalid_argument,
                  fmt::format("the {} converter doesn't support {}", schemas::name(type_), name));
    }
  }
  MOLDAU_TRY_ASSIGN(schemas::registry_client client, make_registry_client(with));
  schemas_.emplace(std::move(client));
  options_ = read_connect_options(with);
  keeps_names_ = with.flag("keep.field.names") && options_.has_metadata && !options_.scrubs_names;
  options_.scrubs_names = options_.scrubs_names || keeps_names_;
  write_options_ = options_;
  if (with.flag("allow.null.as.empty")) write_options_.marks_optional = false;
  is_key_ = is_key;
  // A key with another schema belongs to another row, so the registry's refusal is useful.
  keeps_compatible_ = !is_key && with.flag("keep.schemas.compatible");
  const std::string_view strategy = with.text(is_key ? "key.subject.name.strategy" : "value.subject.name.strategy");
  subject_has_topic_ = strategy.contains(".Topic");
  subject_has_name_ = strategy.contains("RecordName");
  auto_registers_ = with.flag("auto.register.schemas");
  uses_latest_ = with.flag("use.latest.version");
  normalizes_ = with.flag("normalize.schemas");
  fixed_id_ = static_cast<std::int32_t>(with.integer("use.schema.id"));
  return {};
}

result<std::optional<shared_bytes>> registry_converter::to_bytes(std::string_view topic, const schema& type,
                                                                 const value& in) {
  if (in.is_null()) return std::nullopt;
  if (auto encoded = encode(topic, type ? type : in.type(), in); !encoded)
    return as_converter_error(std::move(encoded).error());
  return shared_bytes::copy_of(as_bytes(buffer_));
}

result<void> registry_converter::encode(std::string_view topic, const schema& type, const value& in) {
  if (targets_.size() > cached_targets_max) targets_.clear();
  auto& by_topic = targets_.try_emplace(type.raw(), cached_target{.type = type, .by_topic = {}}).first->second.by_topic;
  auto found = by_topic.find(topic);
  if (found == by_topic.end()) {
    MOLDAU_TRY_ASSIGN(write_target target, find_target(topic, keeps_names_ ? note_original_names(type) : type));
    if (by_topic.size() > cached_targets_max) by_topic.clear();
    found = by_topic.emplace(topic, std::move(target)).first;
  }
  buffer_.clear();
  schemas::detail::append_schema_id(buffer_, found->second.id);
  return found->second.parsed->from_connect(type, in, write_options_, buffer_);
}

result<registry_converter::write_target> registry_converter::find_target(std::string_view topic, const schema& type) {
  if (!auto_registers_ && fixed_id_ >= 0) return registered_target(fixed_id_);
  MOLDAU_TRY_ASSIGN(const std::string subject, subject_for(topic, type));
  const bool wants_latest = !auto_registers_ && uses_latest_;
  MOLDAU_TRY_ASSIGN(const auto own,
                    wants_latest ? schemas::definition() : schemas::definition_for(type_, type, options_));
  if (const auto found = targets_by_text_.find({subject, own.text}); found != targets_by_text_.end())
    return found->second;

  subject_schema chosen{.subject = subject, .schema = own};
  const bool asks_registry = !auto_registers_ || !is_dry_run_;
  if (auto other = type_ == schemas::format::protobuf && asks_registry
                       ? schemas::alternative_protobuf_definition(type, options_)
                       : std::nullopt;
      other && *other != own) {
    subject_schema alternative{.subject = subject, .schema = *std::move(other)};
    if (subject_has_name_ && type.type() == schema_type::structure) {
      alternative.subject = record_subject(topic, subject_has_topic_, alternative.schema).value_or(subject);
    }
    const id_source source = wants_latest      ? id_source::latest_version
                             : auto_registers_ ? id_source::registration
                                               : id_source::lookup;
    MOLDAU_TRY_ASSIGN(const bool continues,
                      continues_alternative(schemas_->cache(), chosen, alternative, source, normalizes_));
    if (continues) chosen = std::move(alternative);
  }
  if (keeps_compatible_ && auto_registers_ && !is_dry_run_ && chosen.schema == own) {
    MOLDAU_TRY_ASSIGN(auto compatible, find_compatible_schema(schemas_->cache(), chosen, type, options_, normalizes_));
    if (compatible) chosen.schema = *std::move(compatible);
  }

  const schemas::registry_client& registry = schemas_->cache().registry();
  write_target out;
  if (wants_latest) {
    MOLDAU_TRY_ASSIGN(const auto latest, registry.version_of(chosen.subject));
    MOLDAU_TRY_ASSIGN(out, registered_target(latest.id));
  } else {
    MOLDAU_TRY_ASSIGN(out.parsed, schemas::parse_schema(chosen.schema));
    if (!auto_registers_) {
      const auto known = registry.lookup(chosen.subject, chosen.schema, normalizes_);
      if (!known)
        return fail(known.error().code, fmt::format("looking up the schema in {}: {}", subject, known.error().message));
      out.id = known->id;
    } else if (!is_dry_run_) {
      const auto id = registry.register_schema(chosen.subject, chosen.schema, normalizes_);
      if (!id) return with_compatibility_advice(id.error(), chosen.subject);
      out.id = *id;
    }
  }
  if (targets_by_text_.size() > cached_targets_max) targets_by_text_.clear();
  return targets_by_text_[{subject, own.text}] = std::move(out);
}

result<registry_converter::write_target> registry_converter::registered_target(std::int32_t id) {
  MOLDAU_TRY_ASSIGN(auto parsed, schemas_->cache().by_id(id));
  MOLDAU_TRY(check_format(id, *parsed));
  return write_target{.id = id, .parsed = std::move(parsed)};
}

result<void> registry_converter::check_format(std::int32_t id, const schemas::parsed_schema& of) const {
  if (of.type() == type_) return {};
  return bad_data(fmt::format("schema id {} is {}, but the converter is for {}", id, schemas::name(of.type()),
                              schemas::name(type_)));
}

result<std::string> registry_converter::subject_for(std::string_view topic, const schema& type) const {
  if (!subject_has_name_) return fmt::format("{}-{}", topic, is_key_ ? "key" : "value");
  MOLDAU_TRY_ASSIGN(const auto own, schemas::definition_for(type_, type, options_));
  return record_subject(topic, subject_has_topic_, own);
}

result<typed_value> registry_converter::from_record(std::string_view, const record_view& record) {
  const std::optional<bytes_view> in = is_key_ ? record.key : record.value;
  // The record of a TRUNCATE has an empty key in a compacted topic.
  if (!in || (is_key_ && in->empty() && schemas::find_id_header(record.headers, true) == nullptr)) return typed_value{};
  MOLDAU_TRY_ASSIGN(const auto found, schemas_->resolve(*in, schemas::find_id_header(record.headers, is_key_)));
  MOLDAU_TRY(check_format(found.writer->id(), found.writer->parsed()));
  auto decoded = found.writer->parsed().to_connect(found.payload, options_);
  if (!decoded) return as_converter_error(std::move(decoded).error());
  return decoded;
}

}  // namespace moldau::connect
