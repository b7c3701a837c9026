#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <utility>
#include <vector>

#include "connect/plain_trace.hpp"
#include "connect/preview.hpp"
#include "connect/sink_inspector.hpp"
#include "connect/tasks/sink_pipeline.hpp"
#include "connect/tasks/topic_rules.hpp"
#include "core/values/json.hpp"
#include "core/values/logical_types.hpp"

namespace moldau::connect {
namespace {

/// A check without a broker ends after this time.
constexpr std::int64_t preview_broker_timeout_ms = 3'000;
constexpr std::chrono::milliseconds preview_poll_time{200};

class sink_preview {
 public:
  sink_preview(environment& env, std::size_t records_max, bool is_strict, const preview_output& to)
      : env_(env), records_max_(records_max), is_strict_(is_strict), to_(to), status_(env), errors_(env, status_) {}

  result<void> run() {
    if (const auto opened = open_topics(); !opened) {
      return give_up("No records are shown, because the topics can't be read: " + opened.error().message);
    }
    MOLDAU_TRY(errors_.start());
    MOLDAU_TRY(pipeline_.start([this](const std::string& topic) -> result<std::size_t> {
      MOLDAU_TRY_ASSIGN(const auto ids, consumer_->partitions_of(topic).get());
      return ids.size();
    }));
    for (const auto& [partition, end] : ends_)
      pipeline_.register_partition(partition.topic, partition.partition.value());
    result<void> done = start_dry_run();
    if (done) done = read();
    if (task_) task_->stop();
    return done;
  }

 private:
  /// For a preview that can't be completed, although the sink may be right.
  result<void> give_up(std::string why) const {
    if (is_strict_) return fatal(std::move(why));
    to_.remark(why);
    return {};
  }

  result<std::vector<std::string>> find_topics(const client::client_options& options) const {
    const settings with({}, env_.config);
    const std::string_view pattern = detail::trim(with.text("topics.regex"));
    if (pattern.empty()) return with.list("topics");
    MOLDAU_TRY_ASSIGN(client::admin admin, client::admin::make(options));
    MOLDAU_TRY_ASSIGN(const auto listed, admin.list_topics().get());
    std::vector<std::string> names;
    for (const client::listed_topic& one : listed) {
      if (!one.is_internal) names.push_back(one.name);
    }
    return matching_topics(pattern, std::move(names));
  }

  result<void> open_topics() {
    MOLDAU_TRY_ASSIGN(auto options, env_.worker->consumer_options(env_.id, env_.config));
    options.group_id.reset();
    options.instance_id.reset();
    options.allow_auto_create_topics = false;
    options.offset_reset = client::offset_reset::earliest;
    options.client.api_timeout_ms = std::min(options.client.api_timeout_ms, preview_broker_timeout_ms);
    MOLDAU_TRY_ASSIGN(const auto topics, find_topics(options.client));
    MOLDAU_TRY_ASSIGN(consumer_, client::consumer::make(std::move(options)));
    std::vector<topic_partition> partitions;
    for (const std::string& topic : topics) {
      const auto ids = consumer_->partitions_of(topic).get();
      if (!ids && ids.error().code != errc::unknown_topic_or_partition) return std::unexpected(ids.error());
      if (!ids) to_.remark(fmt::format("warning: there is no topic '{}'", topic));
      for (const partition_id id : ids.value_or(std::vector<partition_id>())) partitions.push_back({topic, id});
    }
    if (partitions.empty()) return fail(errc::not_found, "no such topic exists");
    MOLDAU_TRY_ASSIGN(ends_, consumer_->end_offsets(partitions).get());
    return consumer_->assign(std::move(partitions)).get();
  }

