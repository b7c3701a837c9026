#pragma once

#include <chrono>
#include <functional>
#include <set>
#include <string>
#include <vector>

#include "moldau/client/admin.hpp"

namespace moldau::backup {

/// Finds the topics that a user may not describe. Brokers leave them out of their lists of topics, but not out of their
/// log directories, which a user with `Describe` on the cluster may list.
///
/// The caller sends the requests, and passes their responses in this order.
class hidden_topic_search {
 public:
  /// For listing the ACLs and the log directories.
  static constexpr std::chrono::seconds timeout{10};

  /// Returns whether the search goes on. Without an authorizer, no topic is hidden.
  [[nodiscard]] bool take_acls(const result<std::vector<client::acl_binding>>& acls);
  void take_log_dirs(const result<client::outcomes<broker_id, std::vector<client::described_log_dir>>>& described);
  /// Returns the chosen topics that are stored but not listed. Some may have been deleted, so describe them next.
  [[nodiscard]] result<std::vector<std::string>> take_listing(
      const std::vector<client::listed_topic>& listed,
      const std::function<result<bool>(const std::string&)>& is_chosen);
  void take_descriptions(const client::outcomes<std::string, client::described_topic>& described);

  /// The names, in quotes.
  [[nodiscard]] const std::vector<std::string>& hidden() const { return hidden_; }
  /// Empty if the search was complete. Otherwise a clause on the topics that it may have missed: "which ...".
  [[nodiscard]] const std::string& gap() const { return gap_; }

 private:
  void note_gap(const error& why);

  std::set<std::string> stored_;
  std::vector<std::string> hidden_;
  std::string gap_;
};

}  // namespace moldau::backup
