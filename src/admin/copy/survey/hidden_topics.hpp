#pragma once

#include <string>
#include <vector>

#include "admin/copy/scope.hpp"
#include "admin/copy/session.hpp"

namespace moldau::copy {

struct hidden_topics {
  /// In quotes.
  std::vector<std::string> names;
  /// Empty if the search was complete. Otherwise a clause on the topics that it may have missed: "which ...".
  std::string gap;
};

/// Finds the chosen topics that the user may not describe. Brokers leave them out of their lists of topics, but not out
/// of their log directories, which a user with `Describe` on the cluster may list.
[[nodiscard]] rt::task<result<hidden_topics>> find_hidden_topics(const session& at, const name_filter& chosen);

}  // namespace moldau::copy
