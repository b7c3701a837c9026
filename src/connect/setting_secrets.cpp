#include "connect/setting_secrets.hpp"

#include <algorithm>
#include <array>

#include "connect/references.hpp"

namespace moldau::connect {
namespace {

/// In lower case, without the dots, dashes and underscores by which spellings of a name differ.
std::string plain_spelling(std::string_view text) {
  std::string out;
  for (const char one : text) {
    if (one != '.' && one != '-' && one != '_')
      out += one >= 'A' && one <= 'Z' ? static_cast<char>(one - 'A' + 'a') : one;
  }
  return out;
}

bool has_secret_ending(std::string_view name) {
  constexpr auto endings = std::to_array<std::string_view>(
      {"password", "passwd", "pwd", "passphrase", "jaasconfig", "secret", "secretkey", "token", "apikey", "accesskey",
       "privatekey", "userinfo", "keystorekey", "keypem", "accountkey", "credentials", "credentialsjson",
       "authorization", "sharedaccesssignature"});
  const std::string plain = plain_spelling(name);
  return std::ranges::any_of(endings, [&](std::string_view ending) { return plain.ends_with(ending); });
}

}  // namespace

bool is_secret_setting(std::string_view name, std::optional<config_type> type) {
  const bool is_text = !type || *type == config_type::string || *type == config_type::list;
  return type == config_type::password || (is_text && has_secret_ending(name));
}

std::optional<config_type> setting_types::find(std::string_view name) const {
  if (const auto own = types_.find(name); own != types_.end()) return own->second;
  std::optional<config_type> out;
  std::size_t longest = 0;
  for (const auto& [pattern, type] : types_) {
    if (pattern.size() <= longest || !pattern.ends_with('*')) continue;
    if (!name.starts_with(std::string_view(pattern).substr(0, pattern.size() - 1))) continue;
    longest = pattern.size();
    out = type;
  }
  return out;
}

bool setting_types::hides(std::string_view name, std::string_view value) const {
  return !value.empty() && !is_reference(value) && is_secret_setting(name, find(name));
}

}  // namespace moldau::connect
