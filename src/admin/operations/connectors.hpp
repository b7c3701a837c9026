#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "core/http/message.hpp"
#include "moldau/core/result.hpp"

/// The values that `connect_cluster` takes and returns.
namespace moldau::operations {

using connector_config = std::map<std::string, std::string>;

/// A request to a Connect worker. `target` is percent-encoded.
struct worker_request {
  std::string url = {};
  std::string verb = "GET";
  std::string target = {};
  std::string body = {};
  std::int64_t timeout_ms = 0;
};
/// Sends it and blocks until the response comes. Called on several threads at once.
using worker_transport = std::function<result<http::response>(const worker_request&)>;

struct connector_sample {
  std::string name = {};
  /// "source", "sink" or "unknown".
  std::string type = {};
  std::string class_name = {};
  std::string state = {};
  std::size_t tasks = 0;
  std::size_t failed_tasks = 0;
  std::set<std::string> topics = {};
  /// A sink's consumer group and dead-letter topic.
  std::string group = {};
  std::string dead_letter_topic = {};
  std::vector<std::string> problems = {};
};

using connect_sample = std::vector<connector_sample>;

}  // namespace moldau::operations
