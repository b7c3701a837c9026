#include "server/metadata/acl_index.hpp"

#include <algorithm>

namespace moldau::metadata {

acl_index::acl_index(const std::map<uuid, acl>& acls) {
  all_.reserve(acls.size());
  by_name_.reserve(acls.size());
  by_principal_.reserve(acls.size());
  for (const entry& stored : acls) {
    const acl& one = stored.second;
    all_.push_back(&stored);
    by_name_[one.resource_name].push_back(&stored);
    by_principal_[one.principal].push_back(&stored);
    if (static_cast<acl_pattern>(one.pattern_type) == acl_pattern::prefixed)
      prefix_lengths_.insert(one.resource_name.size());
  }
}

std::vector<const acl_index::entry_list*> acl_index::candidates(const acl_filter& filter) const {
  std::vector<const entry_list*> lists;
  std::size_t count = 0;
  const auto add_name = [&](std::string_view name) {
    const auto found = by_name_.find(name);
    if (found == by_name_.end()) return;
    lists.push_back(&found->second);
    count += found->second.size();
  };
  if (!filter.name) {
    lists.push_back(&all_);
    count = all_.size();
  } else if (filter.pattern != acl_pattern::match) {
    add_name(*filter.name);
  } else {
    add_name(acl_wildcard);
    if (*filter.name != acl_wildcard) add_name(*filter.name);
    for (const std::size_t length : prefix_lengths_) {
      if (length >= filter.name->size()) break;
      if (const auto prefix = filter.name->substr(0, length); prefix != acl_wildcard) add_name(prefix);
    }
  }
  if (!filter.principal) return lists;
  const auto found = by_principal_.find(*filter.principal);
  if (found == by_principal_.end()) return {};
  if (found->second.size() < count) return {&found->second};
  return lists;
}

std::vector<const acl_index::entry*> acl_index::find(const acl_filter& filter) {
  entry_list out;
  std::size_t steps = 0;
  if (filter.name && filter.pattern == acl_pattern::match)
    steps = std::min(prefix_lengths_.size(), filter.name->size());
  for (const entry_list* list : candidates(filter)) {
    steps += list->size();
    for (const entry* one : *list) {
      if (filter.matches(one->second)) out.push_back(one);
    }
  }
  constexpr std::size_t bytes_per_comparison = 256;
  const std::size_t bytes =
      filter.name.value_or("").size() + filter.principal.value_or("").size() + filter.host.value_or("").size();
  comparisons_ += steps * (1 + bytes / bytes_per_comparison);
  std::ranges::sort(out, [](const entry* a, const entry* b) { return a->first < b->first; });
  return out;
}

}  // namespace moldau::metadata
