#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/task_note.hpp"
#include "log_set.hpp"
#include "moldau/connect/connector.hpp"

namespace moldau::connectors::file {

/// Kafka's FileStreamSource, which reads one file's lines, and more: whole folders of logs, JSON, CSV, other encodings.
class file_source final : public connect::connector {
 public:
  [[nodiscard]] static connect::config_definition definition();
  [[nodiscard]] static std::vector<connect::config_mistake> check(const connect::settings& with);
  /// Standard input has no offsets.
  [[nodiscard]] static bool supports_exactly_once(const connect::settings& with) {
    return !with.text("file").empty() || !with.list("files").empty();
  }

  /// With patterns the tasks share the files.
  result<std::vector<connect::properties>> task_configs(std::int32_t most) override;
  using connect::connector::alter_offsets;
  result<bool> alter_offsets(const connect::settings& with,
                             std::span<const std::pair<connect::value, connect::value>> offsets) override;
};

class file_source_task final : public connect::source_task {
 public:
  using clock = std::function<log_set::time_point()>;

  file_source_task() = default;
  explicit file_source_task(clock now) : now_(std::move(now)) {}

  result<void> start(const connect::settings& with, connect::source_context& context) override;
  /// Returns lines, or checkpoints: records without a topic, whose offsets the worker stores before it polls again.
  result<std::vector<connect::record>> poll() override;

 private:
  file_selection select_files(const connect::settings& with);
  result<void> read_files(std::vector<connect::record>& to);
  result<void> read_input(std::vector<connect::record>& to);
  result<void> add_line(log_set::found_line& found, std::vector<connect::record>& to);

  clock now_ = std::chrono::steady_clock::now;
  connect::source_context* context_ = nullptr;
  std::optional<task_note> note_;
  std::string topic_;
  bool has_json_ = false;
  std::string json_errors_;
  bool has_filename_key_ = false;
  bool has_filename_header_ = false;
  bool joins_lines_ = false;
  bool skips_bad_rows_ = false;
  bool fails_on_invalid_bytes_ = false;
  std::size_t batch_lines_ = 2000;
  std::optional<log_set> logs_;
  /// Partitions and offsets that say that patterns have been used. They are stored after the files' first offsets.
  std::vector<std::pair<connect::value, connect::value>> start_markers_;
  /// Returned once the lines before it have been delivered.
  std::optional<error> failure_;
  /// Replaced bytes and split lines are reported once in a while, not for each line.
  log_set::time_point next_warning_ = log_set::time_point::min();

  /// Standard input.
  std::optional<line_splitter> input_splitter_;
  std::string input_;
  /// The bytes at the front of `input_` that have been returned already.
  std::size_t input_used_ = 0;
  bool is_input_over_ = false;
};

}  // namespace moldau::connectors::file
