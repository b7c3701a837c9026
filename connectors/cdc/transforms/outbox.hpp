#pragma once

#include "cdc/transforms/json_structure.hpp"

namespace moldau::connectors::cdc {

/// Debezium's outbox EventRouter: turns a row that was inserted into an outbox table into the message that it
/// describes.
class outbox_transform final : public connect::transform {
 public:
  [[nodiscard]] static config_definition definition();
  result<void> configure(const settings& with) override;
  result<std::optional<record>> apply(record in) override;

 private:
  /// An entry of `table.fields.additional.placement`.
  struct placement {
    std::string column;
    /// "header", "envelope" or "partition".
    std::string place;
    std::string name;
  };

  [[nodiscard]] result<connect::typed_value> configured_column(const value& row, std::string_view key) const;
  [[nodiscard]] result<std::int64_t> event_time_ms(const value& envelope) const;
  [[nodiscard]] connect::typed_value expanded(connect::typed_value payload);
  /// Returns the columns that belong into the message's envelope.
  [[nodiscard]] result<std::vector<connect::header>> place_columns(const value& row, record& into) const;
  /// Returns an equal schema that was used before, if there is one, because converters cache by identity.
  [[nodiscard]] schema shared(const schema& type);

  settings settings_;
  std::vector<placement> placements_;
  values::java_pattern topic_pattern_;
  json_expansion expansion_;
  std::vector<schema> recent_schemas_;
};

}  // namespace moldau::connectors::cdc
