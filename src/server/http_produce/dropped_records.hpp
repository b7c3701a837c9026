#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <string>

#include "core/base/metrics.hpp"
#include "core/rt/world.hpp"
#include "server/http_produce/records.hpp"

namespace moldau::http_produce {

/// Counts and logs, by topic, the failed records of requests that got the status 200. A sender that reads only the
/// status doesn't learn of them. Lives on one core.
class dropped_records {
 public:
  explicit dropped_records(base::metrics& to);

  /// At least one of the records has failed.
  void report(rt::world& world, const std::string& topic, std::span<const record> records);

 private:
  struct topic_drops {
    std::unique_ptr<base::counter> count;
    rt::time_point next_warning = {};
  };

  topic_drops& drops_of(const std::string& topic);

  base::metrics& metrics_;
  /// The empty name stands for the topics beyond a limit.
  std::map<std::string, topic_drops> topics_;
};

}  // namespace moldau::http_produce
