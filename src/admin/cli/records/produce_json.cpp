#include "admin/cli/records/produce_json.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "admin/cli/parser/suggest.hpp"
#include "core/schema/formats/id_headers.hpp"
#include "core/values/base64.hpp"
#include "core/values/json.hpp"
#include "moldau/schema/framing.hpp"

namespace moldau::cli {
namespace {

/// A value that was misspelt would else be a tombstone.
result<void> check_fields(const json& from) {
  // `consume --json` adds the topic, the offset and the delivery count.
  static const std::vector<std::string> known = {"key",           "value",       "headers",    "partition",
                                                 "timestamp",     "topic",       "offset",     "delivery_count",
                                                 "key_schema_id", "key_message", "key_base64", "value_schema_id",
                                                 "value_message", "value_base64"};
  if (from.contains("value_hidden")) return fail(errc::invalid_argument, "the console has hidden this record's value");
  for (const auto& [name, shown] : from.items()) {
    if (std::ranges::find(known, name) != known.end()) continue;
    const std::string near = nearest(name, known);
    return fail(errc::invalid_argument, fmt::format("there is no field '{}'{}", name,
                                                    near.empty() ? "" : fmt::format("; did you mean '{}'?", near)));
  }
  if (!from.contains("value")) return fail(errc::invalid_argument, "\"value\" is missing; write null for a tombstone");
  return {};
}

/// The JSON of one member, with the digits that its numbers have in `source`.
result<std::string> exact_member(std::string_view source, const std::string& name) {
  const auto whole = values::parse_json(source);
  if (!whole) return fail(errc::invalid_argument, whole.error().message);
  return values::to_json((*whole)[name]);
}

}  // namespace

result<std::string> json_record_parser::encode_exported(const json& from, const std::string& part) {
  const json& id = from[part + "_schema_id"];
  const json message = from.value(part + "_message", json(""));
  if (!id.is_number_unsigned() || id.get<std::uint64_t>() > INT32_MAX || !message.is_string() ||
      !from[part].is_string()) {
    return fail(errc::invalid_argument,
                fmt::format(R"("{0}_schema_id" must be a schema's id, and "{0}" a string that holds JSON)", part));
  }
  const std::string text = from[part].get<std::string>();
  // The stored bytes count unless somebody has edited the text.
  if (const auto stored = from.find(part + "_base64"); stored != from.end()) {
    const auto bytes = stored->is_string() ? values::from_base64(stored->get<std::string>()) : std::nullopt;
    if (!bytes) return fail(errc::invalid_argument, fmt::format(R"("{}_base64" isn't base64)", part));
    if (!decoder_) {
      MOLDAU_TRY_ASSIGN(decoder_, schema_decoder::open(context_));
    }
    MOLDAU_TRY_ASSIGN(const std::string shown, decoder_->decode(as_bytes(*bytes)));
    const auto framed = schema::detail::read_schema_id(as_bytes(*bytes));
    if (shown == text && framed && framed->schema_id == id.get<std::int32_t>()) return *bytes;
  }
  const std::pair name(to_line(id), message.get<std::string>());
  if (!encoders_.contains(name)) {
    MOLDAU_TRY_ASSIGN(schema_encoder made, schema_encoder::open(context_, name.first, {}, name.second));
    encoders_.emplace(name, std::move(made));
  }
  return encoders_.at(name).encode(text);
}

result<std::optional<std::string>> json_record_parser::read_part(const json& from, std::string_view source,
                                                                 const std::string& part) {
  const auto found = from.find(part);
  if (found == from.end() || found->is_null()) return std::nullopt;
  const bool is_exported = from.contains(part + "_schema_id");
  if (!is_exported && (from.contains(part + "_base64") || from.contains(part + "_message"))) {
    return fail(errc::invalid_argument, fmt::format(R"("{0}_base64" and "{0}_message" need "{0}_schema_id")", part));
  }
  if ((part == "key" ? told_.key_schema : told_.value_schema).source.empty()) {
    if (is_exported) return encode_exported(from, part);
    return bytes_of(*found);
  }
  if (is_exported && found->is_string()) return found->get<std::string>();
  return exact_member(source, part);
}

result<parsed_record> json_record_parser::parse(const json& from, std::string_view source) {
  if (!from.is_object()) return fail(errc::invalid_argument, "it isn't a JSON object");
  MOLDAU_TRY(check_fields(from));
  parsed_record out;
  MOLDAU_TRY_ASSIGN(out.key, read_part(from, source, "key"));
  MOLDAU_TRY_ASSIGN(out.value, read_part(from, source, "value"));
  if (const auto found = from.find("partition"); found != from.end() && !found->is_null()) {
    if (!found->is_number_unsigned() || found->get<std::uint64_t>() > INT32_MAX) {
      return fail(errc::invalid_argument, "\"partition\" must be the number of a partition");
    }
    out.partition = found->get<std::int32_t>();
  }
  if (const auto found = from.find("timestamp"); found != from.end() && !found->is_null()) {
    if (!found->is_number_integer() || (found->is_number_unsigned() && found->get<std::uint64_t>() > INT64_MAX)) {
      return fail(errc::invalid_argument, "\"timestamp\" must be a number of milliseconds");
    }
    out.timestamp_ms = found->get<std::int64_t>();
  }
  if (const auto found = from.find("headers"); found != from.end() && !found->is_null()) {
    // As an object, or as `consume --json` writes them, which keeps order and repeats: [[name, value], …].
    if (found->is_object()) {
      for (const auto& [name, shown] : found->items()) {
        MOLDAU_TRY_ASSIGN(auto value, bytes_of(shown));
        out.headers.emplace_back(name, std::move(value));
      }
    } else if (found->is_array()) {
      for (const json& pair : *found) {
        if (!pair.is_array() || pair.size() != 2 || !pair[0].is_string()) {
          return fail(errc::invalid_argument, "\"headers\" should be [[name, value], ...]");
        }
        MOLDAU_TRY_ASSIGN(auto value, bytes_of(pair[1]));
        out.headers.emplace_back(pair[0].get<std::string>(), std::move(value));
      }
    } else {
      return fail(errc::invalid_argument, "\"headers\" must be an object or a list of pairs");
    }
  }
  // Encoded data begins with its schema's id, and readers would prefer a stale header to that.
  for (const bool is_key : {true, false}) {
    if ((is_key ? told_.key_schema : told_.value_schema).source.empty()) continue;
    std::erase_if(out.headers, [&](const auto& each) { return each.first == schema::id_header_name(is_key); });
  }
  return out;
}

}  // namespace moldau::cli
