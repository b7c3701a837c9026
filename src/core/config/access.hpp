#pragma once

#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>

namespace moldau::config {

class broker_config;

/// The only value of `authorizer.class.name` that turns ACLs on.
inline constexpr std::string_view standard_authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";

/// The authorizer's properties. None of them changes at run time.
struct access_settings {
  /// `super.users`
  std::set<std::string, std::less<>> super_users;
  /// `allow.everyone.if.no.acl.found`
  bool allow_if_no_acl = false;
  /// `early.start.listeners`, in upper case: these serve super users before the ACLs are loaded.
  std::set<std::string, std::less<>> early_listeners;
};

/// Nothing if the node has no authorizer.
[[nodiscard]] std::optional<access_settings> access_settings_of(const broker_config& config);

}  // namespace moldau::config
