#include "core/schema/limits.hpp"

#include <fmt/format.h>

#include "core/values/json.hpp"
#include "core/values/json_nesting.hpp"

namespace moldau::schema {

result<void> check_schema_size(std::string_view text) {
  if (text.size() <= schema_bytes_max) return {};
  return fail(errc::message_too_large,
              fmt::format("the schema has {} bytes; the limit is {}", text.size(), schema_bytes_max));
}

std::size_t count_json_values(std::string_view text) {
  return values::measure_json(text).values;
}

std::unexpected<error> too_many_full_names() {
  return invalid_schema(
      fmt::format("the full names in the schema and its references exceed {} MiB", full_names_bytes_max >> 20U));
}

result<connect::value> parse_schema_json(std::string_view text) {
  MOLDAU_TRY(check_schema_size(text));
  if (values::measure_json(text).depth > schema_depth_max) {
    return invalid_schema(fmt::format("the schema is nested more than {} levels deep", schema_depth_max));
  }
  auto parsed = values::parse_json(text);
  if (!parsed) return invalid_schema(std::move(parsed.error().message));
  return parsed;
}

std::unexpected<error> in_field(std::string_view name, const error& why) {
  // Deep data would make the message as long as the path.
  if (why.message.size() > 1000) return std::unexpected(why);
  return fail(why.code, fmt::format("field '{}': {}", name.substr(0, 200), why.message));
}

}  // namespace moldau::schema
