#include "streams/runtime/restore/global_reader.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>

#include "streams/runtime/task/failures.hpp"

namespace moldau::streams {
namespace {

constexpr std::chrono::seconds global_poll_timeout{1};
/// The stores are saved and new partitions are looked for this often.
constexpr std::chrono::seconds global_upkeep_interval{10};
constexpr std::chrono::seconds global_confirmation_interval{60};

}  // namespace

result<std::unique_ptr<global_reader>> global_reader::make(thread_services with) {
  std::unique_ptr<global_reader> out(new global_reader(std::move(with)));
  thread_services& own = out->with_;
  MOLDAU_TRY_ASSIGN(out->consumer_, client::consumer::make(own.clients.global_consumer));
  MOLDAU_TRY_ASSIGN(out->sender_,
                    sender::make(own.clients.producer, own.home, own.options, own.counts.records, [] { return true; }));
  return out;
}

state_store* global_reader::find(std::string_view name) {
  for (const auto& [number, each] : tasks_) {
    if (state_store* found = each->find_store(name)) return found;
  }
  return nullptr;
}

on_error global_reader::decide(const failed_record& record) {
  return ask_handler(with_.options, record, with_.counts.records);
}

rt::task<result<std::vector<topic_partition>>> global_reader::list_partitions() {
  std::vector<topic_partition> all;
  for (const auto& entry : with_.plan.global_inputs) {
    MOLDAU_CO_TRY_ASSIGN(const auto partitions,
                         co_await consumer_->partitions_of(entry.first).stopped_by(stopping_.get_token()));
    for (const partition_id each : partitions) all.push_back({entry.first, each});
  }
  co_return all;
}

rt::task<result<void>> global_reader::assign_partitions() {
  MOLDAU_CO_TRY_ASSIGN(std::vector<topic_partition> all, co_await list_partitions());
  if (all.size() <= partitions_.size()) co_return result<void>();
  for (const topic_partition& each : all) state_.advance(each, offset(0));
  // Partitions that are assigned already go on where they are.
  MOLDAU_CO_TRY(co_await consumer_->assign(all).stopped_by(stopping_.get_token()));
  partitions_ = std::move(all);
  co_return result<void>();
}

rt::task<result<void>> global_reader::describe_topics(client::admin& admin, global_state::topic_facts& into) {
  std::vector<std::string> topics;
  std::vector<client::config_resource> resources;
  for (const auto& entry : with_.plan.global_inputs) {
    topics.push_back(entry.first);
    resources.push_back({.name = entry.first});
  }
  MOLDAU_CO_TRY_ASSIGN(const auto described, co_await admin.describe_topics(topics).stopped_by(stopping_.get_token()));
  MOLDAU_CO_TRY_ASSIGN(const auto configs,
                       co_await admin.describe_configs(resources).stopped_by(stopping_.get_token()));
  for (auto& [partition, facts] : into) {
    const auto& topic = described.at(partition.topic);
    if (!topic) co_return fail(topic.error().code, fmt::format("topic {}: {}", partition.topic, topic.error().message));
    facts.id = topic->id;
    facts.tombstone_retention_ms = tombstone_retention_of(configs.at({.name = partition.topic}));
  }
  co_return result<void>();
}

rt::task<result<global_state::topic_facts>> global_reader::inspect_topics() {
  MOLDAU_CO_TRY_ASSIGN(partitions_, co_await list_partitions());
  const std::stop_token stop = stopping_.get_token();
  MOLDAU_CO_TRY_ASSIGN(const auto begins, co_await consumer_->beginning_offsets(partitions_).stopped_by(stop));
  MOLDAU_CO_TRY_ASSIGN(const auto ends, co_await consumer_->end_offsets(partitions_).stopped_by(stop));
  global_state::topic_facts out;
  for (const topic_partition& each : partitions_) {
    out[each] = {.begin = begins.at(each).value(), .end = ends.at(each).value()};
  }
  if (!global_state::needs_disk(with_.plan.parts())) co_return out;
  MOLDAU_CO_TRY_ASSIGN(client::admin admin, client::admin::make(with_.clients.admin));
  const result<void> described = co_await describe_topics(admin, out);
  static_cast<void>(co_await admin.close());
  MOLDAU_CO_TRY(described);
  co_return out;
}

rt::task<result<void>> global_reader::open_stores() {
  MOLDAU_CO_TRY_ASSIGN(const global_state::topic_facts facts, co_await inspect_topics());
  state_.open(facts);
  for (std::size_t number = 0; number < with_.plan.groups.size(); ++number) {
    if (!with_.plan.groups[number].is_global) continue;
    const task_id id{.subtopology = static_cast<std::int32_t>(number)};
    auto& made = tasks_[number] = std::make_unique<task>(id, with_.plan.parts(), with_.plan.groups[number],
                                                         static_cast<task_surroundings&>(*this));
    made->start();
    if (made->failure()) co_return std::unexpected(*made->failure());
  }
  for (const topic_partition& each : partitions_) read_until_[each] = state_.position_of(each);
  co_return co_await consumer_->assign(read_until_).stopped_by(stopping_.get_token());
}

rt::task<result<void>> global_reader::catch_up() {
  MOLDAU_CO_TRY(co_await open_stores());
  const std::int64_t began_ms = with_.home.wall_ms();
  MOLDAU_CO_TRY_ASSIGN(const auto ends, co_await consumer_->end_offsets(partitions_));
  for (const auto& end : ends) {
    offset reached = no_offset;
    rt::time_point progress_at = with_.home.now();
    while (!stopping_.stop_requested()) {
      MOLDAU_CO_TRY_ASSIGN(const offset position, co_await consumer_->position(end.first));
      if (position >= end.second) break;
      if (std::exchange(reached, position) != position) progress_at = with_.home.now();
      MOLDAU_CO_TRY(co_await read());
      if (with_.home.now() - progress_at >
              std::chrono::milliseconds(with_.options.task_timeout_ms) + global_poll_timeout &&
          (co_await consumer_->position(end.first)) == position) {
        co_return fail(errc::timed_out,
                       fmt::format("the global table in {} can't be read within task.timeout.ms", end.first.topic));
      }
    }
  }
  if (!stopping_.stop_requested()) {
    for (const topic_partition& each : partitions_) state_.mark_in_sync(each, began_ms);
  }
  co_return state_.save();
}

rt::task<result<void>> global_reader::run() {
  rt::time_point next_check = with_.home.now() + global_upkeep_interval;
  rt::time_point next_confirmation = with_.home.now() + global_confirmation_interval;
  while (!stopping_.stop_requested()) {
    MOLDAU_CO_TRY(co_await read());
    warn_of_late_rows();
    if (with_.home.now() < next_check) continue;
    if (with_.home.now() >= next_confirmation && global_state::needs_disk(with_.plan.parts())) {
      co_await confirm_ends();
      next_confirmation = with_.home.now() + global_confirmation_interval;
    }
    MOLDAU_CO_TRY(state_.save());
    const result<void> assigned = co_await assign_partitions();
    if (!assigned && !stopping_.stop_requested()) {
      with_.warn("the global tables may be out of date: {}", assigned.error().message);
    }
    next_check = with_.home.now() + global_upkeep_interval;
  }
  co_return state_.save();
}

void global_reader::warn_of_late_rows() {
  for (const std::string& warning :
       with_.late.take_warnings(with_.home.now(), /*has_watermarks=*/true, stopping_.stop_requested()))
    with_.warn("{}", warning);
}

rt::task<void> global_reader::confirm_ends() {
  const std::int64_t asked_ms = with_.home.wall_ms();
  const auto ends =
      co_await consumer_->end_offsets(partitions_).within(global_poll_timeout).stopped_by(stopping_.get_token());
  if (!ends) co_return;
  for (const auto& [partition, end] : *ends) {
    if (state_.position_of(partition) >= end) state_.mark_in_sync(partition, asked_ms);
  }
}

result<void> global_reader::apply(const client::record_batch& batch) {
  const topic_partition partition{batch.topic(), batch.partition()};
  const offset expected = state_.position_of(partition);
  if (expected > offset(0) && batch.log_start_offset() > expected) {
    with_.warn(
        "{}-{} lost the records from offset {} on before they were read, so its global table may keep deleted "
        "rows until the next start",
        partition.topic, partition.partition.value(), expected.value());
    state_.invalidate();
  }
  if (batch.size() > 0) {
    MOLDAU_TRY(check_not_rewound(partition, batch.records().front().offset));
    read_until_[partition] = batch.records().back().offset + 1;
  }
  const task_input& input = with_.plan.global_inputs.find(batch.topic())->second;
  task& into = *tasks_.at(input.subtopology);
  for (const record_view& record : batch) into.process(input.topic, batch.partition(), record);
  if (into.failure()) return std::unexpected(*into.failure());
  state_.advance(partition, batch.next_offset());
  return {};
}

rt::task<result<void>> global_reader::read() {
  const auto polled = co_await consumer_->poll(global_poll_timeout);
  if (!polled) {
    if (!is_transient_read_error(polled.error())) co_return std::unexpected(polled.error());
    with_.warn("the global tables can't be read at the moment: {}", polled.error().message);
    co_await with_.home.sleep_for(global_poll_timeout);
    co_return result<void>();
  }
  for (const client::record_batch& batch : polled->batches) {
    MOLDAU_CO_TRY(apply(batch));
    if (!state_.is_memory_short()) continue;
    // No position is saved before the dead letters below it are written.
    MOLDAU_CO_TRY(co_await sender_->flush());
    MOLDAU_CO_TRY(state_.save());
  }
  for (const topic_partition& partition : polled->ends) {
    const auto position = co_await consumer_->position(partition).stopped_by(stopping_.get_token());
    if (!position) continue;
    MOLDAU_CO_TRY(check_not_rewound(partition, *position));
    // Past the markers of transactions.
    state_.advance(partition, *position);
  }
  // If a dead letter can't be written, the application stops; its next start reads the record again.
  MOLDAU_CO_TRY(co_await sender_->flush());
  with_.board.set_counts(with_.number, with_.counts);
  co_return state_.check_failure();
}

result<void> global_reader::check_not_rewound(const topic_partition& partition, offset position) {
  const auto known = read_until_.find(partition);
  if (known == read_until_.end() || position >= known->second) return {};
  state_.invalidate();
  MOLDAU_TRY(state_.save());
  return fail(errc::offset_out_of_range,
              fmt::format("{}-{} was created again or truncated, so its global table has rows that the topic lacks: "
                          "start the application again to read it anew",
                          partition.topic, partition.partition.value()));
}

void global_reader::stop() {
  if (stopping_.request_stop()) consumer_->wakeup();
}

rt::task<void> global_reader::close() {
  stopping_.request_stop();
  static_cast<void>(co_await consumer_->close());
  co_await sender_->close(1);
}

}  // namespace moldau::streams
