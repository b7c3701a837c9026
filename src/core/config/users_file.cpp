#include "core/config/users_file.hpp"

#include <fmt/format.h>

#include "core/config/property_parser.hpp"

namespace moldau::config {

result<std::vector<std::pair<std::string, std::string>>> parse_users_file(std::string_view path,
                                                                          std::string_view text) {
  const parsed_properties parsed = parse_properties(text);
  if (!parsed.mistakes.empty()) {
    return fail(errc::invalid_config,
                fmt::format("{}:{}: this isn't a line of a properties file", path, parsed.mistakes.front().line));
  }
  std::vector<std::pair<std::string, std::string>> users;
  for (const property_line& each : parsed.properties) {
    if (each.key.empty() || each.key.contains(':') || each.value.empty()) {
      return fail(errc::invalid_config,
                  fmt::format("{}:{}: write name=password, with a password and no colon in the name", path, each.line));
    }
    users.emplace_back(each.key, each.value);
  }
  if (users.empty()) return fail(errc::invalid_config, fmt::format("{} has no users: add name=password lines", path));
  return users;
}

std::string jaas_file_in_kafka_opts(const provider_sources& sources) {
  constexpr std::string_view option = "-Djava.security.auth.login.config=";
  const std::string all = sources.environment ? sources.environment("KAFKA_OPTS").value_or("") : "";
  const auto at = all.rfind(option);
  if (at == std::string::npos) return {};
  std::string_view path = std::string_view(all).substr(at + option.size());
  // Java takes a second '=' to mean "only this file".
  if (path.starts_with('=')) path.remove_prefix(1);
  if (path.starts_with("file:")) path.remove_prefix(5);
  return std::string(path.substr(0, path.find_first_of(" \t\r\n")));
}

}  // namespace moldau::config
