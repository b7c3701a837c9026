#include "server/http_produce/cluster_users.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <tuple>
#include <utility>
#include <vector>

#include "core/base/topic_name.hpp"
#include "core/security/basic_login.hpp"
#include "moldau/connect/config.hpp"
#include "server/broker/access/authorizer.hpp"
#include "server/broker/access/client_address.hpp"
#include "server/broker/authentication/node_security.hpp"
#include "server/broker/authentication/secure_listener.hpp"
#include "server/broker/control_plane.hpp"
#include "server/broker/node_listeners.hpp"
#include "server/metadata/scram.hpp"

namespace moldau::http_produce {
namespace {

namespace sasl = security::sasl;

constexpr std::string_view user_prefix = "User:";

security::stored_password scram_password(broker::control_plane& node, std::string_view user) {
  struct candidate {
    sasl::mechanism mechanism;
    metadata::scram_credential stored;
    bool is_own;
  };
  security::stored_password out;
  std::vector<candidate> candidates;
  for (const auto& [type, users] : *node.view().image->scram) {
    const auto mechanism = metadata::scram_mechanism_of(type);
    if (!mechanism || users.empty() || !node.security().accepts_over_http(*mechanism)) continue;
    const auto own = users.find(user);
    // Another user's credential makes an unknown name take as long.
    candidates.push_back({*mechanism, (own == users.end() ? users.begin() : own)->second, own != users.end()});
    if (own != users.end()) out.version += own->second.stored_key;
    out.is_known |= own != users.end();
  }
  out.matches = [candidates = std::move(candidates)](const std::string& password) {
    return std::ranges::any_of(candidates, [&](const candidate& one) {
      const std::string salted = sasl::salt_password(one.mechanism, password, one.stored.salt, one.stored.iterations);
      const auto derived = sasl::make_credential(one.mechanism, salted, one.stored.salt, one.stored.iterations);
      return sasl::secrets_equal(derived.stored_key, one.stored.stored_key) && one.is_own;
    });
  };
  return out;
}

rt::task<std::optional<http::login_refusal>> check_bearer_token(broker::control_plane& node, http::request& head,
                                                                std::string token) {
  const auto config = node.view().config;
  http::login_refusal refusal{.message = "The bearer token is refused",
                              .headers = {{"WWW-Authenticate", R"(Bearer error="invalid_token")"}}};
  for (const config::endpoint& each : config->broker_listeners()) {
    const auto listener = node.security().listener(each.listener);
    if (listener == nullptr || listener->tokens == nullptr || !listener->refusal.empty()) continue;
    const auto owner = co_await listener->tokens->validate(token);
    if (owner) {
      head.user = owner->name;
      co_return std::nullopt;
    }
    if (owner.error().code == errc::sasl_authentication_failed) {
      refusal.message = "The bearer token is refused: " + owner.error().message;
    } else {
      refusal = {.status = 503, .message = "The identity provider's keys aren't available"};
    }
  }
  co_return refusal;
}

rt::task<std::optional<http::login_refusal>> admit_request() {
  co_return std::nullopt;
}

rt::task<std::optional<http::login_refusal>> refuse_address(std::string address) {
  co_return http::login_refusal{
      .status = 403,
      .message = fmt::format("The address {} is blocked by max.connections.per.ip or its overrides", address)};
}

/// Whether the strategy TOPIC_RECORD_NAME gives this subject to `topic`, and no strategy gives it to a longer topic.
bool is_record_subject_of(const std::string& topic, std::string_view subject) {
  if (!subject.starts_with(topic + "-")) return false;
  return !subject.substr(topic.size() + 1).contains('-');
}

std::tuple<metadata::acl_operation, metadata::acl_resource, std::string> acl_for(registry::subject_right right,
                                                                                 const registry::scope& of) {
  using enum metadata::acl_operation;
  const metadata::acl_operation operation = right == registry::subject_right::read     ? describe
                                            : right == registry::subject_right::write  ? write
                                            : right == registry::subject_right::remove ? remove
                                                                                       : alter_configs;
  if (!of) return {operation, metadata::acl_resource::cluster, std::string(metadata::cluster_resource_name)};
  std::string topic = *of;
  if (topic.ends_with("-key") || topic.ends_with("-value")) topic.resize(topic.rfind('-'));
  // An ACL must name a possible topic, and a Protobuf import's subject is a path.
  std::ranges::replace_if(topic, [](char one) { return one != '.' && base::topic_name_mistake({&one, 1}); }, '_');
  return {operation, metadata::acl_resource::topic, topic};
}

}  // namespace

http::login_check cluster_login(broker::control_plane& of, const security::basic_users& users,
                                std::function<bool()> admits_anonymous) {
  const auto store = [&of](std::string_view user) { return scram_password(of, user); };
  return [&of, admits_anonymous, basic = security::basic_login_with(of.main_world(), users, store)](
             http::request& head, std::string address) {
    constexpr std::string_view scheme = "Bearer ";
    const auto given = head.header("Authorization");
    if (!given && admits_anonymous && admits_anonymous()) return admit_request();
    if (given && connect::detail::equals_without_case(given->substr(0, scheme.size()), scheme)) {
      return check_bearer_token(of, head, std::string(connect::detail::trim(given->substr(scheme.size()))));
    }
    return basic(head, std::move(address));
  };
}

http::login_check unless_blocked(broker::control_plane& of, http::login_check login) {
  return [&of, login = std::move(login)](http::request& head, std::string address) {
    if (of.ports().connections_max_of(address) == 0) return refuse_address(std::move(address));
    return login ? login(head, std::move(address)) : admit_request();
  };
}

user_rights::user_rights(const broker::control_plane& of, const http::request& request)
    : rules_(of.view().access),
      are_acls_loaded_(of.are_acls_loaded()),
      principal_(fmt::format("{}{}", user_prefix, request.user.empty() ? "ANONYMOUS" : request.user)),
      address_(broker::canonical_address(request.client_address)) {}

bool user_rights::allows(metadata::acl_operation operation, metadata::acl_resource resource,
                         std::string_view name) const {
  if (rules_ == nullptr) return true;
  if (!are_acls_loaded_) return rules_->settings().super_users.contains(principal_);
  return rules_->decide({principal_, address_, operation, resource, name}).allowed;
}

std::string user_rights::denial(metadata::acl_operation operation, metadata::acl_resource resource,
                                std::string_view name) const {
  return fmt::format("{:?} at {} lacks {} on {} {:?}", principal_, address_, name_of(operation), name_of(resource),
                     name);
}

std::string_view user_rights::user() const {
  return std::string_view(principal_).substr(user_prefix.size());
}

registry::subject_rights rights_on_subjects(const user_rights& of) {
  return {.allows =
              [of](registry::subject_right right, const registry::scope& subject) {
                const auto [operation, resource, name] = acl_for(right, subject);
                return of.allows(operation, resource, name);
              },
          .denial =
              [of](registry::subject_right right, const registry::scope& subject) {
                const auto [operation, resource, name] = acl_for(right, subject);
                return of.denial(operation, resource, name);
              }};
}

registry::subject_rights rights_of_producer(const user_rights& of, std::string topic) {
  registry::subject_rights out = rights_on_subjects(of);
  out.allows = [by_acls = out.allows, topic = std::move(topic)](registry::subject_right right,
                                                                const registry::scope& subject) {
    return by_acls(right, subject) || (subject && is_record_subject_of(topic, *subject));
  };
  return out;
}

}  // namespace moldau::http_produce
