#pragma once

#include <cstdint>
#include <string>

#include "sql/views/runner/definition.hpp"

/// Creates the topics that a view writes, and keeps their settings.
namespace moldau::views {

[[nodiscard]] client::new_topic describe_state_topic(const std::string& view);
[[nodiscard]] client::new_topic describe_result_topic(const std::string& view, const plan& of);

/// An existing topic needs no right to create topics. An empty one gets the wanted policy, because the consumer of a
/// sink creates a missing topic with the brokers' defaults. A new one gets the replicas of the inputs of `view`, which
/// may be null.
[[nodiscard]] result<client::described_topic> ensure_topic(client::admin& admin, client::new_topic wanted,
                                                           const definition* view, bool is_empty = false);

/// The settings of a view's two topics that decide how long rows stay. A value that the user has set is left alone.
class topic_settings {
 public:
  /// The references must outlive the object.
  topic_settings(client::admin& admin, const std::string& name, const definition& view, const warning_handler& warn)
      : admin_(admin), name_(name), view_(view), warn_(warn) {}

  /// `retention_ms` is the value that the view has given its topic earlier, or 0, and gets the new one. A refusal of a
  /// change is only a warning.
  [[nodiscard]] result<void> update(std::int64_t& retention_ms);
  /// A record is compacted this long after a later one has closed its segment.
  [[nodiscard]] std::int64_t compaction_lag_ms() const { return compaction_lag_ms_; }

 private:
  [[nodiscard]] result<std::int64_t> find_input_retention_ms() const;
  /// Sets each value that comes from the brokers or equals `own_retention`. Returns whether it has set the retention.
  [[nodiscard]] result<bool> set_defaults(const std::string& topic, const std::map<std::string, std::string>& wanted,
                                          const std::string& own_retention = {});

  client::admin& admin_;
  const std::string& name_;
  const definition& view_;
  const warning_handler& warn_;
  std::int64_t compaction_lag_ms_ = 86'400'000;
  bool has_warned_ = false;
};

}  // namespace moldau::views
