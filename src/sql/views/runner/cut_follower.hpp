#pragma once

#include <chrono>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "moldau/client/consumer.hpp"
#include "sql/views/runner/cut.hpp"

namespace moldau::views {

/// Saves an idle view's time. Only for a consumer of one partition, because a resumed one waits for the others' fetch.
void lengthen_fetch_wait(client::consumer_options& of);

struct received_cut {
  std::string topic;
  std::string key;
  /// It has no positions if the record is a tombstone.
  views::cut cut;
};

/// Reads the cuts in the header `sql::view_commit_header` of some partitions' records.
class cut_follower {
 public:
  cut_follower(client::consumer_options options, std::stop_token stop);

  /// An offset of -1 is the partition's end.
  [[nodiscard]] result<void> start(positions from);
  [[nodiscard]] bool is_started() const { return consumer_.has_value(); }
  [[nodiscard]] result<std::vector<received_cut>> poll(std::chrono::milliseconds timeout);
  [[nodiscard]] result<offset> position(const topic_partition& partition);

 private:
  client::consumer_options options_;
  std::stop_token stop_;
  std::optional<client::consumer> consumer_;
};

}  // namespace moldau::views