  result<void> start_dry_run() {
    sink_inspector::options options{.show = to_.show, .refuse = [this](const error& why) {
                                      return errors_.give_up(stage::task_put, env_.connector->class_name, current_,
                                                             why);
                                    }};
    options.warn = [this](std::string_view subject, std::string_view text) { status_.warn(subject, text); };
    for (const auto& [partition, end] : ends_) options.partitions.insert(partition);
    const auto positions = inspector_.emplace(std::move(options)).read_positions(*env_.connector, env_.config);
    if (!positions) {
      MOLDAU_TRY(give_up("warning: the sink's positions in its target can't be read: " + positions.error().message));
    } else if (std::ranges::any_of(*positions, [&](const auto& one) { return ends_.contains(one.first); })) {
      to_.remark(fmt::format("The target has positions of a sink named {}, so it may skip these first records.",
                             env_.id.connector));
    }
    if (!inspector_->offers_dry_run()) return {};
    task_ = env_.connector->make_task();
    if (!task_) return fatal("the plug-in couldn't make a task");
    return task_->start(env_.config, inspector_->host());
  }

  result<void> read() {
    pipeline_.transforms().defer_unmatched_fields();
    while (!is_done() && !ends_.empty()) {
      const auto got = consumer_->poll(preview_poll_time).get();
      if (!got) return give_up("warning: the topics can't be read: " + got.error().message);
      for (const client::record_batch& batch : got->batches) {
        for (const record_view& raw : batch.records()) {
          current_ = {batch.topic(), batch.partition().value(), &raw};
          if (!is_done()) MOLDAU_TRY(show(raw));
        }
      }
      std::erase_if(ends_, [&](const auto& one) {
        return consumer_->position(one.first).get().value_or(offset(-1)) >= one.second;
      });
    }
    pipeline_.transforms().report_unmatched_fields(status_);
    if (const std::int64_t skipped = env_.counts->skipped; skipped > 0) {
      to_.remark(fmt::format("warning: errors.tolerance=all would skip {} of these records", skipped));
    } else if (passed_ == 0 && !ends_.empty() && env_.wishes->is_stopping()) {
      return give_up("No record has reached the sink within the time limit.");
    } else if (passed_ == 0) {
      to_.remark("No record would reach the sink yet.");
    }
    return {};
  }

  [[nodiscard]] bool is_done() const {
    return std::cmp_greater_equal(std::max<std::int64_t>(passed_, env_.counts->skipped), records_max_) ||
           env_.wishes->is_stopping();
  }

  result<void> show(const record_view& raw) {
    pending_records rows;
    std::optional<typed_value> undecoded;
    MOLDAU_TRY(pipeline_.add(pipeline_.register_partition(current_.topic, current_.partition), current_.partition, raw,
                             undecoded, rows));
    MOLDAU_TRY(pipeline_.flush(rows));
    if (rows.all().empty()) return {};
    ++passed_;
    if (task_) return task_->put(rows.all());
    const record one = detail::to_record(rows.all().front());
    to_.show(values::to_json(value::map({{"topic", one.topic},
                                         {"key", values::to_readable(one.key_schema, one.key)},
                                         {"value", values::to_readable(one.value_schema, one.value)}})));
    return {};
  }

  environment& env_;
  std::size_t records_max_;
  bool is_strict_;
  const preview_output& to_;
  task_status status_;
  error_handler errors_;
  std::optional<client::consumer> consumer_;
  /// Of the partitions that have more records.
  std::map<topic_partition, offset> ends_;
  sink_pipeline pipeline_{env_, errors_};
  std::optional<sink_inspector> inspector_;
  std::unique_ptr<loaded_task> task_;
  handled_record current_;
  std::int64_t passed_ = 0;
};

}  // namespace

result<void> preview_sink(environment& env, std::size_t records_max, bool is_strict, const preview_output& to) {
  // Skipped records are logged instead of being sent to the dead-letter topic.
  env.config.erase("errors.deadletterqueue.topic.name");
  env.config["errors.log.enable"] =
      detail::trim(settings({}, env.config).text("errors.tolerance")) == "all" ? "true" : "false";
  auto done = sink_preview(env, records_max, is_strict, to).run();
  if (!done) done.error().message = plain_trace(done.error().message);
  return done;
}

}  // namespace moldau::connect
