#include "moldau/streams/application.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdio>
#include <deque>
#include <span>
#include <thread>
#include <utility>

#include "core/rt/spawn.hpp"
#include "moldau/client/admin.hpp"
#include "streams/operators/join_lookups.hpp"
#include "streams/runtime/application/application_impl.hpp"
#include "streams/runtime/application/host_and_port.hpp"
#include "streams/runtime/checks/abandoned_topics.hpp"
#include "streams/runtime/task/failures.hpp"
#include "streams/runtime/topics/internal_topics.hpp"
#include "streams/runtime/topics/stored_layout.hpp"
#include "streams/topology/serde_topics.hpp"
#include "streams/topology/step_names.hpp"

namespace moldau::streams {
namespace {

using client::log_severity;

constexpr std::size_t state_memory_min_bytes = std::size_t{8} << 20U;
/// Longer times would overflow a clock that counts nanoseconds. It is a hundred years.
constexpr std::int64_t interval_max_ms = std::int64_t{100} * 365 * 86'400'000;
/// A broker may learn of a new topic some time after its creation was acknowledged.
constexpr std::chrono::seconds new_topic_timeout{10};
/// A thread that is fenced more often within this time stops the application.
constexpr std::size_t fencings_max = 2;
constexpr std::chrono::minutes fencing_memory{10};
/// An application that is still open at exit gets this long to commit.
constexpr std::chrono::seconds exit_close_timeout{30};

result<void> check_options(const application_options& options) {
  const auto is_name = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '.' || c == '_' ||
           c == '-';
  };
  std::vector<std::string_view> mistakes;
  const auto need = [&](bool holds, std::string_view otherwise) {
    if (!holds) mistakes.push_back(otherwise);
  };
  need(!options.application_id.empty() && std::ranges::all_of(options.application_id, is_name),
       "application_id is needed, of letters, digits, '.', '_' and '-': the names of topics begin with it");
  need(options.threads > 0, "threads must be above 0");
  need(options.commit_interval_ms >= 0 || options.commit_interval_ms == default_commit_interval,
       "commit_interval_ms can't be below 0");
  need(options.state_cleanup_delay_ms >= 0, "state_cleanup_delay_ms can't be below 0");
  need(options.changelog_extra_retention_ms >= 0, "changelog_extra_retention_ms can't be below 0");
  need(options.purge_interval_ms >= 0, "purge_interval_ms can't be below 0");
  need(options.poll_ms >= 0, "poll_ms can't be below 0");
  need(options.state_memory_bytes >= state_memory_min_bytes, "state_memory_bytes must be 8 MiB at least");
  need(options.application_server.empty() || is_host_and_port(options.application_server),
       "application_server must be host:port, with a port from 1 to 65535");
  need(options.acceptable_recovery_lag >= 0, "acceptable_recovery_lag can't be below 0");
  need(options.warmup_replicas_max > 0, "warmup_replicas_max must be above 0");
  need(options.probing_rebalance_interval_ms >= 60'000, "probing_rebalance_interval_ms must be 60000 at least");
  if (mistakes.empty()) return {};
  return fail(errc::invalid_argument, fmt::format("{}", fmt::join(mistakes, "\n")));
}

result<client_settings> settle_and_check_clients(const application_options& options) {
  MOLDAU_TRY_ASSIGN(client_settings clients, settle_clients(options));
  client::producer_options producer = clients.producer;
  MOLDAU_TRY(producer.validate());
  if (options.guarantee != guarantee::exactly_once) return clients;
  producer.transactional_id = options.application_id;
  if (const result<void> valid = producer.validate(); !valid)
    return fail(valid.error().code, valid.error().message + at_least_once_remedy);
  return clients;
}

void fill_error_policies(application_options& options) {
  for (error_policy* each : {&options.on_read_error, &options.on_processing_error, &options.on_write_error}) {
    if (!each->is_set()) *each = options.on_bad_record;
    if (each->fixed() == on_error::dead_letter && options.dead_letter_topic.empty())
      options.dead_letter_topic = default_dead_letter_topic(options);
  }
}

void fill_defaults(const topology_parts& parts, application_options& options) {
  options.commit_interval_ms = commit_interval_of(options);
  fill_error_policies(options);
  client::client_options& client = options.client;
  if (!options.bootstrap_servers.empty()) client.bootstrap_servers = options.bootstrap_servers;
  // So that brokers' logs and quotas tell applications apart.
  if (client.client_id == client::client_options().client_id) client.client_id = options.application_id;
  for (std::int64_t* each :
       {&options.commit_interval_ms, &options.state_cleanup_delay_ms, &options.purge_interval_ms, &options.poll_ms,
        &options.task_idle_max_ms, &options.task_timeout_ms, &options.probing_rebalance_interval_ms}) {
    *each = std::min(*each, interval_max_ms);
  }
  const bool is_real = client.world.is_real();
  client.log = [given = std::move(client.log), is_real, id = options.application_id,
                steps = std::make_shared<const step_descriptions>(describe_steps(parts))](log_severity severity,
                                                                                          std::string_view message) {
    const std::string line = explain_step_names(*steps, message);
    std::string failure;
    try {
      if (given) return given(severity, line);
    } catch (...) {
      failure = fmt::format(" (the log function failed: {})", current_exception_text());
    }
    if (!is_real || severity < log_severity::warn) return;
    const std::string text =
        fmt::format("{} {}: {}{}\n", severity == log_severity::warn ? "WARN" : "ERROR", id, line, failure);
    static_cast<void>(std::fwrite(text.data(), 1, text.size(), stderr));
  };
  if (is_real && !client.thread) client.thread = client::io_thread::start(client.log);
}

/// A flush or a burst gets a quarter of the time after which the transaction or the membership would end.
template <typename Timer>
Timer make_work_timer(const application_options& options, const client_settings& clients, rt::world& home) {
  std::int64_t timeout_ms = std::min<std::int64_t>(clients.main_consumer.max_poll_interval_ms, interval_max_ms);
  if (options.guarantee == guarantee::exactly_once) {
    timeout_ms = std::min<std::int64_t>(timeout_ms, clients.producer.transaction_timeout_ms);
  }
  return {std::chrono::milliseconds(timeout_ms / 4), [&home] { return home.now().time_since_epoch(); }};
}

/// `options` must outlive the result.
status_board::state_listener guarded_state_listener(const application_options& options) {
  if (!options.on_state_change) return {};
  return [&options](application_state now, application_state before) {
    try {
      options.on_state_change(now, before);
    } catch (...) {
      options.client.log(log_severity::error, "on_state_change failed: " + current_exception_text());
    }
  };
}

}  // namespace

application::impl::impl(std::shared_ptr<const topology> flow, application_options options, client_settings clients,
                        std::unique_ptr<storage_keeper> storage)
    : flow_(std::move(flow)),
      options_(std::move(options)),
      clients_(std::move(clients)),
      board_(options_.application_id, guarded_state_listener(options_)),
      storage_(std::move(storage)),
      query_thread_(std::make_shared<query_thread>(options_.client)),
      queries_(std::make_shared<query_router>(flow_, query_thread_, options_.client.world.is_real())) {}

result<application> application::impl::start(std::shared_ptr<const topology> flow, application_options options,
                                             std::unique_ptr<storage_keeper> storage, const std::stop_token& cancel) {
  MOLDAU_TRY(flow->check());
  MOLDAU_TRY(check_options(options));
  fill_defaults(flow->parts(), options);
  bind_serdes(flow->parts(), options.application_id);
  MOLDAU_TRY_ASSIGN(client_settings clients, settle_and_check_clients(options));
  if (options.guarantee == guarantee::exactly_once)
    options.commit_interval_ms =
        std::min<std::int64_t>(options.commit_interval_ms, clients.producer.transaction_timeout_ms / 2);
  if (!clients.ignored.empty()) {
    options.client.log(log_severity::warn,
                       fmt::format("these properties have no effect: {}", fmt::join(clients.ignored, ", ")));
  }
  for (const std::string& warning : flow->parts().warnings) options.client.log(log_severity::warn, warning);
  if (options.state_dir.empty()) {
    options.client.log(log_severity::warn,
                       fmt::format("state.dir is empty, so the state folder is /{}", options.application_id));
  }
  const bool is_real = options.client.world.is_real();
  if (!is_real) options.threads = 1;
  // The caller may go on adding steps.
  auto body =
      std::make_shared<impl>(copy_of(std::move(flow)), std::move(options), std::move(clients), std::move(storage));
  auto begun = body->begin();
  const std::stop_callback on_cancel(cancel, [body] { body->stop(); });
  // In a simulation nobody may wait: a failure shows in `state`.
  if (is_real) {
    if (const result<void> there = begun.get(); !there) {
      body->join();
      return std::unexpected(there.error());
    }
    body->exit_hook_ = call_at_exit([weak = body->weak_from_this()] {
      if (const std::shared_ptr<impl> open = weak.lock()) open->close_at_exit();
    });
  }
  return application(std::move(body));
}

async<void> application::impl::begin() {
  const bool is_real = options_.client.world.is_real();
  members_.resize(options_.threads);
  for (member& each : members_) {
    if (is_real) each.thread = client::io_thread::start(options_.client.log);
    each.home = is_real ? each.thread->world().get() : options_.client.world.get();
    query_thread_->forbid_waiting_on(*each.home);
  }
  if (is_real) query_thread_->forbid_waiting_on(*options_.client.thread->world().get());
  const promise<void> ready;
  members_.front().home->post([self = shared_from_this(), ready] { rt::spawn(prepare(self, ready)); });
  return ready.get_async();
}

rt::task<void> application::impl::prepare(std::shared_ptr<impl> self, promise<void> ready) {
  result<void> prepared;
  try {
    prepared = co_await self->plan_and_fill_globals();
  } catch (...) {
    prepared = fail(errc::invalid_argument, "the application can't start: " + current_exception_text());
  }
  if (!prepared && self->global_reader_) co_await self->global_reader_->close();
  const std::size_t stream_threads = self->has_tasks() ? self->members_.size() : 0;
  {
    const std::lock_guard held(self->mutex_);
    self->running_ = prepared ? stream_threads + (self->global_reader_ ? 1 : 0) : 0;
    if (!prepared) self->failure_ = prepared.error();
  }
  if (!prepared) {
    self->queries_->stop();
    self->announce_end();
  } else {
    self->start_queries();
    if (stream_threads == 0) self->board_.note_assignment();
    if (self->global_reader_) rt::spawn(read_global_stores(self));
    for (member& each : std::span(self->members_).first(stream_threads)) {
      each.home->post([self, &each] { rt::spawn(run(self, each)); });
    }
  }
  ready.set(prepared);
}

rt::task<result<void>> application::impl::plan_and_fill_globals() {
  member& first = members_.front();
  MOLDAU_CO_TRY_ASSIGN(client::admin admin, client::admin::make(clients_.calling_back_on(first.thread.get()).admin));
  const std::stop_callback on_stop(first.start_stop.get_token(), [&admin] { static_cast<void>(admin.close()); });
  const rt::time_point end =
      first.home->now() + std::chrono::milliseconds(std::min(clients_.admin.api_timeout_ms, interval_max_ms));
  const rt::time_point new_topics_end = first.home->now() + new_topic_timeout;
  const client::consumer_options restoring = clients_.calling_back_on(first.thread.get()).restore_consumer;
  const client::partitioner partitioner = clients_.calling_back_on(first.thread.get()).producer.partitioner;
  result<application_plan> plan;
  for (bool has_warned = false;;) {
    plan = co_await prepare_topics(admin, flow_, options_, restoring, partitioner);
    // A failover of the controller shouldn't keep an instance from starting.
    if (plan || !plan.error().retriable() || first.home->now() >= end) break;
    if (plan.error().code == errc::unknown_topic_or_partition) {
      if (first.home->now() >= new_topics_end) break;
      if (!std::exchange(has_warned, true)) {
        options_.client.log(log_severity::warn, fmt::format("waiting up to {} s for new topics: {}",
                                                            new_topic_timeout.count(), plan.error().message));
      }
    }
    co_await first.home->sleep_for(std::chrono::milliseconds(clients_.admin.retry_backoff_max_ms));
  }
  if (plan && plan->may_have_abandoned_topics) {
    // The tasks check again, and report a failure of the check.
    const client::consumer_options reading = clients_.calling_back_on(first.thread.get()).restore_consumer;
    const auto left = co_await find_abandoned_records(admin, reading, *plan, std::stop_token());
    if (left && !left->unread.empty()) plan = fail(errc::invalid_argument, left->unread);
  }
  static_cast<void>(co_await admin.close());
  MOLDAU_CO_TRY_ASSIGN(plan_, std::move(plan));
  open_storage();
  if (plan_.global_inputs.empty()) co_return result<void>();
  // Global stores are read on the first member's thread, beside its tasks.
  MOLDAU_CO_TRY_ASSIGN(global_reader_, global_reader::make(services_of(first, members_.size())));
  if (first.is_stopped) global_reader_->stop();
  co_return co_await global_reader_->catch_up();
}

void application::impl::open_storage() {
  rt::world& home = *members_.front().home;
  std::array<std::byte, 16> random{};
  for (std::byte& each : random) each = static_cast<std::byte>(home.random());
  if (!storage_ && options_.client.world.is_real()) {
    storage_ = keep_in_rocksdb(
        fmt::format("{}/{}", options_.state_dir, options_.application_id), uuid(random),
        [log = options_.client.log](std::string_view line) { log(log_severity::warn, line); },
        database_bytes(options_.state_memory_bytes));
  } else if (!storage_) {
    storage_ = keep_in_memory(uuid(random));
  }
  held_ = std::make_shared<held_state>(storage_->process_id());
  for (const auto& [task, sum] : storage_->stored_tasks()) {
    if (task.subtopology != global_subtopology) held_->set(task, sum);
  }
}

bool application::impl::has_tasks() const {
  return !std::ranges::all_of(plan_.groups, &subtopology::is_global);
}

void application::impl::start_queries() {
  std::vector<std::shared_ptr<query_inbox>> inboxes;
  for (member& each : members_) {
    const auto find_task = [&each](task_id id) {
      return each.work ? each.work->find_readable(id) : stream_thread::readable_task();
    };
    each.queries = std::make_shared<query_inbox>(*each.home, options_.guarantee == guarantee::exactly_once, find_task,
                                                 global_reader_.get());
    inboxes.push_back(each.queries);
  }
  queries_->start({.plan = plan_,
                   .options = options_,
                   .producer = clients_.producer,
                   .board = board_,
                   .held = held_,
                   .inboxes = std::move(inboxes)});
}

thread_services application::impl::services_of(const member& of, std::size_t number) {
  const std::size_t cache_bytes = storage_->cache_bytes(options_.state_memory_bytes);
  const std::size_t global_bytes = global_state::needs_disk(plan_.parts()) ? cache_bytes / 4 : 0;
  const bool is_global_reader = number == members_.size();
  return {.plan = plan_,
          .options = options_,
          .home = *of.home,
          .storage = *storage_,
          .caches = std::make_shared<cache_budget>(is_global_reader ? global_bytes
                                                                    : (cache_bytes - global_bytes) / options_.threads),
          .globals = global_reader_.get(),
          .held = held_,
          .board = board_,
          .number = number,
          .clients = clients_.calling_back_on(of.thread.get()),
          .queries = is_global_reader ? nullptr : of.queries.get(),
          .record_caches = {.max_bytes = options_.record_cache_bytes / options_.threads,
                            .timer = make_work_timer<flush_timer>(options_, clients_, *of.home)},
          .bursts = make_work_timer<burst_timer>(options_, clients_, *of.home)};
}

rt::task<void> application::impl::run(std::shared_ptr<impl> self, member& in) {
  thread_services services = self->services_of(in, static_cast<std::size_t>(&in - self->members_.data()));
  std::deque<rt::time_point> fenced_at;
  result<void> outcome;
  while (true) {
    in.work = std::make_unique<stream_thread>(services);
    if (in.is_stopped) in.work->stop();
    outcome = co_await in.work->run();
    services.counts = in.work->counts();
    in.work.reset();
    if (outcome || outcome.error().code != errc::fenced_instance_id || in.is_stopped) break;
    // A coordinator that takes over in the middle of a join still knows this member by its former id. If it happens
    // again and again, another program really has the same instance id.
    fenced_at.push_back(in.home->now());
    while (fenced_at.back() - fenced_at.front() > fencing_memory) fenced_at.pop_front();
    if (self->clients_.main_consumer.instance_id || fenced_at.size() > fencings_max) {
      outcome.error().message += "; instances must not share a group.instance.id or a copy of one state folder";
      break;
    }
    services.warn("the thread joins the group anew: {}", outcome.error().message);
  }
  in.deadlines.clear();
  // A thread ends only when the whole application does.
  self->queries_->stop();
  in.queries->close();
  self->end_one(outcome);
}

rt::task<void> application::impl::read_global_stores(std::shared_ptr<impl> self) {
  const result<void> outcome = co_await self->global_reader_->run();
  co_await self->global_reader_->close();
  if (!self->has_tasks()) {
    self->queries_->stop();
    self->members_.front().queries->close();
  }
  self->end_one(outcome);
}

void application::impl::end_one(const result<void>& outcome) {
  if (!outcome) {
    options_.client.log(log_severity::error, fmt::format("the application stops: {}", outcome.error().message));
    stop();
  }
  {
    const std::lock_guard held(mutex_);
    if (!outcome && !failure_) failure_ = outcome.error();
    if (--running_ > 0) return;
  }
  announce_end();
}

void application::impl::announce_end() {
  // Nothing runs any more that could change `failure_`.
  board_.end(failure_ ? application_state::failed : application_state::stopped);
  const std::lock_guard held(mutex_);
  has_ended_ = true;
  ended_.notify_all();
}

bool application::impl::is_own_thread() const {
  if (!options_.client.world.is_real()) return false;
  return options_.client.thread->is_this_thread() ||
         std::ranges::any_of(members_, [](const member& each) { return each.thread->is_this_thread(); });
}

void application::impl::stop(std::optional<std::chrono::milliseconds> within) {
  const std::lock_guard held(mutex_);
  // The threads may be gone.
  if (has_ended_) return;
  for (member& each : members_) {
    std::optional<rt::time_point> deadline;
    if (within) deadline = each.home->now() + *within;
    each.home->post([self = shared_from_this(), &each, deadline] {
      each.is_stopped = true;
      if (self->options_.client.world.is_real()) each.start_stop.request_stop();
      if (each.work) each.work->stop();
      if (&each == &self->members_.front() && self->global_reader_) self->global_reader_->stop();
      if (!deadline || !each.work) return;
      each.deadlines.push_back(each.home->post_at(*deadline, [&each] { each.work->abort(); }));
    });
  }
}

result<void> application::impl::wait(std::optional<std::chrono::milliseconds> within) {
  std::unique_lock held(mutex_);
  const auto has_ended = [&] { return has_ended_; };
  const bool is_inside = !has_ended_ && is_own_thread();
  if (is_inside && running_ > 0) {
    return fail(errc::invalid_argument,
                "the application's own threads can't wait for its end; after close() it stops once this call's "
                "function has returned");
  }
  const bool may_wait = options_.client.world.is_real() && !is_inside;
  if (may_wait && !within) {
    ended_.wait(held, has_ended);
  } else if (may_wait && !ended_.wait_for(held, *within, has_ended)) {
    return fail(errc::timed_out, fmt::format("the application didn't close within {} ms; uncommitted records are "
                                             "processed again at the next start",
                                             within->count()));
  }
  if (failure_) return std::unexpected(*failure_);
  return {};
}

void application::impl::release() {
  stop();
  std::unique_lock held(mutex_);
  const bool is_inside = !has_ended_ && is_own_thread();
  held.unlock();
  auto finish = [self = shared_from_this()] {
    static_cast<void>(self->wait());
    self->join();
  };
  if (!is_inside) return finish();
  std::thread(std::move(finish)).detach();
}

void application::impl::close_at_exit() {
  stop(exit_close_timeout);
  const result<void> closed = wait(exit_close_timeout + std::chrono::seconds(1));
  std::unique_lock held(mutex_);
  const bool has_ended = has_ended_;
  held.unlock();
  if (!has_ended) {
    if (!closed)
      options_.client.log(log_severity::warn, "the program exits without a commit: " + closed.error().message);
    return;
  }
  if (!join()) return;
  // Both use RocksDB's statics in their destructors.
  global_reader_.reset();
  storage_.reset();
}

bool application::impl::join() {
  if (is_joined_.exchange(true)) return false;
  queries_->stop();
  query_thread_->close();
  for (member& each : members_) {
    if (each.thread && !each.thread->is_this_thread()) each.thread.reset();
  }
  return true;
}

result<application> application::start(std::shared_ptr<const topology> flow, application_options options) {
  return impl::start(std::move(flow), std::move(options), nullptr);
}

application::application(std::shared_ptr<impl> body) : impl_(std::move(body)) {}
application::application(application&&) noexcept = default;
application& application::operator=(application&& other) noexcept {
  std::swap(impl_, other.impl_);
  return *this;
}
application::~application() {
  if (impl_) impl_->release();
}

application_state application::state() const {
  return impl_->board().state();
}
application_metrics application::metrics() const {
  application_metrics out = impl_->board().metrics();
  out.joins = impl_->board().joins();
  std::erase_if(out.joins, [&](const auto& each) { return is_side_of_join(impl_->flow().parts().at(each.first)); });
  return out;
}
std::shared_ptr<detail::query_service> application::query_service() const {
  return impl_->queries();
}
result<void> application::wait() {
  return impl_->wait();
}
result<void> application::close() {
  impl_->stop();
  return impl_->wait();
}
result<void> application::close(std::chrono::milliseconds within) {
  within = std::clamp(within, std::chrono::milliseconds(0), std::chrono::milliseconds(interval_max_ms));
  impl_->stop(within);
  return impl_->wait(within);
}

}  // namespace moldau::streams
