#include "sink.hpp"
#include "common/s3/config_keys.hpp"
#include "common/sink_inspection.hpp"
#include "core/values/common_settings.hpp"

#include <algorithm>
#include <tuple>

namespace moldau::connectors::s3 {

connect::sink_declaration declare_sink(const connect::settings& given) {
  using namespace connect;  // NOLINT(google-build-using-namespace)
  const std::string_view format = connect::detail::trim(given.text("format.class"));
  const bool marks_deletions =
      values::common::is_on(given, values::common::typed_values) && !given.has("behavior.on.null.values");
  const deletion_form typed_deletions = marks_deletions ? deletion_form::marked_row : deletion_form::tombstone;
  if (format.ends_with("ParquetFormat") || is_choice(given, "format.output.type", "parquet")) {
    return {.rows = row_need::preferred,
            .style = value_style::parquet,
            .text = raw_values::refused,
            .bytes = raw_values::refused,
            .deletions = typed_deletions,
            .needs_decimal_scale = true,
            .allows_preview = true};
  }
  const bool is_avro = format.ends_with("AvroFormat") || is_choice(given, "format.output.type", "avro");
  if (is_avro && values::common::is_on(given, values::common::typed_values)) {
    return {.style = value_style::parquet,
            .deletions = typed_deletions,
            .needs_decimal_scale = true,
            .allows_preview = true};
  }
  const bool is_json = format.ends_with("JsonFormat") || is_choice(given, "format.output.type", "jsonl");
  if (!is_json || is_choice(given, "json.decimal.format", "BASE64")) {
    const bool has_fields = is_json || is_avro || is_choice(given, "format.output.type", "json");
    return {.rows = has_fields ? row_need::on_request : row_need::none, .allows_preview = true};
  }
  return {.rows = row_need::preferred,
          .style = value_style::json,
          .deletions = given.has("behavior.on.null.values") ? deletion_form::tombstone : deletion_form::marked_row,
          .encodes_decimals = !given.has("json.decimal.format"),
          .allows_preview = true};
}

result<void> reset_commits(object_store& store, const sink_options& options,
                           std::span<const connect::topic_offset> partitions, bool is_new_topic) {
  for (const connect::topic_offset& one : partitions) {
    const std::string key = options.commit_key(one.topic, one.partition);
    MOLDAU_TRY_ASSIGN(const stored_commit stored, load_commit(store, key));
    for (const finished_upload& upload : stored.record.uploads) MOLDAU_TRY(publish_upload(store, upload));
    if (stored.etag.empty() && !is_new_topic) continue;
    const commit_record reset{.generation = stored.record.generation + (is_new_topic ? 1 : 0),
                              .topic_id = is_new_topic ? "" : stored.record.topic_id};
    const auto replaced = store.replace(key, reset.to_json(), stored.etag);
    if (replaced) continue;
    const error& why = replaced.error();
    return why.code == precondition_failed ? connect::retriable(why.message) : std::unexpected(why);
  }
  return {};
}

result<void> report_positions(const sink_options& options, const connect::worker_context& context) {
  const sink_inspection inspection(context);
  s3_client store(options.connection, nullptr);
  for (const connect::topic_offset& one : inspection.partitions()) {
    MOLDAU_TRY_ASSIGN(const stored_commit stored, load_commit(store, options.commit_key(one.topic, one.partition)));
    if (!stored.record.uploads.empty())
      inspection.add_position(one.topic, one.partition, stored.record.last_offset + 1);
  }
  return {};
}

result<void> sink_task_base::start_with(sink_options options, connect::sink_context& context,
                                        const task_environment& environment) {
  options_ = std::move(options);
  context_ = &context;
  now_ms_ = environment.now_ms;
  pool_.store = environment.make_store(options_.connection, context_);
  pool_.background_store = environment.make_store(options_.connection, context_);
  pool_.background_policy = environment.background_policy;
  router_.emplace(options_, context);
  return {};
}

result<void> sink_task_base::restart_on_conflict(partition_writer& writer, result<void> done) {
  if (done || !partition_writer::needs_restart(done.error())) return done;
  context_->log(connect::severity::warning, done.error().message + "; reading the commit record again");
  writer.restart();
  writer.rewind();
  return {};
}

result<void> sink_task_base::keep_within_memory() {
  while (pool_.held_bytes > options_.buffer_bytes) {
    partition_writer* largest = nullptr;
    std::size_t most = 0;
    for (auto& [partition, writer] : writers_) {
      if (const std::size_t bytes = writer.freeable_bytes(); bytes > most)
        std::tie(largest, most) = std::pair(&writer, bytes);
    }
    if (largest == nullptr) return {};
    const auto committed = largest->free_memory();
    if (!committed) {
      MOLDAU_TRY(restart_on_conflict(*largest, std::unexpected(committed.error())));
    } else if (*committed && !std::exchange(has_warned_of_memory_, true)) {
      context_->log(connect::severity::warning,
                    "The open objects fill s3.buffer.bytes, so they are committed early and are smaller than "
                    "configured. Raise s3.buffer.bytes or tasks.max for larger ones");
    }
  }
  return {};
}

result<void> sink_task_base::write(std::span<const connect::record> records) {
  const std::int64_t now_ms = now_ms_();
  for (auto& [partition, writer] : writers_) writer.begin_put();
  for (auto& [partition, writer] : writers_) MOLDAU_TRY(restart_on_conflict(writer, writer.commit_if_due(now_ms)));
  auto current = writers_.end();
  for (const connect::record& one : records) {
    if (current == writers_.end() || current->first.second != one.original_partition ||
        current->first.first != one.original_topic) {
      const partition_writer::shared with{options_, pool_, *router_, *context_};
      current = writers_
                    .try_emplace({one.original_topic, one.original_partition}, with, one.original_topic,
                                 one.original_partition)
                    .first;
    }
    if (auto added = current->second.add(one, now_ms); !added)
      MOLDAU_TRY(restart_on_conflict(current->second, std::move(added)));
    if (pool_.held_bytes > options_.buffer_bytes) MOLDAU_TRY(keep_within_memory());
  }
  return {};
}

result<void> sink_task_base::put(std::span<const connect::record> records) {
  auto written = write(records);
  if (written) {
    request_timer();
  } else {
    for (auto& [partition, writer] : writers_) writer.expect_repeats();
    context_->retry_after_ms(options_.retry_ms);
  }
  return written;
}

// The worker doesn't call `put` without records, but it calls `pre_commit` after its next poll when it is asked to.
void sink_task_base::request_timer() const {
  if (std::ranges::any_of(writers_, [](const auto& one) { return one.second.has_deadline(); })) {
    context_->request_commit();
  }
}

result<std::vector<connect::topic_offset>> sink_task_base::pre_commit(std::vector<connect::topic_offset> handed_over) {
  const std::int64_t now_ms = now_ms_();
  for (auto& [partition, writer] : writers_) {
    if (context_->is_stopping()) break;
    const auto committed = writer.commit_if_due(now_ms);
    if (committed) continue;
    const bool needs_restart = partition_writer::needs_restart(committed.error());
    if (needs_restart) writer.restart();
    // The worker now hands over everything after the last safe offsets again.
    for (auto& [each, other] : writers_) other.expect_rewind();
    return needs_restart ? connect::retriable(committed.error().message) : std::unexpected(committed.error());
  }
  request_timer();
  for (connect::topic_offset& one : handed_over) {
    const auto found = writers_.find({one.topic, one.partition});
    if (found != writers_.end()) one.offset = std::min(one.offset, found->second.unwritten_from().value_or(one.offset));
  }
  return handed_over;
}

void sink_task_base::close(std::span<const connect::topic_offset> partitions) {
  // After one failure the other uploads are left to the next owner, so that an outage doesn't delay a rebalance.
  bool may_abort = true;
  for (const connect::topic_offset& one : partitions) {
    const auto found = writers_.find({one.topic, one.partition});
    if (found == writers_.end()) continue;
    may_abort = may_abort && found->second.discard();
    writers_.erase(found);
  }
}

void sink_task_base::stop() {
  std::vector<connect::topic_offset> all;
  for (const auto& [partition, writer] : writers_) all.push_back({partition.first, partition.second});
  close(all);
}

}  // namespace moldau::connectors::s3
