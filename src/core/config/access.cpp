#include <fmt/format.h>

#include <algorithm>

#include "core/config/access.hpp"
#include "core/config/broker_config_builder.hpp"
#include "core/config/text.hpp"

namespace moldau::config {

std::optional<access_settings> access_settings_of(const broker_config& config) {
  if (config.string("authorizer.class.name").empty()) return std::nullopt;
  access_settings out;
  // Semicolons, because the names in certificates have commas.
  for (std::string_view rest = config.string("super.users"); !rest.empty();) {
    const std::string_view entry = rest.substr(0, rest.find(';'));
    rest.remove_prefix(std::min(rest.size(), entry.size() + 1));
    if (!trimmed(entry).empty()) out.super_users.emplace(trimmed(entry));
  }
  out.allow_if_no_acl = equal_ignoring_case(config.string("allow.everyone.if.no.acl.found"), "true");
  const bool has_own_list = !config.is_null("early.start.listeners");
  for (const std::string& name : config.list(has_own_list ? "early.start.listeners" : "controller.listener.names")) {
    out.early_listeners.insert(upper_case(name));
  }
  return out;
}

void broker_config_builder::check_access() {
  const auto access = access_settings_of(out);
  if (!access) {
    // A misspelt name would leave the cluster open.
    for (const auto& [name, setting] : out.static_) {
      if (!name.starts_with("authori") || !name.contains("class") || name == "authorizer.class.name") continue;
      wrong(name, fmt::format("{} isn't a known property. Write authorizer.class.name.", name));
    }
    return;
  }
  require(out.string("authorizer.class.name") == standard_authorizer, {"authorizer.class.name"},
          fmt::format("authorizer.class.name must be empty or {}: moldau can't load other Java classes.",
                      standard_authorizer));
  for (const std::string& user : access->super_users) {
    require(user.contains(':'), {"super.users"},
            fmt::format("super.users: '{}' has no type. Write it like User:admin;User:broker.", user));
  }
  const std::string& allow = out.string("allow.everyone.if.no.acl.found");
  require(access->allow_if_no_acl || equal_ignoring_case(allow, "false"), {"allow.everyone.if.no.acl.found"},
          fmt::format("allow.everyone.if.no.acl.found must be true or false, not '{}'.", allow));
  for (const std::string& name : out.list("early.start.listeners")) {
    const auto is_named = [&](const endpoint& one) { return equal_ignoring_case(one.listener, name); };
    const auto is_same = [&](const std::string& one) { return equal_ignoring_case(one, name); };
    require(std::ranges::any_of(out.broker_listeners(), is_named) ||
                std::ranges::any_of(out.list("controller.listener.names"), is_same),
            {"early.start.listeners", "listeners"},
            fmt::format("early.start.listeners: {} is in neither listeners nor controller.listener.names.", name));
  }
}

}  // namespace moldau::config
