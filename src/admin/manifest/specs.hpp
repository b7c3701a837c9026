#pragma once

#include <string>
#include <utility>

#include "admin/manifest/field_reader.hpp"
#include "admin/manifest/resources.hpp"

/// Reads the `spec` of each kind. `name` is `metadata.name`, and the returned name is the one in the cluster.
namespace moldau::manifest {

[[nodiscard]] std::pair<std::string, topic> read_topic(const field_reader& in, const yaml_node& name,
                                                       const yaml_node& spec);
[[nodiscard]] std::pair<std::string, user> read_user(const field_reader& in, const yaml_node& name,
                                                     const yaml_node& spec);
[[nodiscard]] std::pair<std::string, connector> read_connector(const field_reader& in, const yaml_node& name,
                                                               const yaml_node& spec);

/// Adds the ACLs of one entry of `acls` to the user of that name.
void read_acl_rule(const field_reader& in, const yaml_node& rule, const std::string& name, user& into);

}  // namespace moldau::manifest
