#include "mongodb/bson/shell_syntax.hpp"

#include <map>

#include "core/values/base64.hpp"
#include "core/values/hex.hpp"
#include "core/values/json.hpp"
#include "mongodb/bson/scalars.hpp"

namespace moldau::connectors::mongodb {
namespace {

using maybe_value = std::optional<bson_value>;

template <typename Number>
maybe_value number_value(bson_type type, std::optional<Number> number) {
  if (!number) return std::nullopt;
  bson_value out{.type = type};
  append_number(out.bytes, *number);
  return out;
}

/// From an integer, or from its digits.
template <typename Number>
std::optional<Number> integer_in(const bson_view& from) {
  if (from.is_integer() && std::in_range<Number>(from.integer())) return static_cast<Number>(from.integer());
  return parse<Number>(from.text());
}

maybe_value binary_value(const bson_view& base64, const bson_view& subtype) {
  const auto content = values::from_base64(base64.text());
  const auto digits = values::from_hex((subtype.text().size() == 1 ? "0" : "") + std::string(subtype.text()));
  std::optional<std::uint8_t> number;
  if (subtype.is_integer()) number = integer_in<std::uint8_t>(subtype);
  if (digits && digits->size() == 1) number = static_cast<std::uint8_t>(digits->front());
  if (!base64.is_string() || !content || !number) return std::nullopt;
  return bson_value::of_binary(*content, *number);
}

maybe_value timestamp_value(const bson_view& seconds, const bson_view& increment) {
  const auto high = integer_in<std::uint32_t>(seconds);
  const auto low = integer_in<std::uint32_t>(increment);
  if (!high || !low) return std::nullopt;
  return number_value(bson_type::timestamp, std::optional(std::uint64_t{*high} << 32U | *low));
}

maybe_value regex_value(const bson_view& pattern, const bson_view& options) {
  auto made = make_regex(pattern.text(), options.text());
  if (!made || !pattern.is_string()) return std::nullopt;
  return *std::move(made);
}

maybe_value code_value(const bson_view& code, const bson_view& scope) {
  if (!code.is_string() || (scope && !scope.is_document())) return std::nullopt;
  if (!scope) return bson_value{bson_type::code, std::string(code.bytes)};
  bson_value out{.type = bson_type::code_with_scope};
  append_number(out.bytes, static_cast<std::uint32_t>(4 + code.bytes.size() + scope.bytes.size()));
  out.bytes.append(code.bytes).append(scope.bytes);
  return out;
}

/// Nothing if the content doesn't suit the wrapper, and a missing value if `name` is no wrapper.
maybe_value unwrap_single(std::string_view name, const bson_view& content) {
  if (name == "$oid") {
    const auto bytes = values::from_hex(content.text());
    return bytes && bytes->size() == 12 ? maybe_value({bson_type::object_id, *bytes}) : std::nullopt;
  }
  if (name == "$date") {
    return number_value(bson_type::date,
                        content.is_string() ? parse_iso_time_ms(content.text()) : integer_in<std::int64_t>(content));
  }
  if (name == "$numberLong") return number_value(bson_type::int64, integer_in<std::int64_t>(content));
  if (name == "$numberInt") return number_value(bson_type::int32, integer_in<std::int32_t>(content));
  if (name == "$numberDouble") return number_value(bson_type::float64, parse<double>(content.text()));
  if (name == "$numberDecimal") {
    auto made = parse_decimal128(content.is_integer() ? std::to_string(content.integer()) : content.text());
    return made ? maybe_value(*std::move(made)) : std::nullopt;
  }
  if (name == "$timestamp") return timestamp_value(content["t"], content["i"]);
  if (name == "$binary") return binary_value(content["base64"], content["subType"]);
  if (name == "$uuid") return parse_uuid(content.text());
  if (name == "$regularExpression") return regex_value(content["pattern"], content["options"]);
  if (name == "$code") return code_value(content, {});
  if (name == "$symbol") {
    return content.is_string() ? maybe_value({bson_type::symbol, std::string(content.bytes)}) : std::nullopt;
  }
  if (name == "$dbPointer") {
    if (!content["$ref"].is_string() || content["$id"].type != bson_type::object_id) return std::nullopt;
    return bson_value{bson_type::db_pointer, std::string(content["$ref"].bytes).append(content["$id"].bytes)};
  }
  if (name == "$minKey") return bson_value{.type = bson_type::min_key};
  if (name == "$maxKey") return bson_value{.type = bson_type::max_key};
  if (name == "$undefined") return bson_value{.type = bson_type::undefined};
  return bson_value();
}

result<bson_value> require_value(maybe_value made, std::string_view name) {
  if (!made) return bad_data(std::string(name) + " has an invalid value");
  return *std::move(made);
}

}  // namespace

result<bson_value> from_type_wrapper(const bson_view& wrapper) {
  auto at = wrapper.begin();
  const bson_view first = *at;
  if (!*++at) return require_value(unwrap_single(first.name, first), first.name);
  if (*++at) return bson_value();
  if (wrapper["$binary"] && wrapper["$type"]) {
    return require_value(binary_value(wrapper["$binary"], wrapper["$type"]), "$binary");
  }
  if (wrapper["$regex"].is_string() && wrapper["$options"].is_string()) {
    return require_value(regex_value(wrapper["$regex"], wrapper["$options"]), "$regex");
  }
  if (wrapper["$code"] && wrapper["$scope"]) {
    return require_value(code_value(wrapper["$code"], wrapper["$scope"]), "$code");
  }
  return bson_value();
}

result<bson_value> call_shell_function(std::string_view function, const bson_view& arguments) {
  static constexpr std::pair<std::string_view, std::string_view> wrappers[] = {
      {"ObjectId", "$oid"},        {"ISODate", "$date"}, {"Date", "$date"},     {"NumberLong", "$numberLong"},
      {"NumberInt", "$numberInt"}, {"UUID", "$uuid"},    {"MinKey", "$minKey"}, {"NumberDecimal", "$numberDecimal"},
      {"undefined", "$undefined"}, {"MaxKey", "$maxKey"}};
  for (const auto& [name, wrapper] : wrappers) {
    if (name == function) return require_value(unwrap_single(wrapper, arguments["0"]), name);
  }
  if (function == "Timestamp") return require_value(timestamp_value(arguments["0"], arguments["1"]), function);
  if (function == "BinData") return require_value(binary_value(arguments["1"], arguments["0"]), function);
  if (function == "RegExp") return require_value(regex_value(arguments["0"], arguments["1"]), function);
  return bad_data("expected a value");
}

result<bson_value> make_regex(std::string_view pattern, std::string_view options) {
  if (pattern.contains('\0') || options.find_first_not_of("ilmsux") != std::string_view::npos) {
    return bad_data("a regular expression has a zero byte or an unknown option");
  }
  bson_value out{bson_type::regex, std::string(pattern) + '\0'};
  for (const char option : std::string_view("ilmsux")) {
    if (options.contains(option)) out.bytes.push_back(option);
  }
  out.bytes.push_back('\0');
  return out;
}

result<bson_value> without_repeated_names(const bson_view& document) {
  std::map<std::string_view, bson_view> last;
  for (const bson_view& one : document) last[one.name] = one;
  bson_builder out;
  for (const bson_view& one : document) {
    if (const bson_view kept = std::exchange(last[one.name], {})) out.add(kept);
  }
  return bson_value{bson_type::document, out.finish()};
}

bool append_unescaped(std::string& to, std::string_view content) {
  while (true) {
    const std::size_t escape = content.find('\\');
    to.append(content.substr(0, escape));
    if (escape == std::string_view::npos) return true;
    content.remove_prefix(escape);
    std::size_t length = 0;
    while (content.size() >= length + 6 && content.substr(length, 2) == "\\u") length += 6;
    if (length > 0) {
      const auto text = values::parse_json('"' + std::string(content.substr(0, length)) + '"');
      if (!text) return false;
      to.append(text->text());
    } else {
      const std::size_t at = std::string_view("\"'\\/bfnrt").find(content.size() < 2 ? '?' : content[1]);
      if (at == std::string_view::npos) return false;
      to.push_back("\"'\\/\b\f\n\r\t"[at]);
      length = 2;
    }
    content.remove_prefix(length);
  }
}

}  // namespace moldau::connectors::mongodb
