#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "moldau/streams/query_service.hpp"
#include "streams/query/query_inbox.hpp"
#include "streams/query/query_thread.hpp"
#include "streams/query/store_routes.hpp"
#include "streams/runtime/services/held_state.hpp"
#include "streams/runtime/services/status_board.hpp"

namespace moldau::streams {

/// Finds the partitions of a query and the threads that have them. Any thread; readers keep it beyond the application.
class query_router final : public detail::query_service {
 public:
  /// The parts of a running application. The references are used until `stop`.
  struct running_parts {
    const application_plan& plan;
    const application_options& options;
    const client::producer_options& producer;
    const status_board& board;
    std::shared_ptr<held_state> held;
    /// By thread. The first one serves the global stores too.
    std::vector<std::shared_ptr<query_inbox>> inboxes;
  };

  query_router(std::shared_ptr<const topology> flow, std::shared_ptr<query_thread> thread, bool is_real);

  /// Queries are told to try again before this call.
  void start(running_parts parts);
  /// New queries fail with `errc::closed` from now on.
  void stop();

  [[nodiscard]] result<void> check_store(std::string_view store, detail::reader_kind kind) const override;
  [[nodiscard]] result<partition_id> partition_of(std::string_view store, bytes_view key,
                                                  const detail::partition_chooser& choose) const override;
  [[nodiscard]] result<std::vector<partition_hosts>> hosts_of(std::string_view store,
                                                              std::optional<partition_id> only) const override;
  void submit(detail::raw_query query, detail::raw_page_handler done) override;

 private:
  struct scan_target {
    std::shared_ptr<query_inbox> inbox;
    /// Nothing for a global store.
    std::optional<task_id> task;
  };

  /// With the lock held; updates `layout_`.
  [[nodiscard]] result<const store_route*> find_route(std::string_view store) const;
  [[nodiscard]] result<std::vector<scan_target>> find_targets(const detail::raw_query& query) const;
  /// With the lock held: the error for a task that no local thread can serve.
  [[nodiscard]] error explain_absence(std::string_view store, task_id task) const;

  const std::shared_ptr<const topology> flow_;
  const std::shared_ptr<query_thread> thread_;
  mutable std::mutex mutex_;
  bool is_stopped_ = false;
  std::optional<running_parts> parts_;
  /// The routes are computed by the first query after each rebalance.
  mutable std::optional<store_routes> routes_;
  mutable std::shared_ptr<const group_layout> layout_;
};

}  // namespace moldau::streams
