#include "admin/operations/secrets.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <vector>

#include "admin/operations/service_topics.hpp"
#include "connect/references.hpp"
#include "connect/url_secrets.hpp"

namespace moldau::operations {
namespace {

/// A shorter secret can't be told from other text.
constexpr std::size_t quoted_secret_length_min = 4;

/// A URL, or pairs such as `User Id=ann;Password=x`, as opposed to a query or other text with an equals sign.
bool is_connection_string(std::string_view value) {
  constexpr std::ptrdiff_t blanks_in_first_name_max = 2;
  return std::ranges::count(value.substr(0, value.find('=')), ' ') <= blanks_in_first_name_max;
}

/// Connection strings have too many dialects to mask each in place. One that still has a secret is hidden whole.
bool embeds_secret(std::string_view value) {
  const std::string shown = connect::hide_url_secrets(value);
  const std::string_view text = shown;
  if (text != value && value.contains("={")) return true;
  if (text.starts_with("jdbc:oracle:") && text.contains('@') && text.substr(0, text.find('@')).contains('/'))
    return true;
  for (auto equals = text.find('='); equals != std::string_view::npos; equals = text.find('=', equals + 1)) {
    const std::string_view rest = text.substr(equals + 1);
    if (rest.empty() || rest.starts_with(connect::hidden) || rest.starts_with("${")) continue;
    constexpr std::size_t name_length_max = 32;
    std::string_view name = text.substr(equals - std::min(equals, name_length_max), std::min(equals, name_length_max));
    while (name.ends_with(' ')) name.remove_suffix(1);
    if (connect::is_secret_setting(name, std::nullopt) || name.ends_with("?sig") || name.ends_with("&sig")) return true;
  }
  return false;
}

/// The parts of `value` that `shown` has masks for.
std::vector<std::string_view> masked_parts(std::string_view value, std::string_view shown) {
  std::vector<std::string_view> out;
  for (auto at = shown.find(connect::hidden); at <= value.size(); at = shown.find(connect::hidden)) {
    value.remove_prefix(at);
    shown.remove_prefix(at + connect::hidden.size());
    const std::string_view next = shown.substr(0, shown.find(connect::hidden));
    out.push_back(next.empty() ? value : value.substr(0, value.find(next)));
    value.remove_prefix(out.back().size());
  }
  return out;
}

bool is_connects_own(std::string_view name) {
  constexpr std::array<std::string_view, 10> names = {
      "name",          "connector.class", "tasks.max",        "topics",     "topics.regex",
      "key.converter", "value.converter", "header.converter", "transforms", "predicates"};
  return name.starts_with("errors.") || std::ranges::find(names, name) != names.end();
}

bool is_secret(const std::string& name, std::string_view value, const secret_keys& keys) {
  if (value.empty() || connect::is_reference(value)) return false;
  if (keys.types.hides(name, value) || (!keys.is_complete && !is_connects_own(name))) return true;
  // No definition says that a text is a connection string.
  const std::optional<connect::config_type> type = keys.types.find(name);
  return (!type || is_connection_string(value)) && embeds_secret(value);
}

void replace_all(std::string& text, std::string_view part, std::string_view by) {
  for (auto at = text.find(part); at != std::string::npos; at = text.find(part, at + by.size())) {
    text.replace(at, part.size(), by);
  }
}

}  // namespace

connector_config hide_secrets(const connector_config& config, const secret_keys& keys) {
  connector_config out;
  for (const auto& [name, value] : config) {
    out[name] = is_secret(name, value, keys) ? std::string(connect::hidden) : connect::hide_url_secrets(value);
  }
  return out;
}

std::string hide_secrets_in(std::string text, const connector_config& config, const secret_keys& keys) {
  std::vector<std::string> masks;
  for (const auto& [name, shown] : hide_secrets(config, keys)) {
    const std::string& value = config.at(name);
    if (value == shown) continue;
    for (const std::string_view part : masked_parts(value, shown)) {
      if (part.size() >= quoted_secret_length_min) masks.emplace_back(part);
    }
  }
  // One secret may be part of another.
  std::ranges::sort(masks, std::ranges::greater(), [](const auto& mask) { return mask.size(); });
  for (const std::string& secret : masks) replace_all(text, secret, connect::hidden);
  return connect::hide_url_secrets_in_message(text);
}

bool holds_connect_secrets(const record_view& record) {
  const service_record kind = recognise_service_record(record);
  return kind == service_record::connect_config || kind == service_record::connect_trace;
}

result<connector_config> restore_secrets(connector_config given, const connector_config& stored,
                                         const secret_keys& keys) {
  for (auto& [name, value] : given) {
    if (!value.contains(connect::hidden)) continue;
    const auto found = stored.find(name);
    if (found != stored.end() && value == found->second) continue;
    if (found != stored.end() && value == connect::hidden && is_secret(name, found->second, keys)) {
      value = found->second;
      continue;
    }
    // moldau's workers mask secrets too, and restore them themselves. The trial shows whether they could.
    const std::string before = found == stored.end() ? "" : found->second;
    std::string unmasked = before;
    replace_all(unmasked, connect::hidden, "secret");
    const auto trial = connect::restore_url_secrets(value, unmasked);
    const auto restored = connect::restore_url_secrets(value, before);
    if (!trial || !restored || trial->contains(connect::hidden)) {
      return fail(errc::invalid_argument,
                  fmt::format("{} has {} where no secret is stored. Enter the whole value.", name, connect::hidden));
    }
    value = *restored;
  }
  return given;
}

}  // namespace moldau::operations
