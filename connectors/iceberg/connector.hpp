#pragma once

#include <span>

#include "config.hpp"
#include "moldau/connect/sink_declaration.hpp"
#include "table_client.hpp"

namespace moldau::connectors::iceberg {

/// The real catalog, storage and clocks, without the Parquet writer. `context` must outlive the result.
/// Without one, retries don't wait.
[[nodiscard]] services make_services(const sink_options& options, const connect::worker_context* context);
/// Errors: the plug-in is missing.
[[nodiscard]] result<parquet_format::column_file_factory> load_parquet_writer();

/// Makes the group's offsets count instead of the positions in the connector's tables. `is_recreated`: the cause is
/// a re-created topic, and not a user's request.
[[nodiscard]] result<void> reset_tables(const services& with, const sink_options& options,
                                        std::span<const connect::topic_offset> partitions, bool is_recreated = false);

class sink_connector final : public connect::identical_tasks {
 public:
  [[nodiscard]] static connect::config_definition definition() { return sink_definition(); }
  [[nodiscard]] static connect::sink_declaration declare(const connect::settings& given);
  [[nodiscard]] static mistakes check(const connect::settings& with);

  result<void> start(const connect::settings& with, connect::connector_context& context) override;
  using connector::alter_offsets;
  result<bool> alter_offsets(const connect::settings& with, std::span<const connect::topic_offset> offsets) override;
};

}  // namespace moldau::connectors::iceberg
