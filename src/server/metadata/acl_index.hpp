#pragma once

#include <cstddef>
#include <map>
#include <set>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "server/metadata/acls.hpp"

namespace moldau::metadata {

/// Finds the ACLs that match the filters of one request, by resource name or by principal. The ACLs must outlive it.
class acl_index {
 public:
  using entry = std::map<uuid, acl>::value_type;

  explicit acl_index(const std::map<uuid, acl>& acls);

  /// The ACLs that match, in the order of their ids.
  [[nodiscard]] std::vector<const entry*> find(const acl_filter& filter);
  /// The work of all calls of `find` so far, in comparisons of a filter with short strings.
  [[nodiscard]] std::size_t comparisons() const { return comparisons_; }

 private:
  using entry_list = std::vector<const entry*>;

  /// Disjoint lists that together hold every match.
  [[nodiscard]] std::vector<const entry_list*> candidates(const acl_filter& filter) const;

  entry_list all_;
  std::unordered_map<std::string_view, entry_list> by_name_;
  std::unordered_map<std::string_view, entry_list> by_principal_;
  std::set<std::size_t> prefix_lengths_;
  std::size_t comparisons_ = 0;
};

}  // namespace moldau::metadata
