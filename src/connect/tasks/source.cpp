#include "connect/tasks/source.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "connect/converters/json_converter.hpp"
#include "connect/tasks/captured_topic.hpp"
#include "connect/tasks/topic_rules.hpp"
#include "core/values/common_settings.hpp"
#include "core/values/copy_marks.hpp"

namespace moldau::connect {
namespace {

constexpr std::chrono::seconds produce_stall_threshold{5};

/// Whether a send failed because of the record itself. Only these may be skipped: a missing right or an outage would
/// hit good records too.
bool is_bad_record(const error& why) {
  switch (why.code) {
    case errc::message_too_large:
    case errc::record_list_too_large:
    case errc::invalid_record:
    case errc::invalid_timestamp:
    case errc::invalid_topic_exception:
    case errc::invalid_argument:
      return true;
    default:
      return false;
  }
}

error with_size_advice(error why, std::string_view topic) {
  if (why.code != errc::message_too_large && why.code != errc::record_list_too_large) return why;
  why.message += fmt::format(
      ". To send it, raise both producer.override.max.request.size of the connector and max.message.bytes of the "
      "topic {}",
      topic);
  return why;
}

bool holds_truncation(const abi::record& made) {
  const value& content = value::borrowed(made.content);
  return content.kind() == value_kind::structure && content.type().name().ends_with(".Envelope") &&
         values::is_truncation(value::borrowed(made.key), content);
}

/// A compacted topic needs a key. These bytes are read as null.
bytes_view truncation_key(const named_converter& keys) {
  const auto* const json = dynamic_cast<const json_converter*>(keys.by.get());
  return as_bytes(std::string_view(json != nullptr && json->has_schemas() ? R"({"schema":null,"payload":null})" : ""));
}

bool writes_readable_json(const named_converter& converter) {
  const auto* const json = dynamic_cast<const json_converter*>(converter.by.get());
  return json != nullptr && json->writes_typed_values();
}

}  // namespace

std::uint64_t sent_records::next_tag(const value& partition) {
  if (open_ && (open_->records == group_records || open_->kept || open_->partition != partition)) end_group();
  if (!open_) open_ = std::make_unique<group>(partition);
  return reinterpret_cast<std::uintptr_t>(open_.get());
}

void sent_records::add(const value& offset, std::optional<record> kept) {
  ++open_->records;
  if (!offset.is_null()) open_->offset = offset;
  open_->kept = std::move(kept);
}

void sent_records::add_dropped(const value& partition, const value& offset, std::optional<record> kept) {
  static_cast<void>(next_tag(partition));
  add(offset, std::move(kept));
  open_->arrived.fetch_add(1, std::memory_order_release);
}

void sent_records::add_checkpoint(const value& partition, const value& offset) {
  end_group();
  open_ = std::make_unique<group>(partition, offset);
  end_group();
}

bool sent_records::have_all_arrived() {
  const std::lock_guard held(mutex_);
  pop_arrived();
  return groups_.empty();
}

void sent_records::end_group() {
  if (!open_) return;
  const std::lock_guard held(mutex_);
  groups_.push_back(std::move(open_));
  pop_arrived();
}

void sent_records::arrived(std::uint64_t tag, std::int32_t partition, std::int64_t offset) {
  group& of = *reinterpret_cast<group*>(static_cast<std::uintptr_t>(tag));  // NOLINT(performance-no-int-to-ptr)
  of.sent_to = partition;
  of.sent_at = offset;
  of.arrived.fetch_add(1, std::memory_order_release);
}

void sent_records::pop_arrived() {
  for (; !groups_.empty() && groups_.front()->arrived.load(std::memory_order_acquire) == groups_.front()->records;
       groups_.pop_front()) {
    group& one = *groups_.front();
    if (one.kept) delivered_.push_back({*std::move(one.kept), one.sent_to, one.sent_at});
    if (one.partition.is_null() || one.offset.is_null()) continue;
    const auto same = std::ranges::find(safe_, one.partition, &std::pair<value, value>::first);
    if (same != safe_.end()) {
      same->second = std::move(one.offset);
    } else {
      safe_.emplace_back(std::move(one.partition), std::move(one.offset));
    }
  }
}

std::vector<std::pair<value, value>> sent_records::take_safe() {
  const std::lock_guard held(mutex_);
  pop_arrived();
  return std::exchange(safe_, {});
}

std::vector<sent_records::delivery> sent_records::take_delivered() {
  const std::lock_guard held(mutex_);
  pop_arrived();
  return std::exchange(delivered_, {});
}

source_runner::source_runner(environment in, source_offsets stored)
    : env_(std::move(in)), stored_(std::move(stored)), status_(env_), errors_(env_, status_) {
  if (env_.admit) transactions_.emplace(env_, status_, stored_);
  host_ = {.self = this,
           .log =
               [](void* self, std::int32_t how, abi::text line) {
                 const environment& env = static_cast<source_runner*>(self)->env_;
                 env.say(static_cast<severity>(std::clamp(how, 0, 3)), detail::view(line));
               },
           .is_stopping = [](void* self) -> std::int32_t {
             return static_cast<source_runner*>(self)->env_.wishes->is_stopping() ? 1 : 0;
           },
           .wait = [](void* self, std::int64_t time_ms) -> std::int32_t {
             return static_cast<source_runner*>(self)->env_.wishes->wait_ms(time_ms) ? 1 : 0;
           },
           .request_reconfiguration = [](void*) {},
           .fail = [](void*, std::int32_t, abi::text) {},
           .stored_offset =
               [](void* self, const abi::value* partition) {
                 auto& runner = *static_cast<source_runner*>(self);
                 const value& which = value::borrowed(*partition);
                 if (runner.status_.take_report(which) || runner.capture_commits_.take_report(which))
                   return abi::value{};
                 return (runner.transactions_ ? runner.transactions_->find(which) : runner.stored_.find(which)).share();
               },
           .pause = [](void*, abi::text, std::int32_t) {},
           .resume = [](void*, abi::text, std::int32_t) {},
           .seek = [](void*, const abi::partition_offset*) {},
           .retry_after = [](void*, std::int64_t) {},
           .request_commit = [](void*) {},
           .report = [](void*, const abi::record*, std::int32_t, abi::text) { return abi::outcome{}; },
           .transactions =
               [](void* self) {
                 const auto& all = static_cast<source_runner*>(self)->transactions_;
                 if (!all) return abi::transaction_mode::none;
                 return all->is_ended_by_task() ? abi::transaction_mode::task : abi::transaction_mode::worker;
               },
           .end_transaction =
               [](void* self, std::int32_t commit, std::int64_t record_index) {
                 auto& all = static_cast<source_runner*>(self)->transactions_;
                 if (all) all->request(commit != 0 ? transaction_end::commit : transaction_end::abort, record_index);
               }};
}

void source_runner::run() {
  const result<void> done = go();
  if (transactions_) transactions_->drop();
  // Retries of the last records go on while there is time; whoever waits for the task sees to that.
  if (producer_) static_cast<void>(producer_->close(env_.worker->integer("task.shutdown.graceful.timeout.ms")).get());
  if (task_) {
    report_deliveries();
    task_->stop();
  }
  errors_.stop();
  if (!done && !env_.wishes->is_stopping()) env_.tell(task_state::failed, trace_of(done.error()));
}

result<void> source_runner::open_producer() {
  MOLDAU_TRY_ASSIGN(auto options, env_.worker->producer_options(env_.id, env_.config, "connector-producer-"));
  options.on_delivery = [this](const client::delivery_report& report) { take_report(report); };
  // `hand_over` waits for room itself, so that it can report a stall and notice a stop.
  options.when_full = client::when_full::fail;
  if (transactions_) transactions_->configure(options);
  MOLDAU_TRY_ASSIGN(producer_, client::producer::make(std::move(options)));
  return transactions_ ? transactions_->start(*producer_) : result<void>();
}

result<void> source_runner::open() {
  MOLDAU_TRY(errors_.start());
  MOLDAU_TRY(open_producer());
  // With transactions, the offsets can be read only after the producer has fenced its predecessor.
  MOLDAU_TRY(apply_kept_settings(env_, status_, !stored_.all().empty()));
  MOLDAU_TRY_ASSIGN(chain_, transform_chain::make(*env_.known, env_.config));
  MOLDAU_TRY_ASSIGN(key_, make_converter(env_, "key.converter"));
  MOLDAU_TRY_ASSIGN(value_, make_converter(env_, "value.converter"));
  MOLDAU_TRY_ASSIGN(header_, make_converter(env_, "header.converter"));
  const settings with({}, env_.config);
  describes_keys_ = values::common::is_on(with, values::common::type_headers) && writes_readable_json(key_);
  describes_values_ = values::common::is_on(with, values::common::type_headers) && writes_readable_json(value_);
  has_iso_times_ = with.flag(values::common::iso_times);
  // Some sources have a dead-letter topic of their own. A record that Kafka refuses can't reach it, so it isn't
  // skipped.
  for (const config_key& key : env_.connector->definition()) {
    if (key.name.ends_with("errors.deadletterqueue.topic.name") && !detail::trim(with.text(key.name)).empty()) {
      has_dead_letter_topic_ = true;
    }
  }
  tolerates_sends_ = detail::trim(with.text("errors.tolerance")) == "all" && !has_dead_letter_topic_;
  topic_notes_.start(!stored_.all().empty());
  return start_task();
}

result<void> source_runner::start_task() {
  capture_commits_.reset();
  const auto attempt = [this]() -> result<void> {
    task_ = env_.connector->make_task();
    if (!task_) return fatal("the plug-in couldn't make a task");
    return task_->start(env_.config, host_);
  };
  return status_.retry_outage(attempt, [this] { task_->stop(); });
}

void source_runner::take_report(const client::delivery_report& report) {
  if (report.tag == source_transactions::offset_tag) return;
  if (report.error == nullptr) {
    env_.counts->written.fetch_add(1, std::memory_order_relaxed);
    return sent_records::arrived(report.tag, report.partition.value(), report.offset.value());
  }
  failed_sends_.fetch_add(1, std::memory_order_relaxed);
  if (report.error->code != errc::cancelled) env_.counts->errors.fetch_add(1, std::memory_order_relaxed);
  // The transaction knows of the failure, and can't commit.
  if (transactions_) return sent_records::arrived(report.tag, -1, -1);
  if (tolerates_sends_ && is_bad_record(*report.error)) {
    env_.counts->skipped.fetch_add(1, std::memory_order_relaxed);
    env_.say(severity::warning,
             fmt::format("skipped a record that topic {} refused: {}", report.topic, report.error->message));
    return sent_records::arrived(report.tag, -1, -1);
  }
  // Its offset, and those behind it, are never safe: a restart reads it again.
  const std::lock_guard held(failure_mutex_);
  if (!failure_) failure_ = with_size_advice(*report.error, report.topic);
  has_failed_ = true;
}

result<void> source_runner::go() {
  MOLDAU_TRY(open());
  while (!env_.wishes->is_stopping()) {
    const bool shall_pause = env_.wishes->wanted() == control::wish::pause;
    if (shall_pause && transactions_) {
      // An open transaction would hold back all readers of its topics, and time out.
      const result<bool> is_finished = finish_transaction();
      if (!is_finished) MOLDAU_TRY(recover(is_finished.error()));
      if (is_finished && !*is_finished) MOLDAU_TRY(rewind());
    }
    status_.set_paused(shall_pause);
    if (shall_pause) {
      env_.wishes->wait_while_paused();
      continue;
    }
    if (const result<void> done = turn(); !done) MOLDAU_TRY(recover(done.error()));
  }
  if (transactions_) MOLDAU_TRY(finish_transaction());
  return {};
}

void source_runner::report_deliveries() {
  if (!task_->hears_of_deliveries()) return;
  for (const auto& one : transactions_ ? std::exchange(committed_, {}) : sent_.take_delivered()) {
    task_->delivered(one.which, one.partition, one.offset);
  }
}

void source_runner::check_progress() {
  const std::int64_t settled = env_.counts->written + failed_sends_;
  const auto now = env_.now();
  const bool was_idle = std::exchange(had_none_in_flight_, settled == sent_count_);
  if (std::exchange(settled_count_, settled) != settled || was_idle) {
    progress_at_ = now;
    status_.recovered(stall::flush);
  } else if (now - progress_at_ >= produce_stall_threshold) {
    status_.stalled(stall::flush, "waiting for the brokers to acknowledge records");
  }
}

result<void> source_runner::turn() {
  if (has_failed_) {
    const std::lock_guard held(failure_mutex_);
    return fatal(fmt::format("Unrecoverable exception from producer send callback: {}", failure_->message));
  }
  report_deliveries();
  check_progress();
  if (env_.wishes->commit_is_due.exchange(false)) {
    // The offsets are stored already, and the next commit covers this one.
    const auto done = task_->commit();
    if (!done && !done.error().retriable()) return done;
    if (!done) env_.say(severity::warning, "will commit again later: " + done.error().message);
  }
  poll_result_ = {};
  polled_ = poll_index_ = 0;
  const abi::record_sink to{this, [](void* self, const abi::record* one) {
                              auto& runner = *static_cast<source_runner*>(self);
                              ++runner.polled_;
                              if (runner.chain_->wants_batches()) {
                                runner.untransformed_.push_back(detail::to_record(*one));
                              } else if (runner.poll_result_) {
                                runner.poll_result_ = runner.take_record(*one);
                              }
                            }};
  const auto got = task_->poll(to);
  if (!untransformed_.empty()) poll_result_ = take_batch();
  untransformed_.clear();
  sent_.end_group();
  task_counts& counts = *env_.counts;
  counts.read.fetch_add(polled_, std::memory_order_relaxed);
  counts.in_flight = sent_count_ - counts.written - failed_sends_;
  MOLDAU_TRY(poll_result_);
  errors_.publish_skips();
  value_.report_encoded_decimals(status_);
  if (transactions_) {
    MOLDAU_TRY(after_poll(got.has_value()));
  } else if (std::exchange(has_checkpoints_, false)) {
    store_checkpoints();
  }
  if (!is_poll_cut_) capture_commits_.after_poll(*producer_, !transactions_ || !transactions_->is_open());
  if (!got) {
    if (!got.error().retriable()) return got;
    if (std::exchange(last_poll_error_, got.error().message) != got.error().message) {
      env_.say(severity::warning, "will poll again: " + got.error().message);
    }
    status_.stalled(stall::plugin, got.error().message);
    static_cast<void>(env_.wishes->wait_ms(100));
  } else {
    last_poll_error_.clear();
    status_.recovered(stall::plugin);
    topic_notes_.update();
  }
  return {};
}

result<void> source_runner::take_batch() {
  const std::vector<detail::lent_record> originals(untransformed_.begin(), untransformed_.end());
  std::vector<chained_record> records(originals.size());
  for (std::size_t i = 0; i < records.size(); ++i) {
    records[i].original.made = &originals[i].raw();
    if (!is_checkpoint(originals[i].raw())) records[i].content = untransformed_[i];
  }
  MOLDAU_TRY(chain_->apply_all(records, errors_));
  for (const chained_record& one : records) MOLDAU_TRY(take_record(*one.original.made, &one));
  return {};
}

result<void> source_runner::take_record(const abi::record& made, const chained_record* transformed) {
  // What isn't sent by then was never read: its offset isn't stored.
  if (env_.wishes->is_stopping()) is_poll_cut_ = true;
  if (is_poll_cut_) return {};
  capture_commits_.before_record(*producer_);
  if (!transactions_) return send(made, transformed);
  if (poll_index_ == 0) transactions_->take_requests();
  MOLDAU_TRY(transactions_->add(value::borrowed(made.source_partition), value::borrowed(made.source_offset)));
  MOLDAU_TRY(send(made, transformed));
  const std::optional<transaction_end> wanted = transactions_->request_after(poll_index_++);
  return wanted && !is_poll_cut_ ? end_transaction(*wanted) : result<void>();
}

void source_runner::store_checkpoints() {
  const auto wait = [this] { return !has_failed_ && env_.wishes->wait_ms(5); };
  while (!sent_.have_all_arrived()) {
    check_progress();
    if (!wait()) return;
  }
  const auto is_done = std::make_shared<std::atomic<bool>>(false);
  env_.store_offsets(is_done);
  while (!*is_done) {
    if (!wait()) return;
  }
}

bool source_runner::is_checkpoint(const abi::record& made) {
  return made.topic.size == 0 && value::borrowed(made.key).is_null() && value::borrowed(made.content).is_null() &&
         !value::borrowed(made.source_offset).is_null();
}

result<void> source_runner::send(const abi::record& made, const chained_record* transformed) {
  if (is_checkpoint(made)) {
    sent_.add_checkpoint(value::borrowed(made.source_partition), value::borrowed(made.source_offset));
    has_checkpoints_ = true;
    --polled_;
    return {};
  }
  if (chain_->empty()) return convert_and_send(made, made);
  MOLDAU_TRY_ASSIGN(const auto changed, transformed != nullptr
                                            ? transformed->content
                                            : chain_->apply(detail::to_record(made), errors_, {.made = &made}));
  if (changed) return convert_and_send(detail::lent_record(*changed).raw(), made);
  drop(made);
  return {};
}

result<void> source_runner::convert_and_send(const abi::record& one, const abi::record& made) {
  const std::string_view topic = detail::view(one.topic);
  const handled_record which{.made = &made};
  MOLDAU_TRY_ASSIGN(const auto key, errors_.run(stage::key_converter, key_.class_name, which, [&] {
    return key_.convert(topic, schema::borrowed(one.key_type), value::borrowed(one.key));
  }));
  MOLDAU_TRY_ASSIGN(const auto content, errors_.run(stage::value_converter, value_.class_name, which, [&] {
    return value_.convert(topic, schema::borrowed(one.value_type), value::borrowed(one.content));
  }));
  bool is_complete = key && content;
  if (is_complete && one.header_count > 0) {
    MOLDAU_TRY_ASSIGN(is_complete, convert_headers(one, which));
  }
  if (!is_complete) {
    drop(made);
    return {};
  }
  client::outgoing_record out{.topic = topic, .key = *key, .value = *content};
  if (one.header_count == 0) headers_.clear();
  if (describes_keys_ || describes_values_) add_type_header(one);
  out.headers = headers_;
  if (one.timestamp_ms >= 0) {
    out.timestamp_ms = one.timestamp_ms;
    topic_notes_.add_timestamp(topic, one.timestamp_ms);
  }
  if (one.partition >= 0) out.partition = partition_id(one.partition);
  if (!topics_.contains(topic)) MOLDAU_TRY(prepare_topic(one, made));
  if (!out.key && holds_truncation(made) && topic_notes_.is_compacted(topic)) out.key = truncation_key(key_);
  return hand_over(out, made);
}

result<bool> source_runner::convert_headers(const abi::record& one, const handled_record& which) {
  headers_.clear();
  header_bytes_.clear();
  for (std::uint64_t i = 0; i < one.header_count; ++i) {
    const abi::header& each = one.headers[i];
    MOLDAU_TRY_ASSIGN(auto bytes, errors_.run(stage::header_converter, header_.class_name, which, [&] {
      return header_.by->to_bytes(detail::view(one.topic), schema::borrowed(each.type), value::borrowed(each.content));
    }));
    if (!bytes) return false;
    headers_.push_back({detail::view(each.name), std::nullopt});
    if (*bytes) headers_.back().value = header_bytes_.emplace_back(**std::move(bytes)).view();
  }
  return true;
}

void source_runner::add_type_header(const abi::record& one) {
  const schema none;
  const bool has_content = describes_values_ && !value::borrowed(one.content).is_null();
  const std::string_view text = types_.describe(describes_keys_ ? schema::borrowed(one.key_type) : none,
                                                has_content ? schema::borrowed(one.value_type) : none, has_iso_times_);
  if (!text.empty()) headers_.push_back({type_header_name, as_bytes(text)});
}

void source_runner::drop(const abi::record& made) {
  if (holds_truncation(made)) {
    const std::string_view topic = detail::view(made.topic);
    status_.warn(
        fmt::format("truncation of {}", topic),
        fmt::format("The table of {} was truncated, but its copies keep their earlier rows, because a transform has "
                    "dropped that record. Delete them yourself",
                    topic));
  }
  std::optional<record> kept;
  if (task_->hears_of_deliveries()) kept = detail::to_record(made);
  sent_.add_dropped(value::borrowed(made.source_partition), value::borrowed(made.source_offset), std::move(kept));
}

result<void> source_runner::prepare_topic(const abi::record& one, const abi::record& made) {
  const std::string name(detail::view(one.topic));
  if (env_.worker->flag("topic.creation.enable")) {
    MOLDAU_TRY_ASSIGN(const auto wanted, topic_to_make(env_.config, name));
    if (!create_captured_topic(env_, status_, wanted.value_or(client::new_topic{.name = name}), one, made) && wanted) {
      if (const auto there = ensure_topic(env_, status_, *wanted); !there) {
        return fatal(fmt::format("topic {} can't be made: {}", name, there.error().message));
      }
    }
  }
  topics_.insert(name);
  capture_commits_.note_route(detail::view(made.topic), name);
  env_.tell_topic(name);
  return {};
}

result<void> source_runner::hand_over(const client::outgoing_record& out, const abi::record& made) {
  while (true) {
    const auto sent = producer_->send(out, sent_.next_tag(value::borrowed(made.source_partition)));
    if (sent) {
      ++sent_count_;
      std::optional<record> kept;
      if (task_->hears_of_deliveries()) kept = detail::to_record(made);
      sent_.add(value::borrowed(made.source_offset), std::move(kept));
      return {};
    }
    // The error may be an earlier record's, so this one must not be skipped for it.
    if (transactions_) MOLDAU_TRY(transactions_->status());
    if (sent.error().code == errc::out_of_memory) {
      // Its timeout only ends this round.
      static_cast<void>(status_.wait(producer_->wait_for_room(out), stall::brokers, "the brokers to take records"));
      is_poll_cut_ = env_.wishes->is_stopping();
      if (is_poll_cut_) return {};
      continue;
    }
    if (sent.error().retriable()) {
      is_poll_cut_ = !env_.wishes->wait_ms(100);
      if (is_poll_cut_) return {};
      continue;
    }
    if (!is_bad_record(sent.error())) {
      return fatal(fmt::format("a record can't be sent to topic {}: {}", out.topic, sent.error().message));
    }
    if (has_dead_letter_topic_) {
      return fatal(fmt::format("a record can't be sent to topic {}, and so can't become a dead letter either: {}",
                               out.topic, sent.error().message));
    }
    MOLDAU_TRY(errors_.give_up(stage::produce, "org.apache.kafka.clients.producer.KafkaProducer", {.made = &made},
                               with_size_advice(sent.error(), out.topic)));
    env_.say(severity::warning,
             fmt::format("skipped a record that can't be sent to topic {}: {}", out.topic, sent.error().message));
    drop(made);
    return {};
  }
}

}  // namespace moldau::connect
