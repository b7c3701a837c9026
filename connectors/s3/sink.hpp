#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "moldau/connect/sink_declaration.hpp"
#include "partition_writer.hpp"
#include "sink_config.hpp"
#include "task_setup.hpp"

namespace moldau::connectors::s3 {

/// Makes the group's offsets count instead of the commit records. `is_new_topic`: objects get new names from now on.
[[nodiscard]] result<void> reset_commits(object_store& store, const sink_options& options,
                                         std::span<const connect::topic_offset> partitions, bool is_new_topic);

/// Reports the commit records to a worker that inspects the sink.
[[nodiscard]] result<void> report_positions(const sink_options& options, const connect::worker_context& context);

/// For Confluent's keys and for Aiven's.
[[nodiscard]] connect::sink_declaration declare_sink(const connect::settings& given);

template <typename Keys>
class sink_connector final : public connect::identical_tasks {
 public:
  [[nodiscard]] static connect::config_definition definition() { return Keys::definition(); }
  [[nodiscard]] static mistakes check(const connect::settings& with) { return check_options<Keys>(with); }
  [[nodiscard]] static connect::sink_declaration declare(const connect::settings& given) { return declare_sink(given); }

  result<void> start(const connect::settings& with, connect::connector_context& context) override {
    if (context.is_preview()) {
      MOLDAU_TRY_ASSIGN(const sink_options options, read_options<Keys>(with));
      return report_positions(options, context);
    }
    for (const std::string& line : Keys::warnings(with)) context.log(connect::severity::warning, line);
    return connector::start(with, context);
  }
  using connector::alter_offsets;
  result<bool> alter_offsets(const connect::settings& with, std::span<const connect::topic_offset> offsets) override {
    MOLDAU_TRY_ASSIGN(const sink_options options, read_options<Keys>(with));
    s3_client store(options.connection, nullptr);
    MOLDAU_TRY(reset_commits(store, options, offsets, with.flag("moldau.topic.recreated")));
    return true;
  }
};

/// Hands records to the writers of their partitions, and keeps them within `s3.buffer.bytes` together.
class sink_task_base : public connect::sink_task {
 public:
  result<void> start_with(sink_options options, connect::sink_context& context, const task_environment& environment);
  result<void> put(std::span<const connect::record> records) override;
  result<std::vector<connect::topic_offset>> pre_commit(std::vector<connect::topic_offset> handed_over) override;
  void close(std::span<const connect::topic_offset> partitions) override;
  void stop() override;

  [[nodiscard]] std::size_t held_bytes() const { return pool_.held_bytes; }

 private:
  using partition_key = std::pair<std::string, std::int32_t>;

  result<void> write(std::span<const connect::record> records);
  result<void> keep_within_memory();
  /// Restarts the writer if its result asks for that. Only for `put`.
  result<void> restart_on_conflict(partition_writer& writer, result<void> done);
  void request_timer() const;

  sink_options options_;
  connect::sink_context* context_ = nullptr;
  std::function<std::int64_t()> now_ms_;
  upload_pool pool_;
  std::optional<record_router> router_;
  std::map<partition_key, partition_writer> writers_;
  bool has_warned_of_memory_ = false;
};

template <typename Keys>
class sink_task final : public sink_task_base {
 public:
  result<void> start(const connect::settings& with, connect::sink_context& context) override {
    MOLDAU_TRY_ASSIGN(sink_options options, read_options<Keys>(with));
    return start_with(std::move(options), context, {});
  }
};

}  // namespace moldau::connectors::s3
