#include <utility>

#include "admin/console/actions.hpp"
#include "admin/operations/acl_names.hpp"

namespace moldau::console {
namespace {

json operations_view(const std::vector<client::acl_operation>& allowed) {
  json names = json::array();
  for (const client::acl_operation one : allowed)
    names.push_back(operations::acl_word(operations::acl_operation_names, one));
  return {{"operations", std::move(names)}};
}

/// A user who can describe a resource has at least that right, so an empty list means that the broker hasn't told.
template <typename Described>
result<json> rights_on(const result<client::outcomes<std::string, Described>>& all, const std::string& name) {
  if (!all) return std::unexpected(all.error());
  const result<Described>& one = all->at(name);
  if (!one) return std::unexpected(one.error());
  return one->authorized_operations.empty() ? json{{"operations", nullptr}}
                                            : operations_view(one->authorized_operations);
}

result<json> show_rights(const action_context& in, const parameters& given) {
  constexpr client::describe_options with_rights{.authorized_operations = true};
  MOLDAU_TRY_ASSIGN(const std::string kind, given.choice("of", {"cluster", "topic", "group"}));
  if (kind == "cluster") {
    MOLDAU_TRY_ASSIGN(const auto cluster, in.admin.describe_cluster(with_rights).get());
    return operations_view(cluster.authorized_operations);
  }
  MOLDAU_TRY_ASSIGN(const std::string name, given.text("name"));
  if (kind == "topic") return rights_on(in.admin.describe_topics({name}, with_rights).get(), name);
  return rights_on(in.admin.describe_groups({name}, with_rights).get(), name);
}

}  // namespace

std::vector<action> rights_actions() {
  return {{"rights", false, {"of", "name"}, {}, &show_rights}};
}

}  // namespace moldau::console
