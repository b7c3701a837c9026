#include "connect/tasks/errors.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <limits>
#include <vector>

#include "connect/plain_trace.hpp"
#include "connect/tasks/topic_rules.hpp"
#include "core/values/backoff.hpp"
#include "core/values/java_text.hpp"
#include "core/values/json.hpp"

namespace moldau::connect {
namespace {

std::string_view stage_name(stage where) {
  switch (where) {
    case stage::transformation:
      return "TRANSFORMATION";
    case stage::key_converter:
      return "KEY_CONVERTER";
    case stage::value_converter:
      return "VALUE_CONVERTER";
    case stage::header_converter:
      return "HEADER_CONVERTER";
    case stage::task_put:
      return "TASK_PUT";
    case stage::produce:
      return "KAFKA_PRODUCE";
  }
  return "";
}

std::unexpected<error> dead_letter_refused(std::string_view topic, std::int64_t offset, const error& why) {
  return fatal(fmt::format(
      "the record at offset {} can't be written to the dead-letter topic {}: {}. Fix that, then restart the task",
      offset, topic, why.message));
}

result<bool> ensure_dead_letter_topic(const environment& env, task_status& status, const std::string& name) {
  constexpr std::string_view factor = "errors.deadletterqueue.topic.replication.factor";
  const settings with({}, env.config);
  client::new_topic wanted{
      .name = name,
      .partitions = 1,
      .replication_factor = static_cast<std::int16_t>(with.has(factor) ? with.integer(factor) : 3)};
  auto made = ensure_topic(env, status, wanted);
  if (made || made.error().code != errc::invalid_replication_factor || with.has(factor)) return made;
  // Only the controller knows whether more brokers are about to start.
  wanted.replication_factor = -1;
  return ensure_topic(env, status, wanted);
}

std::string record_origin(const handled_record& of) {
  if (of.original != nullptr) {
    return fmt::format("the record at offset {} of partition {} of topic {}", of.original->offset.value(), of.partition,
                       of.topic);
  }
  if (of.made == nullptr || value::borrowed(of.made->source_offset).is_null()) return "a record of the source";
  return fmt::format("the record from {} at {}", values::to_json(value::borrowed(of.made->source_partition)),
                     values::to_json(value::borrowed(of.made->source_offset)));
}

std::string explain_bad_record(stage where, std::string_view class_name, const handled_record& of, const error& why) {
  std::string step = where == stage::task_put ? "The sink" : "The producer";
  if (where == stage::transformation)
    step = fmt::format("The transform {}", class_name.substr(class_name.rfind('.') + 1));
  if (where == stage::key_converter) step = "The key converter";
  if (where == stage::value_converter) step = "The value converter";
  if (where == stage::header_converter) step = "The header converter";
  return fmt::format("{}{} {} refused {}", why.message, why.message.ends_with('.') ? "" : ".", step, record_origin(of));
}

}  // namespace

std::string_view java_exception(const error& why) {
  if (why.code == errc::invalid_record || why.code == errc::malformed) {
    return "org.apache.kafka.connect.errors.DataException";
  }
  return why.retriable() ? "org.apache.kafka.connect.errors.RetriableException"
                         : "org.apache.kafka.connect.errors.ConnectException";
}

std::string trace_of(const error& why) {
  return fmt::format("{}: {}\n", java_exception(why), why.message);
}

result<void> error_handler::start() {
  const settings with({}, env_.config);
  retry_timeout_ms_ = with.integer("errors.retry.timeout");
  if (with.has("errors.retry.delay.max.ms")) retry_delay_max_ms_ = with.integer("errors.retry.delay.max.ms");
  tolerates_all_ = detail::trim(with.text("errors.tolerance")) == "all";
  logs_ = with.flag("errors.log.enable");
  logs_skips_ = !with.has("errors.log.enable");
  logs_records_ = with.flag("errors.log.include.messages");
  if (env_.connector->kind != abi::plugin_kind::sink) return {};
  dead_letter_topic_ = detail::trim(with.text("errors.deadletterqueue.topic.name"));
  has_context_ = with.flag("errors.deadletterqueue.context.headers.enable");
  if (dead_letter_topic_.empty()) return {};

  if (const auto there = ensure_dead_letter_topic(env_, status_, dead_letter_topic_); !there) {
    return fatal(fmt::format("the dead-letter topic {} can't be made: {}", dead_letter_topic_, there.error().message));
  }
  MOLDAU_TRY_ASSIGN(auto options, env_.worker->producer_options(env_.id, env_.config, "connector-dlq-producer-"));
  options.on_delivery = [refused = refusal_, counts = env_.counts](const client::delivery_report& report) {
    if (report.error == nullptr) return;
    counts->failed_dead_letters.fetch_add(1, std::memory_order_relaxed);
    const std::lock_guard held(refused->mutex);
    // A refused record cancels the others of its batch: report the cause.
    if (refused->why && (refused->why->code != errc::cancelled || report.error->code == errc::cancelled)) return;
    refused->why = *report.error;
    refused->offset = static_cast<std::int64_t>(report.tag);
  };
  // A full buffer is waited for in `flush`, which reports the stall and notices a stop.
  options.when_full = client::when_full::fail;
  MOLDAU_TRY_ASSIGN(producer_, client::producer::make(std::move(options)));
  return {};
}

bool error_handler::wait_to_retry(stage where, const error& why, int attempt, std::int64_t& waited_ms) {
  // A converter that can't reach its schema registry says nothing about the record, so errors.* must not skip it.
  if (where != stage::transformation && why.code == errc::network_exception) {
    env_.counts->retries.fetch_add(1, std::memory_order_relaxed);
    status_.stalled(stall::conversion, why.message);
    return env_.wishes->wait_ms(values::backoff_ms(100, attempt, 5'000));
  }
  if (retry_timeout_ms_ == 0 || (retry_timeout_ms_ > 0 && waited_ms >= retry_timeout_ms_)) return false;
  std::int64_t delay_ms = values::backoff_ms(300, attempt - 1, std::numeric_limits<std::int64_t>::max());
  if (delay_ms > retry_delay_max_ms_) {
    delay_ms = static_cast<std::int64_t>(env_.random() %
                                         static_cast<std::uint64_t>(std::max<std::int64_t>(retry_delay_max_ms_, 1)));
  }
  if (retry_timeout_ms_ > 0) delay_ms = std::min(delay_ms, retry_timeout_ms_ - waited_ms);
  waited_ms += std::max<std::int64_t>(delay_ms, 1);
  env_.counts->retries.fetch_add(1, std::memory_order_relaxed);
  status_.stalled(stall::conversion, why.message);
  return env_.wishes->wait_ms(delay_ms);
}

result<void> error_handler::give_up(stage where, std::string_view class_name, const handled_record& of,
                                    const error& why) {
  task_counts& counts = *env_.counts;
  counts.errors.fetch_add(1, std::memory_order_relaxed);
  counts.last_error_ms = env_.wall_ms();
  if (env_.wishes->is_stopping() && why.retriable()) return fail(errc::cancelled, "the task is stopping");
  // A missing setting would hit the good records too.
  if (tolerates_all_ && why.code == errc::invalid_config) {
    return fatal(explain_bad_record(where, class_name, of, why));
  }
  if (logs_) log_mistake(where, class_name, of, why);
  if (producer_ && of.original != nullptr) MOLDAU_TRY(send_dead_letter(where, class_name, of, why));
  if (!tolerates_all_) {
    return fatal(with_kafka_wording(
        explain_bad_record(where, class_name, of, why),
        fmt::format("Tolerance exceeded in error handler ({} in {})", stage_name(where), class_name)));
  }
  counts.skipped.fetch_add(1, std::memory_order_relaxed);
  if (logs_skips_)
    env_.say(severity::warning, "skipped a bad record: " + explain_bad_record(where, class_name, of, why));
  return {};
}

void error_handler::publish_skips() {
  constexpr std::chrono::seconds interval{2};
  const std::int64_t count = env_.counts->skipped.load(std::memory_order_relaxed);
  if (count == published_skips_) return;
  if (published_skips_ > 0 && env_.now() - skips_published_at_ < interval) return;
  published_skips_ = count;
  skips_published_at_ = env_.now();
  status_.set_note(note::skip_count,
                   fmt::format("The task has skipped {} bad record{} since its start", count, count == 1 ? "" : "s"));
}

void error_handler::log_mistake(stage where, std::string_view class_name, const handled_record& of, const error& why) {
  env_.counts->logged.fetch_add(1, std::memory_order_relaxed);
  std::string line = fmt::format("Error encountered in task {}. Executing stage '{}' with class '{}'", env_.id.text(),
                                 stage_name(where), class_name);
  if (logs_records_ && of.original != nullptr) {
    line += fmt::format(", where consumed record is {{topic='{}', partition={}, offset={}, timestamp={}}}", of.topic,
                        of.partition, of.original->offset.value(), of.original->timestamp_ms);
  } else if (logs_records_ && of.made != nullptr) {
    line += fmt::format(", where source record is = {{topic='{}', key={}, value={}}}", detail::view(of.made->topic),
                        values::java_text(value::borrowed(of.made->key)),
                        values::java_text(value::borrowed(of.made->content)));
  }
  env_.say(severity::error, line + ": " + why.message);
}

result<void> error_handler::send_dead_letter(stage where, std::string_view class_name, const handled_record& of,
                                             const error& why) {
  const record_view& original = *of.original;
  std::vector<header_view> headers(original.headers.begin(), original.headers.end());
  std::vector<std::pair<std::string, std::string>> context;
  if (has_context_) {
    const auto add = [&](std::string_view name, std::string text) {
      context.emplace_back("__connect.errors." + std::string(name), std::move(text));
    };
    add("topic", std::string(of.topic));
    add("partition", std::to_string(of.partition));
    add("offset", std::to_string(original.offset.value()));
    add("connector.name", env_.id.connector);
    add("task.id", std::to_string(env_.id.number));
    add("stage", std::string(stage_name(where)));
    add("class.name", std::string(class_name));
    add("exception.class.name", std::string(java_exception(why)));
    add("exception.message", env_.hide_secrets(why.message));
    add("exception.stacktrace", env_.hide_secrets(trace_of(why)));
    for (const auto& [name, text] : context) headers.push_back({name, as_bytes(text)});
  }
  client::outgoing_record out{
      .topic = dead_letter_topic_, .key = original.key, .value = original.value, .headers = headers};
  if (original.timestamp_ms >= 0) out.timestamp_ms = original.timestamp_ms;
  const auto tag = static_cast<std::uint64_t>(original.offset.value());
  auto sent = producer_->send(out, tag);
  if (!sent && sent.error().code == errc::out_of_memory) {
    MOLDAU_TRY(flush());
    sent = producer_->send(out, tag);
  }
  if (!sent) {
    env_.counts->failed_dead_letters.fetch_add(1, std::memory_order_relaxed);
    return dead_letter_refused(dead_letter_topic_, original.offset.value(), sent.error());
  }
  has_unflushed_ = true;
  env_.counts->dead_letters.fetch_add(1, std::memory_order_relaxed);
  return {};
}

result<void> error_handler::flush() {
  if (!has_unflushed_) return {};
  MOLDAU_TRY(status_.wait(producer_->flush(), stall::dead_letters, "the dead-letter topic " + dead_letter_topic_));
  const std::lock_guard held(refusal_->mutex);
  if (refusal_->why) return dead_letter_refused(dead_letter_topic_, refusal_->offset, *refusal_->why);
  has_unflushed_ = false;
  return {};
}

void error_handler::stop() {
  if (producer_) static_cast<void>(producer_->close(1'000).get());
}

}  // namespace moldau::connect
