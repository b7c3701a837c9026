#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "core/http/login.hpp"
#include "core/security/basic_auth.hpp"
#include "server/metadata/acls.hpp"
#include "server/registry/api.hpp"

namespace moldau::broker {
class authorizer;
class control_plane;
}  // namespace moldau::broker

/// The cluster's users and ACLs, for a node's HTTP ports. Call these functions on core 0.
namespace moldau::http_produce {

/// Admits the cluster's SCRAM users and `users` by basic authentication, and the bearer tokens of the node's
/// OAUTHBEARER listeners. While `admits_anonymous` says so, a request without credentials passes too. `of` outlives it.
[[nodiscard]] http::login_check cluster_login(broker::control_plane& of, const security::basic_users& users,
                                              std::function<bool()> admits_anonymous = {});

/// Refuses the addresses to which the Kafka listeners allow no connection, and then runs `login`, which may be empty.
[[nodiscard]] http::login_check unless_blocked(broker::control_plane& of, http::login_check login);

/// The rights of a request's user, by the ACLs at one moment. Any thread may ask.
class user_rights {
 public:
  user_rights(const broker::control_plane& of, const http::request& request);

  [[nodiscard]] bool allows(metadata::acl_operation operation, metadata::acl_resource resource,
                            std::string_view name) const;
  /// A sentence that names the missing right.
  [[nodiscard]] std::string denial(metadata::acl_operation operation, metadata::acl_resource resource,
                                   std::string_view name) const;
  /// "alice", or "ANONYMOUS".
  [[nodiscard]] std::string_view user() const;

 private:
  /// Null: everything is allowed.
  std::shared_ptr<const broker::authorizer> rules_;
  bool are_acls_loaded_ = false;
  std::string principal_;
  std::string address_;
};

/// A subject has the ACLs of the topic with its name, without a final "-key" or "-value".
[[nodiscard]] registry::subject_rights rights_on_subjects(const user_rights& of);
/// The same for a user who may write to `topic`, and so also has the subjects "TOPIC-RECORD_NAME".
[[nodiscard]] registry::subject_rights rights_of_producer(const user_rights& of, std::string topic);

}  // namespace moldau::http_produce
