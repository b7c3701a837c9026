#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "moldau/connect/connector.hpp"

namespace moldau::connectors {

/// The calls of a sink that is started with `is_preview`, and so must leave its target as it is. The other side is
/// src/connect/sink_inspector.hpp.
class sink_inspection : private connect::worker_context {
 public:
  explicit sink_inspection(const connect::worker_context& context) : worker_context(context) {}

  /// The partitions that the worker knows of.
  [[nodiscard]] std::vector<connect::topic_offset> partitions() const {
    const connect::value all = ask(connect::value::map({{"query", "partitions"}}));
    std::vector<connect::topic_offset> out;
    for (const connect::value& one : all.items()) {
      out.push_back({std::string(one["topic"].text()), static_cast<std::int32_t>(one["partition"].integer()), -1});
    }
    return out;
  }
  /// Reports a position that the target keeps. If several tables have one, the highest counts.
  void add_position(std::string_view topic, std::int32_t partition, std::int64_t next_offset) const {
    const connect::abi::partition_offset raw{connect::detail::lend(topic), partition, 0, next_offset};
    host_.seek(host_.self, &raw);
  }
  /// Promises that this connector's task writes nothing in a preview. No task is started otherwise.
  void offer_dry_run() const { static_cast<void>(ask(connect::value::map({{"query", "dry_run"}}))); }
  /// Prints a change that the task would make.
  void show(std::string_view line) const {
    static_cast<void>(ask(connect::value::map({{"query", "show"}, {"line", line}})));
  }

 private:
  [[nodiscard]] connect::value ask(const connect::value& request) const {
    return connect::value(host_.stored_offset(host_.self, &request.raw()));
  }
};

}  // namespace moldau::connectors
