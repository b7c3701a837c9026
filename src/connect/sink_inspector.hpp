#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>

#include "connect/plugins.hpp"
#include "moldau/core/topic_partition.hpp"

namespace moldau::connect {

/// The host of a sink that runs without changing its target. The other side is connectors/common/sink_inspection.hpp.
class sink_inspector {
 public:
  struct options {
    /// For a sink that can't list its positions.
    std::set<topic_partition> partitions = {};
    /// These two take the changes and the refusals of a dry run.
    std::function<void(const std::string&)> show = {};
    std::function<result<void>(const error&)> refuse = {};
    std::function<void(std::string_view subject, std::string_view text)> warn = {};
  };

  explicit sink_inspector(options with);
  sink_inspector(const sink_inspector&) = delete;
  sink_inspector& operator=(const sink_inspector&) = delete;

  /// Only a sink that declares `allows_preview` is started for an inspection. Another one might change its target.
  [[nodiscard]] static bool supports(const plugin& type, const properties& config);

  /// The next offsets that the sink keeps in its target; none for other sinks. Blocks.
  [[nodiscard]] result<std::map<topic_partition, std::int64_t>> read_positions(const plugin& type,
                                                                               const properties& config);
  /// After `read_positions`: whether a task may be started with `host`.
  [[nodiscard]] bool offers_dry_run() const { return offers_dry_run_; }
  [[nodiscard]] const abi::host& host() const { return host_; }

 private:
  [[nodiscard]] static sink_inspector& of(void* self) { return *static_cast<sink_inspector*>(self); }
  [[nodiscard]] value respond(const value& query);

  options options_;
  abi::host host_;
  std::map<topic_partition, std::int64_t> positions_;
  bool offers_dry_run_ = false;
};

}  // namespace moldau::connect
