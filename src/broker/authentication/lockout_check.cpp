#include "broker/authentication/lockout_check.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <string>

#include "broker/access/authorizer.hpp"
#include "metadata/scram.hpp"
#include "security/sasl/gssapi.hpp"
#include "security/tls/trial_handshake.hpp"

namespace moldau::broker {
namespace {

namespace sasl = security::sasl;

bool is_stored_password(const metadata::image& image, const sasl::client_settings& who) {
  const auto users = image.scram->find(metadata::scram_type_of(who.mechanism));
  if (users == image.scram->end() || !users->second.contains(who.username)) return false;
  const metadata::scram_credential& stored = users->second.find(who.username)->second;
  const std::string salted = sasl::salt_password(who.mechanism, who.password, stored.salt, stored.iterations);
  return sasl::make_credential(who.mechanism, salted, stored.salt, stored.iterations).stored_key == stored.stored_key;
}

/// The user that a SASL login would get. An empty password is taken to be correct.
result<std::string> predict_login(const secure_listener& at, const metadata::image& image,
                                  const sasl::client_settings& who) {
  const auto offered = std::ranges::find(at.mechanisms, who.mechanism, &mechanism_settings::mechanism);
  if (offered == at.mechanisms.end()) {
    return fail(errc::invalid_config, fmt::format("{} wouldn't be enabled", name(who.mechanism)));
  }
  if (who.mechanism == sasl::mechanism::gssapi) {
    std::string principal = who.kerberos.principal;
    if (!principal.contains('@')) principal += "@" + offered->kerberos->default_realm;
    auto user = offered->kerberos->user_of(principal);
    if (!user) user.error().message = fmt::format("{} would have no user name: {}", principal, user.error().message);
    return user;
  }
  bool is_accepted = true;
  if (who.mechanism == sasl::mechanism::plain) {
    const auto known = offered->users.find(who.username);
    is_accepted = known != offered->users.end() && (who.password.empty() || known->second == who.password);
  } else if (sasl::is_scram(who.mechanism) && !who.password.empty() && who.username != at.node_user) {
    is_accepted = is_stored_password(image, who);
  }
  if (is_accepted) return who.username;
  return fail(errc::invalid_config, fmt::format("the user {} or its password would be unknown", who.username));
}

/// The user that this node gets at its own listener; empty without SASL.
result<std::string> predict_node_login(const loaded_listener& at, const metadata::image& image) {
  if (at.client_tls != nullptr && at.inbound->tls != nullptr) {
    MOLDAU_TRY(security::tls::try_handshake(*at.client_tls, *at.inbound->tls));
  }
  if (!at.client_login) return std::string();
  return predict_login(*at.inbound, image, *at.client_login);
}

}  // namespace

result<void> check_lockout(const cluster_view& view, const peer_info& caller, std::string_view listener,
                           const loaded_listener& present, const loaded_listener& next) {
  if (present.inbound == nullptr || next.inbound == nullptr) return {};
  const auto refuse = [&](std::string_view whom, std::string_view why) {
    return fail(errc::invalid_config,
                fmt::format("The change would lock {} out of the listener {}: {}.", whom, listener, why));
  };
  if (const auto before = predict_node_login(present, *view.image)) {
    const auto after = predict_node_login(next, *view.image);
    if (!after) return refuse("this node", after.error().message);
    const auto is_super_user = [&](const std::string& user) {
      return view.access != nullptr && view.access->settings().super_users.contains("User:" + user);
    };
    // A token's user isn't known here.
    if (!after->empty() && is_super_user(*before) && !is_super_user(*after)) {
      return refuse("this node", fmt::format("it would be User:{}, who isn't in super.users", *after));
    }
  }
  const auto mechanism = sasl::parse_mechanism(caller.sasl_mechanism);
  if (!mechanism || caller.listener != listener) return {};
  sasl::client_settings who;
  who.mechanism = *mechanism;
  who.username = caller.principal.substr(caller.principal.find(':') + 1);
  who.kerberos.principal = caller.kerberos_principal;
  if (!predict_login(*present.inbound, *view.image, who)) return {};
  const auto after = predict_login(*next.inbound, *view.image, who);
  if (!after) return refuse("you", after.error().message + ". Make it with a login that stays valid");
  const std::string principal = "User:" + *after;
  const access_request undo{principal, caller.address, metadata::acl_operation::alter_configs,
                            metadata::acl_resource::cluster, metadata::cluster_resource_name};
  if (view.access == nullptr || view.access->decide(undo).allowed) return {};
  return refuse("you", fmt::format("you would be {}, who lacks AlterConfigs on the cluster", principal));
}

}  // namespace moldau::broker
