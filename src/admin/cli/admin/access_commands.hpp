#pragma once

#include <optional>
#include <string>
#include <vector>

#include "admin/cli/context.hpp"

/// `moldau acl` and `moldau quota`.
namespace moldau::cli {

struct acl_arguments {
  /// "alice" stands for "User:alice".
  std::optional<std::string> principal;
  std::vector<std::string> topics;
  std::vector<std::string> groups;
  std::vector<std::string> transactional_ids;
  bool cluster = false;
  /// The names are prefixes.
  bool prefix = false;
  std::vector<std::string> operations;
  bool producer = false;
  bool consumer = false;
  bool deny = false;
  std::string host = "*";
  /// Removes every ACL of the principal.
  bool all = false;
};

int acl_list(const context& in, const acl_arguments& told);
int acl_add(const context& in, const acl_arguments& told);
int acl_remove(const context& in, const acl_arguments& told);

struct quota_arguments {
  std::optional<std::string> user;
  bool default_user = false;
  std::optional<std::string> client_id;
  bool default_client_id = false;
  std::optional<std::string> ip;
  bool default_ip = false;
  /// To set: "name=value". To remove: names, or none for all.
  std::vector<std::string> quotas;
};

int quota_list(const context& in, const quota_arguments& told);
int quota_set(const context& in, const quota_arguments& told);
int quota_remove(const context& in, const quota_arguments& told);

}  // namespace moldau::cli
