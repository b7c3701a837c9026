#include "admin/cli/debug/masking.hpp"

#include <algorithm>
#include <array>
#include <ranges>

#include "connect/setting_secrets.hpp"
#include "connect/url_secrets.hpp"

namespace moldau::cli {
namespace {

std::string mask_log_line(std::string_view text) {
  constexpr std::size_t name_length_max = 32;
  std::string line = connect::hide_url_secrets_in_message(text);
  for (auto at = line.find_first_of("=:"); at != std::string::npos; at = line.find_first_of("=:", at + 1)) {
    const std::size_t length = std::min(at, name_length_max);
    const std::string_view before = std::string_view(line).substr(at - length, length);
    if (connect::is_secret_setting(before.substr(0, before.find_last_not_of(" \"'\\") + 1), std::nullopt))
      return line.substr(0, at + 1).append(connect::hidden);
  }
  return line;
}

}  // namespace

std::string mask_log(std::string_view text) {
  std::string out;
  bool is_in_key = false;
  if (text.ends_with('\n')) text.remove_suffix(1);
  for (const auto part : std::views::split(text, '\n')) {
    const std::string_view line(part.begin(), part.end());
    is_in_key = is_in_key || line.contains("PRIVATE KEY-----");
    out += is_in_key ? std::string(connect::hidden) : mask_log_line(line);
    out += '\n';
    is_in_key = is_in_key && !line.contains("-----END");
  }
  return out;
}

std::map<std::string, std::string> mask_free_text(std::map<std::string, std::string> settings) {
  constexpr auto shown_endings =
      std::to_array<std::string_view>({"class", "converter", "format", "mode", "predicates", "tolerance", "topic",
                                       "topics", "topics.regex", "transforms", "type"});
  for (auto& [name, value] : settings) {
    const bool is_number_or_flag =
        value.find_first_not_of("-0123456789") == std::string::npos || value == "true" || value == "false";
    if (!is_number_or_flag &&
        std::ranges::none_of(shown_endings, [&](std::string_view one) { return name.ends_with(one); }))
      value = connect::hidden;
  }
  return settings;
}

}  // namespace moldau::cli
