#pragma once

#include <chrono>
#include <set>
#include <string>
#include <vector>

#include "sql/views/runner/cut_follower.hpp"
#include "sql/views/runner/view_loop.hpp"

namespace moldau::views {

/// Whether the topic has the rows of a database's table.
[[nodiscard]] bool is_captured(const sql::topic_layout& layout);

/// Reads the offsets at which the transactions of some captured topics end. Only our own connectors write them.
class capture_follower {
 public:
  /// The references must outlive the follower.
  capture_follower(client::admin& admin, const loop_options& options)
      : admin_(admin), options_(options), follower_(options.consumer, options.stop) {}

  void add_topic(std::string topic) { topics_.insert(std::move(topic)); }
  [[nodiscard]] bool has_topics() const { return !topics_.empty(); }
  [[nodiscard]] bool is_started() const { return follower_.is_started(); }

  /// Begins to follow the connectors' topic once it exists. Returns their last cuts then, oldest first.
  [[nodiscard]] result<std::vector<received_cut>> look_for_topic();
  /// The key of each cut is its connector's name. One without positions means that the connector is gone for good.
  [[nodiscard]] result<std::vector<received_cut>> poll(std::chrono::milliseconds timeout);

 private:
  [[nodiscard]] result<std::vector<received_cut>> read_last_cuts();

  client::admin& admin_;
  const loop_options& options_;
  cut_follower follower_;
  std::set<std::string> topics_;
  bool is_refused_ = false;
};

}  // namespace moldau::views
