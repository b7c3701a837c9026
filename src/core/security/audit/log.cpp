#include "core/security/audit/log.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <mutex>
#include <optional>
#include <utility>

#include "core/rt/event.hpp"
#include "core/rt/host_disks.hpp"
#include "core/security/audit/rotating_file.hpp"

namespace moldau::security::audit {
namespace {

constexpr auto audit_retry_interval = std::chrono::seconds(1);
constexpr auto audit_close_timeout = std::chrono::seconds(3);
constexpr auto audit_warning_interval = std::chrono::minutes(1);
/// A full queue that the worker hasn't taken for this long counts as stalled.
constexpr auto audit_stall_timeout = std::chrono::seconds(5);

constexpr std::array<std::string_view, 5> audit_file_names{"changes", "logins", "failures", "offsets", "access"};

/// An index into `audit_file_names`.
std::size_t audit_file_of(event_kind kind, outcome how) {
  if (how != outcome::success) return 2;
  if (kind == event_kind::offset_change) return 3;
  if (kind == event_kind::access) return 4;
  return kind == event_kind::login ? 1 : 0;
}

}  // namespace

/// One file with its queue.
struct audit_stream {
  rotating_file file;
  std::size_t queue_max_bytes = 0;
  /// Only the worker uses it: the lines that it has taken and not yet written.
  std::string taken;

  // The log's mutex guards the rest.
  std::string queued;
  /// Set while changes exceed the queue's limit: they may until then.
  std::optional<rt::time_point> overflow_until;
  /// Once one event is dropped, all are until the worker takes the queue, so that one line marks the gap.
  std::int64_t dropped = 0;
  std::int64_t first_dropped_ms = 0;
  std::int64_t last_dropped_ms = 0;
  /// In `queued` and `taken`.
  std::int64_t unwritten = 0;
  std::int64_t taken_events = 0;
  std::unique_ptr<base::counter> dropped_total;
  std::unique_ptr<base::gauge> unwritten_gauge;

  void add_unwritten(std::int64_t events) {
    unwritten += events;
    if (unwritten_gauge != nullptr) unwritten_gauge->set(static_cast<double>(unwritten));
  }

  bool admits(event_kind kind, outcome how, rt::time_point now) {
    const bool is_full = queued.size() >= queue_max_bytes;
    if (kind != event_kind::change || !may_have_effect(how)) return dropped == 0 && !is_full;
    if (is_full && !overflow_until) overflow_until = now + audit_stall_timeout;
    return !is_full || now < *overflow_until;
  }

  void take_queue() {
    overflow_until.reset();
    taken = std::exchange(queued, {});
    taken_events = unwritten;
    if (dropped == 0) return;
    json_line gap(last_dropped_ms, "dropped");
    gap.number("count", std::exchange(dropped, 0)).text("since", format_time(first_dropped_ms));
    taken += std::move(gap).finish();
  }
};

/// Shared with the worker and with posted work, which may outlive the `log`.
struct log::state : std::enable_shared_from_this<state> {
  explicit state(rt::world& on) : home(on), files(on.files()), own_log(on.log().named("audit")) {}

  /// Only whoever has set `is_writing` calls it.
  void start_worker() {
    const auto self = shared_from_this();
    workers->run([self] { self->write_queues(); }, home, [self] { self->after_worker(); });
  }

  /// On the worker. It goes on by itself, so that a busy core can't hold it up.
  void write_queues() {
    failure.clear();
    for (bool has_written = true; has_written && failure.empty();) {
      has_written = false;
      for (audit_stream& each : streams) has_written |= write_stream(each);
    }
  }

  bool write_stream(audit_stream& stream) {
    if (stream.taken.empty()) {
      const std::scoped_lock locked(guard);
      stream.take_queue();
    }
    if (stream.taken.empty()) return false;
    std::string_view rest = stream.taken;
    const auto appended = stream.file.append(files, rest);
    if (!appended) {
      failure = appended.error().message;
      stream.taken.erase(0, stream.taken.size() - rest.size());
      return false;
    }
    std::string().swap(stream.taken);
    const std::scoped_lock locked(guard);
    stream.add_unwritten(-stream.taken_events);
    return true;
  }

  void after_worker() {
    if (is_closed) return;
    if (failure.empty() == is_failing) {
      is_failing = !is_failing;
      if (is_failing) own_log.error("can't write the audit log, and will keep trying: {}", failure);
      if (!is_failing) own_log.warn("the audit log is being written again");
    }
    if (is_failing && !is_closing) {
      retry = home.post_at(home.now() + audit_retry_interval, [this] { retry_now(); });
      is_retry_due = true;
      return;
    }
    bool has_more = false;
    {
      const std::scoped_lock locked(guard);
      is_writing = has_more =
          !is_failing && std::ranges::any_of(streams, [](const audit_stream& one) { return !one.queued.empty(); });
    }
    if (has_more) return start_worker();
    idle.notify_all();
  }

  void retry_now() {
    if (std::exchange(is_retry_due, false)) start_worker();
  }

  bool is_overflowing(rt::time_point now) {
    const std::scoped_lock locked(guard);
    return std::ranges::any_of(streams,
                               [now](const audit_stream& one) { return now < one.overflow_until.value_or(now); });
  }

  bool is_busy() {
    const std::scoped_lock locked(guard);
    return is_writing;
  }

