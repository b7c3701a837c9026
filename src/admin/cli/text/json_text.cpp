#include "admin/cli/text/json_text.hpp"

#include <fmt/format.h>

#include "core/values/base64.hpp"
#include "moldau/connect/utf8.hpp"

namespace moldau::cli {

std::string to_line(const json& value) {
  return value.dump(-1, ' ', false, json::error_handler_t::replace);
}

void print_json(const json& value) {
  fmt::print("{}\n", value.dump(2, ' ', false, json::error_handler_t::replace));
}

json text_or_null(const std::optional<bytes_view>& bytes) {
  if (!bytes) return nullptr;
  if (connect::is_utf8(as_text(*bytes))) return std::string(as_text(*bytes));
  json out;
  out["base64"] = values::to_base64(*bytes);
  return out;
}

result<std::optional<std::string>> bytes_of(const json& shown) {
  if (shown.is_null()) return std::nullopt;
  if (shown.is_string()) return shown.get<std::string>();
  if (!shown.is_object() || shown.size() != 1 || !shown.contains("base64")) return to_line(shown);
  const json& text = shown["base64"];
  auto out = text.is_string() ? values::from_base64(text.get<std::string>()) : std::nullopt;
  if (!out) return fail(errc::invalid_argument, "\"base64\" holds something else");
  return out;
}

}  // namespace moldau::cli
