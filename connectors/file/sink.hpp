#pragma once

#include <string>

#include "moldau/connect/connector.hpp"
#include "moldau/connect/sink_declaration.hpp"
#include "open_file.hpp"

namespace moldau::connectors::file {

/// As many tasks as `tasks.max`, which all append to the same file.
class file_sink final : public connect::identical_tasks {
 public:
  [[nodiscard]] static connect::config_definition definition();
  [[nodiscard]] static connect::sink_declaration declare(const connect::settings& given);
};

/// Kafka's FileStreamSink: appends each value and a line end to a file. At least once: what was written before a crash
/// may come again.
class file_sink_task final : public connect::sink_task {
 public:
  result<void> start(const connect::settings& with, connect::sink_context& context) override;
  result<void> put(std::span<const connect::record> records) override;
  result<std::vector<connect::topic_offset>> pre_commit(std::vector<connect::topic_offset> handed_over) override;

 private:
  /// Again if the file was renamed, as by logrotate.
  result<void> open_again();
  result<void> end_torn_line();
  result<void> write_text();
  result<void> sync();

  connect::sink_context* context_ = nullptr;
  std::string path_;
  bool has_json_ = false;
  open_file file_;
  std::string text_;
};

}  // namespace moldau::connectors::file