  rt::world& home;
  rt::file_system& files;
  base::logger own_log;
  rt::worker_group* workers = nullptr;
  std::unique_ptr<rt::file_lock> directory_lock;
  std::array<audit_stream, audit_file_names.size()> streams;
  std::vector<std::string> topics;
  /// The worker's last error, for `after_worker`.
  std::string failure;

  std::mutex guard;
  /// The worker runs, or waits for its retry.
  bool is_writing = false;
  rt::time_point next_warning{};

  // On `home`.
  std::unique_ptr<rt::timer> retry;
  bool is_retry_due = false;
  bool is_failing = false;
  bool is_closing = false;
  bool is_closed = false;
  bool is_stuck = false;
  rt::event idle;
};

result<std::unique_ptr<log>> log::open(rt::world& home, const log_options& options, base::metrics& registry) {
  if (options.directory.empty()) return nullptr;
  const auto unusable = [&](const error& why) {
    return fail(errc::invalid_config,
                fmt::format("can't keep the audit log in {}: {}", options.directory,
                            why.code == errc::locked ? "another process has its audit log there" : why.message));
  };
  auto opened = std::make_shared<state>(home);
  if (const auto made = home.files().make_directories(options.directory); !made) return unusable(made.error());
  auto lock = home.files().lock(rt::join_path(options.directory, ".lock"));
  if (!lock) return unusable(lock.error());
  opened->directory_lock = *std::move(lock);
  opened->topics = options.topics;
  for (std::size_t i = 0; i < audit_file_names.size(); ++i) {
    audit_stream& stream = opened->streams[i];
    const bool is_for_changes = i == 0;
    stream.file = {.path = rt::join_path(options.directory, fmt::format("{}.jsonl", audit_file_names[i])),
                   .size_max_bytes = static_cast<std::uint64_t>(options.file_max_bytes),
                   .files_max = options.files_max,
                   .syncs = is_for_changes};
    const auto file = home.files().open(stream.file.path, rt::open_mode::create);
    if (!file && file.error().code != errc::disk_full) return unusable(file.error());
    stream.queue_max_bytes = is_for_changes ? change_queue_bytes : other_queue_bytes;
    const base::labels labels{{"file", std::string(audit_file_names[i])}};
    stream.dropped_total = registry.make_counter("moldau_audit_dropped_events_total",
                                                 "Audit events that were dropped because their queue was full", labels);
    stream.unwritten_gauge =
        registry.make_gauge("moldau_audit_queued_events", "Audit events that wait to be written", labels);
  }
  opened->workers = &rt::host_disks::of(home).add_worker_group();
  return std::make_unique<log>(std::move(opened));
}

log::log(std::shared_ptr<state> opened) : state_(std::move(opened)) {}

log::~log() {
  state_->is_closed = true;
  state_->retry.reset();
  const std::scoped_lock locked(state_->guard);
  for (audit_stream& each : state_->streams) {
    each.dropped_total.reset();
    each.unwritten_gauge.reset();
  }
}

void log::write(const rt::world& here, event_kind kind, outcome how, const origin& from,
                const std::function<void(json_line&)>& describe) {
  audit_stream& stream = state_->streams[audit_file_of(kind, how)];
  const std::int64_t now_ms = here.wall_ms();
  std::unique_lock locked(state_->guard);
  if (!stream.admits(kind, how, here.now())) {
    if (stream.dropped++ == 0) stream.first_dropped_ms = now_ms;
    stream.last_dropped_ms = now_ms;
    stream.dropped_total->add();
    if (here.now() < state_->next_warning) return;
    state_->next_warning = here.now() + audit_warning_interval;
    locked.unlock();
    state_->own_log.warn("audit events are being dropped, because {} isn't written fast enough", stream.file.path);
    return;
  }
  json_line line(now_ms, kind, how, from);
  describe(line);
  stream.queued += std::move(line).finish();
  stream.add_unwritten(1);
  if (std::exchange(state_->is_writing, true)) return;
  locked.unlock();
  state_->start_worker();
}

rt::task<void> log::wait_for_room(rt::world& here) {
  const rt::time_point deadline = here.now() + audit_stall_timeout;
  while (state_->is_overflowing(here.now()) && here.now() < deadline) {
    co_await here.sleep_for(std::chrono::milliseconds(10));
  }
}

bool log::logs_access_to(std::string_view topic) const {
  return std::ranges::any_of(state_->topics, [topic](std::string_view one) {
    return one.ends_with('*') ? topic.starts_with(one.substr(0, one.size() - 1)) : topic == one;
  });
}

rt::task<void> log::close() {
  state& self = *state_;
  if (std::exchange(self.is_closing, true)) co_return;
  self.retry_now();
  const rt::time_point deadline = self.home.now() + audit_close_timeout;
  while (self.is_busy() && self.home.now() < deadline) {
    const auto limit = self.home.post_at(deadline, [&self] { self.idle.notify_all(); });
    co_await self.idle.wait();
  }
  self.is_closed = true;
  std::int64_t lost = 0;
  {
    const std::scoped_lock locked(self.guard);
    self.is_stuck = self.is_writing;
    for (const audit_stream& each : self.streams) lost += each.unwritten + each.dropped;
  }
  if (lost > 0) self.own_log.error("up to {} audit events weren't written before the stop", lost);
  if (!self.is_stuck) self.directory_lock.reset();
}

bool log::is_stuck() const {
  return state_->is_stuck;
}

}  // namespace moldau::security::audit
