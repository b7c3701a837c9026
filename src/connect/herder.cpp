#include "connect/herder.hpp"

#include <fmt/format.h>
#include <malloc.h>

#include <algorithm>
#include <future>
#include <utility>

#include "connect/connector_keys.hpp"
#include "connect/kept_settings.hpp"
#include "connect/tasks/exactly_once.hpp"
#include "connect/tasks/topic_ids.hpp"
#include "connect/views/view_task.hpp"
#include "core/values/backoff.hpp"
#include "core/values/common_settings.hpp"

namespace moldau::connect {
namespace {

/// "org.example.LinesSource" and "…LinesSourceConnector" have a LinesSourceTask, as Java's connectors have by custom.
std::string task_class(std::string_view connector_class) {
  if (connector_class.ends_with("Connector")) connector_class.remove_suffix(9);
  return std::string(connector_class) + "Task";
}

constexpr std::int64_t make_tasks_retry_ms = 250;
constexpr std::int64_t make_tasks_retry_max_ms = 60'000;
constexpr std::int64_t connector_start_retry_max_ms = 5'000;

rt::task<void> store_topic_ids(offset_store& store, std::string owner, std::vector<source_offset> ids,
                               std::shared_ptr<std::promise<result<void>>> done) {
  if (ids.empty()) {
    done->set_value(co_await store.catch_up());
  } else {
    done->set_value(co_await store.write(store.table().to_write(owner, ids)));
  }
}

rt::task<void> run_for_thread(std::function<rt::task<result<void>>()> call,
                              std::shared_ptr<std::promise<result<void>>> done) {
  done->set_value(co_await call());
}

}  // namespace

/// A failed slot tries nothing more until something changes.
enum class herder::slot_state : std::uint8_t { stopped, running, failed };

/// A connector that this worker runs, or has run.
struct herder::connector_slot {
  std::string name;
  bool is_dirty = false;
  bool is_busy = false;
  /// Restarts that were asked for, and those that were carried out.
  std::uint64_t restarts_asked = 0;
  std::uint64_t restarts_done = 0;
  bool wants_tasks = false;
  std::int64_t retry_ms = make_tasks_retry_ms;
  std::unique_ptr<rt::timer> retry;

  std::unique_ptr<loaded_connector> running;
  const plugin* type = nullptr;
  /// What it runs with, and what of that its errors must not show.
  std::shared_ptr<const resolved_config> config = std::make_shared<const resolved_config>();
  std::shared_ptr<control> wishes;
  abi::host host;
  herder* owner = nullptr;
  /// What it was started with.
  std::uint64_t config_version = 0;
  slot_state state = slot_state::stopped;
  std::optional<error> failure;
  bool is_told = false;
};

/// A task, likewise.
struct herder::task_slot {
  task_id id;
  bool is_dirty = false;
  bool is_busy = false;
  std::uint64_t restarts_asked = 0;
  std::uint64_t restarts_done = 0;

  std::shared_ptr<source_runner> source;
  std::shared_ptr<sink_runner> sink;
  std::shared_ptr<control> wishes;
  std::shared_ptr<task_counts> counts;
  std::shared_ptr<bool> has_ended;
  /// Whether what its thread says still counts.
  std::shared_ptr<bool> is_heard;
  const plugin* type = nullptr;
  std::uint64_t tasks_version = 0;
  /// A task that fails while it runs stays `running` until its thread has been joined.
  slot_state state = slot_state::stopped;
  bool is_told = false;
  std::optional<source_offsets> offsets;
  /// Taken from the task, but not stored yet.
  std::vector<source_offset> unstored;
  bool is_storing = false;
  bool is_exactly_once = false;
  std::unique_ptr<rt::timer> retry;
};

herder::herder(options chosen) : in_(std::move(chosen)), log_(in_.home.log().named("connect")) {
  if (!in_.resolve) in_.resolve = [](const properties& as_given) -> result<properties> { return as_given; };
  if (!in_.publish_tasks) {
    in_.publish_tasks = [this](std::string name, std::vector<properties> tasks) {
      return in_.configs.put_tasks(std::move(name), std::move(tasks));
    };
  }
}
herder::~herder() = default;

void herder::start() {
  running_.spawn(commit_regularly());
}

rt::task<void> herder::stop() {
  is_stopping_ = true;
  commit_timer_.reset();
  trim_timer_.reset();
  for (const auto& [name, slot] : connectors_) slot->retry.reset();
  for (const auto& [id, slot] : tasks_) slot->retry.reset();
  look_at_all();
  changed_.notify_all();
  co_await running_.drained();
}

void herder::assign(std::optional<assignment> mine, std::int32_t generation) {
  mine_ = std::move(mine);
  generation_ = generation;
  look_at_all();
}

rt::task<void> herder::give_up(assignment what) {
  if (!mine_) mine_.emplace();
  for (const std::string& one : what.connectors) mine_->connectors.erase(one);
  for (const task_id& one : what.tasks) mine_->tasks.erase(one);
  look_at_all();
  const auto is_done = [&] {
    return std::ranges::none_of(what.connectors,
                                [&](const std::string& one) {
                                  const auto found = connectors_.find(one);
                                  return found != connectors_.end() &&
                                         (found->second->is_busy || found->second->running);
                                }) &&
           std::ranges::none_of(what.tasks, [&](const task_id& one) {
             const auto found = tasks_.find(one);
             return found != tasks_.end() && (found->second->is_busy || found->second->state == slot_state::running);
           });
  };
  while (!is_done()) co_await changed_.wait();
  // A status that arrived after the next owner's would hide it.
  co_await in_.statuses.flush(std::chrono::milliseconds(in_.config.integer("worker.sync.timeout.ms")));
}

rt::task<result<void>> herder::settled(std::string connector, rt::duration longest) {
  bool is_late = false;
  const auto timer = in_.home.post_at(in_.home.now() + longest, [&] {
    is_late = true;
    changed_.notify_all();
  });
  const auto is_busy = [&] {
    const auto found = connectors_.find(connector);
    if (found != connectors_.end() && (found->second->is_busy || found->second->is_dirty)) return true;
    return std::ranges::any_of(tasks_, [&](const auto& one) {
      return one.first.connector == connector && (one.second->is_busy || one.second->is_dirty);
    });
  };
  while (is_busy() && !is_late) co_await changed_.wait();
  const auto found = connectors_.find(connector);
  if (found != connectors_.end() && found->second->failure) co_return std::unexpected(*found->second->failure);
  co_return result<void>();
}

void herder::restart_connector(const std::string& name) {
  const auto found = connectors_.find(name);
  if (found == connectors_.end()) return;
  ++found->second->restarts_asked;
  look_at(name);
}

void herder::restart_task(const task_id& which) {
  const auto found = tasks_.find(which);
  if (found == tasks_.end()) return;
  ++found->second->restarts_asked;
  look_at(which);
}

std::vector<herder::running_task> herder::running_tasks() const {
  std::vector<running_task> out;
  for (const auto& [id, slot] : tasks_) {
    if (slot->type != nullptr && slot->counts) out.push_back({id, slot->type->kind, slot->counts});
  }
  return out;
}

std::size_t herder::running_connectors() const {
  return static_cast<std::size_t>(
      std::ranges::count_if(connectors_, [](const auto& one) { return one.second->running != nullptr; }));
}

void herder::connector_changed(const std::string& name) {
  look_at(name);
  for (const auto& [id, slot] : tasks_) {
    if (id.connector == name) look_at(id);
  }
}

void herder::tasks_changed(const std::string& name) {
  const configured_connector* const found = in_.configs.find(name);
  for (std::size_t i = 0; found != nullptr && i < found->tasks.size(); ++i) {
    look_at(task_id{name, static_cast<std::int32_t>(i)});
  }
  connector_changed(name);
}

void herder::target_changed(const std::string& name) {
  connector_changed(name);
}

void herder::restart_asked(const restart_request& which) {
  const auto wanted = [&](const status* now) {
    return !which.only_failed || (now != nullptr && now->state == "FAILED");
  };
  if (owns(which.connector) && wanted(in_.statuses.connector(which.connector))) restart_connector(which.connector);
  if (!which.include_tasks) return;
  for (const auto& [id, slot] : tasks_) {
    if (id.connector == which.connector && owns(id) && wanted(in_.statuses.task(id))) restart_task(id);
  }
}

void herder::level_changed(const std::string&, const std::string&) {}

void herder::look_at_all() {
  for (const auto& [name, one] : in_.configs.connectors()) {
    look_at(name);
    for (std::size_t i = 0; i < one.tasks.size(); ++i) look_at(task_id{name, static_cast<std::int32_t>(i)});
  }
  for (const auto& [name, slot] : connectors_) look_at(name);
  for (const auto& [id, slot] : tasks_) look_at(id);
}

void herder::look_at(const std::string& connector) {
  std::unique_ptr<connector_slot>& slot = connectors_[connector];
  if (!slot) {
    slot = std::make_unique<connector_slot>();
    slot->name = connector;
    slot->owner = this;
  }
  slot->is_dirty = true;
  if (!std::exchange(slot->is_busy, true)) running_.spawn(tend(*slot));
}

void herder::look_at(const task_id& which) {
  std::unique_ptr<task_slot>& slot = tasks_[which];
  if (!slot) {
    slot = std::make_unique<task_slot>();
    slot->id = which;
  }
  slot->is_dirty = true;
  if (!std::exchange(slot->is_busy, true)) running_.spawn(tend(*slot));
}

rt::task<void> herder::tend(connector_slot& slot) {
  while (std::exchange(slot.is_dirty, false)) co_await settle(slot);
  slot.is_busy = false;
  changed_.notify_all();
}

rt::task<void> herder::tend(task_slot& slot) {
  while (std::exchange(slot.is_dirty, false)) co_await settle(slot);
  slot.is_busy = false;
  changed_.notify_all();
}

rt::task<void> herder::settle(connector_slot& slot) {
  const configured_connector* const found = in_.configs.find(slot.name);
  const bool is_mine = found != nullptr && owns(slot.name) && !is_stopping_;
  const configured_connector wanted = found != nullptr ? *found : configured_connector();
  const bool shall_run = is_mine && wanted.target == target_state::started;
  const bool is_old = slot.config_version != wanted.config_version || slot.restarts_asked != slot.restarts_done;
  const std::string version = slot.type != nullptr ? slot.type->version : "";
  if (slot.state != slot_state::stopped && (!shall_run || is_old)) {
    co_await stop_connector(slot);
    slot.failure.reset();
  }
  if (!is_mine) {
    if (found == nullptr) {
      const bool was_told = std::exchange(slot.is_told, false);
      if (was_told || owns(slot.name)) in_.statuses.put_connector(slot.name, std::nullopt);
    } else if (std::exchange(slot.is_told, false)) {
      tell(slot.name, "UNASSIGNED", {}, version);
    }
    co_return;
  }
  slot.restarts_done = slot.restarts_asked;
  if (!shall_run) {
    slot.config_version = wanted.config_version;
    const auto type = in_.known.find_connector(settings({}, wanted.config).text("connector.class"));
    tell(slot.name, wanted.target == target_state::paused ? "PAUSED" : "STOPPED", {}, type ? (*type)->version : "");
    slot.is_told = true;
    if (wanted.target == target_state::stopped && !wanted.tasks.empty()) {
      static_cast<void>(co_await in_.publish_tasks(slot.name, {}));
    }
    co_return;
  }
  if (slot.state == slot_state::stopped) {
    co_await start_connector(slot, wanted);
    slot.wants_tasks = true;
  }
  if (slot.state == slot_state::running && (slot.wants_tasks || !wanted.is_complete)) {
    const auto made = co_await make_tasks(slot);
    if (made) {
      slot.wants_tasks = false;
      slot.retry_ms = make_tasks_retry_ms;
      slot.failure.reset();
    } else {
      slot.failure = made.error();
      log_.error("[{}] couldn't say what its tasks are to do, and will be asked again: {}", slot.name,
                 made.error().message);
      slot.retry = in_.home.post_at(in_.home.now() + std::chrono::milliseconds(slot.retry_ms),
                                    [this, name = slot.name] { look_at(name); });
      slot.retry_ms = values::backoff_ms(slot.retry_ms, 1, make_tasks_retry_max_ms);
    }
  }
}

rt::task<void> herder::start_connector(connector_slot& slot, configured_connector as) {
  slot.config_version = as.config_version;
  slot.type = nullptr;
  slot.wishes = std::make_shared<control>();
  constexpr auto nothing = [](void*, const abi::partition_offset*) {};
  slot.host = {
      .self = &slot,
      .log =
          [](void* self, std::int32_t how, abi::text line) {
            const auto& of = *static_cast<connector_slot*>(self);
            log_for(of.owner->log_, of.name, static_cast<severity>(std::clamp(how, 0, 3)),
                    of.config->hide_in(std::string(detail::view(line))));
          },
      .is_stopping = [](void* self) -> std::int32_t {
        return static_cast<connector_slot*>(self)->wishes->is_stopping() ? 1 : 0;
      },
      .wait = [](void* self, std::int64_t time_ms) -> std::int32_t {
        return static_cast<connector_slot*>(self)->wishes->wait_ms(time_ms) ? 1 : 0;
      },
      .request_reconfiguration =
          [](void* self) {
            auto& of = *static_cast<connector_slot*>(self);
            of.owner->in_.home.post([owner = of.owner, name = of.name, alive = std::weak_ptr(of.owner->alive_)] {
              if (alive.expired()) return;
              owner->connectors_.at(name)->wants_tasks = true;
              owner->look_at(name);
            });
          },
      .fail =
          [](void* self, std::int32_t code, abi::text message) {
            auto& of = *static_cast<connector_slot*>(self);
            const error why{static_cast<errc>(code), of.config->hide_in(std::string(detail::view(message)))};
            of.owner->in_.home.post([owner = of.owner, name = of.name, why, alive = std::weak_ptr(of.owner->alive_)] {
              if (alive.expired()) return;
              connector_slot& failed = *owner->connectors_.at(name);
              owner->tell(name, "FAILED", trace_of(why), failed.type != nullptr ? failed.type->version : "");
            });
          },
      .stored_offset = [](void*, const abi::value*) { return abi::value{}; },
      .pause = [](void*, abi::text, std::int32_t) {},
      .resume = [](void*, abi::text, std::int32_t) {},
      .seek = nothing,
      .retry_after = [](void*, std::int64_t) {},
      .request_commit = [](void*) {},
      .report = [](void*, const abi::record*, std::int32_t, abi::text) { return abi::outcome{}; }};

  // Not into the slot itself: the core looks at that meanwhile.
  const plugin* type = nullptr;
  std::unique_ptr<loaded_connector> made;
  bool retries_outages = false;
  auto config = std::make_shared<resolved_config>();
  // The connector's threads read it for their log lines. It is complete before the first of them starts.
  slot.config = config;
  result<void> done = co_await in_.home.offload([&]() -> result<void> {
    MOLDAU_TRY_ASSIGN(*config, resolved_config::of(as.config, in_.resolve));
    MOLDAU_TRY_ASSIGN(type, in_.known.find_connector(settings({}, config->values()).text("connector.class")));
    for (const std::string& line : ignored_connector_keys(in_.known, *type, config->values())) {
      log_.warn("[{}] {}", slot.name, line);
    }
    for (const std::string& line : ignored_transaction_keys(in_.config, config->values())) {
      log_.warn("[{}] {}", slot.name, line);
    }
    made = type->make_connector();
    if (!made) return fatal("the plug-in couldn't make a connector");
    const settings with({}, config->values());
    retries_outages = values::common::retries_outages(with);
    return made->start(with.all(), slot.host);
  });
  if (!done) done = fail(done.error().code, config->hide_in(done.error().message));
  slot.type = type;
  slot.running = std::move(made);
  slot.is_told = true;
  const std::string version = slot.type != nullptr ? slot.type->version : "";
  if (done) {
    slot.state = slot_state::running;
    tell(slot.name, "RUNNING", {}, version);
    slot.retry_ms = make_tasks_retry_ms;
    co_return;
  }
  if (retries_outages && done.error().retriable()) {
    co_await stop_connector(slot);
    log_.warn("[{}] can't start yet: {}", slot.name, done.error().message);
    tell(slot.name, "RUNNING", fmt::format("Stalled: {}\n", done.error().message), version);
    if (is_stopping_) co_return;
    slot.retry = in_.home.post_at(in_.home.now() + std::chrono::milliseconds(slot.retry_ms),
                                  [this, name = slot.name] { look_at(name); });
    slot.retry_ms = values::backoff_ms(slot.retry_ms, 1, connector_start_retry_max_ms);
    co_return;
  }
  log_.error("[{}] couldn't start: {}", slot.name, done.error().message);
  co_await stop_connector(slot);
  slot.state = slot_state::failed;
  slot.failure = done.error();
  tell(slot.name, "FAILED", trace_of(done.error()), version);
}

rt::task<void> herder::stop_connector(connector_slot& slot) {
  slot.retry.reset();
  slot.state = slot_state::stopped;
  if (!slot.running) co_return;
  slot.wishes->ask_for(control::wish::stop);
  std::unique_ptr<loaded_connector> ending = std::move(slot.running);
  co_await in_.home.offload([&] {
    ending->stop();
    ending.reset();
  });
}

rt::task<result<void>> herder::make_tasks(connector_slot& slot) {
  const configured_connector* found = in_.configs.find(slot.name);
  if (found == nullptr) co_return result<void>();
  const properties raw = found->config;
  const std::uint64_t made_for = found->config_version;
  const settings with(
      {{.name = "tasks.max", .default_value = "1"}, {.name = "tasks.max.enforce", .default_value = "true"}}, raw);
  // Most sinks make as many tasks as they may, and a billion configurations would exhaust the worker's memory.
  constexpr std::int64_t tasks_max = 10'000;
  const auto most = static_cast<std::int32_t>(std::clamp<std::int64_t>(with.integer("tasks.max"), 1, tasks_max));
  auto made = co_await in_.home.offload([&]() -> result<std::vector<properties>> {
    MOLDAU_TRY_ASSIGN(std::vector<properties> tasks, slot.running->task_configs(most));
    MOLDAU_TRY_ASSIGN(const properties resolved, in_.resolve(raw));
    const config_definition keys = slot.type->definition();
    for (properties& one : tasks) {
      // As in Kafka Connect, only what somebody wrote is kept: a later release may have better defaults.
      for (const config_key& key : keys) {
        const auto same = one.find(key.name);
        if (same != one.end() && !raw.contains(key.name) && same->second == key.default_value) one.erase(same);
      }
      one["task.class"] = task_class(slot.type->class_name);
      for (const char* topics : {"topics", "topics.regex"}) {
        if (const auto given = raw.find(topics); given != raw.end()) one[topics] = given->second;
      }
      // What came from a reference goes back to it: no secret is written to a topic.
      for (auto& [key, text] : one) {
        const auto given = raw.find(key);
        const auto meant = resolved.find(key);
        if (given != raw.end() && meant != resolved.end() && given->second != meant->second && text == meant->second) {
          text = given->second;
        }
      }
    }
    return tasks;
  });
  if (!made) co_return fail(made.error().code, slot.config->hide_in(made.error().message));
  if (made->size() > static_cast<std::size_t>(most) && with.flag("tasks.max.enforce")) {
    co_return fatal(
        fmt::format("The connector {} has generated {} tasks, which is greater than {}, the maximum number "
                    "of tasks it is configured to create",
                    slot.name, made->size(), most));
  }
  found = in_.configs.find(slot.name);
  if (found == nullptr || found->config_version != made_for) co_return result<void>();
  if (found->is_complete && found->tasks_made_for == made_for && found->tasks == *made) co_return result<void>();
  co_return co_await in_.publish_tasks(slot.name, *std::move(made));
}

rt::task<void> herder::settle(task_slot& slot) {
  const configured_connector* const found = in_.configs.find(slot.id.connector);
  const bool exists = found != nullptr && static_cast<std::size_t>(slot.id.number) < found->tasks.size();
  const bool is_mine = exists && owns(slot.id) && !is_stopping_ && found->target != target_state::stopped;
  const configured_connector wanted = found != nullptr ? *found : configured_connector();
  const bool is_old = slot.tasks_version != wanted.tasks_version || slot.restarts_asked != slot.restarts_done;
  if (slot.state != slot_state::stopped && (!is_mine || is_old)) {
    if (slot.state == slot_state::running) slot.wishes->is_deleted = found == nullptr;
    co_await stop_task(slot);
  }
  if (!is_mine) {
    if (!exists) {
      // The group may have taken it away already.
      const bool was_told = std::exchange(slot.is_told, false);
      if (was_told || owns(slot.id)) in_.statuses.put_task(slot.id, std::nullopt);
    } else if (std::exchange(slot.is_told, false)) {
      tell(slot.id, "UNASSIGNED", {}, slot.type != nullptr ? slot.type->version : "");
    }
    slot.counts.reset();
    co_return;
  }
  slot.restarts_done = slot.restarts_asked;
  if (slot.state == slot_state::stopped) co_await start_task(slot, wanted);
  if (slot.state == slot_state::running) {
    slot.wishes->ask_for(wanted.target == target_state::paused ? control::wish::pause : control::wish::run);
  }
}

rt::task<void> herder::start_task(task_slot& slot, const configured_connector& as) {
  slot.tasks_version = as.tasks_version;
  slot.is_told = true;
  const properties raw = as.tasks[static_cast<std::size_t>(slot.id.number)];
  environment env{.id = slot.id, .known = &in_.known, .worker = &in_.config, .log = log_};
  const auto config = std::make_shared<resolved_config>();
  result<void> ready = co_await in_.home.offload([&]() -> result<void> {
    // A task's own properties may leave out what the connector says for all, such as converters and transforms.
    properties all = as.config;
    for (const auto& [key, text] : raw) all.insert_or_assign(key, text);
    MOLDAU_TRY_ASSIGN(*config, resolved_config::of(all, in_.resolve));
    env.config = config->values();
    MOLDAU_TRY_ASSIGN(env.connector, in_.known.find_connector(settings({}, as.config).text("connector.class")));
    // Another worker, with other settings or plug-ins, may have validated the connector.
    const std::vector<config_mistake> mistakes = check_exactly_once(in_.config, *env.connector, env.config);
    if (!mistakes.empty()) return fatal(fmt::format("{}: {}", mistakes.front().name, mistakes.front().message));
    return {};
  });
  // Offsets and topic ids that another worker stored last are known from here on.
  if (ready && env.connector->kind == abi::plugin_kind::source) {
    // An exactly-once task catches up later: its predecessor's transaction stays open until it is fenced.
    slot.is_exactly_once = in_.config.has_exactly_once_sources();
    auto opening = slot.is_exactly_once ? in_.offsets.locate(slot.id.connector, env.config)
                                        : in_.offsets.open(slot.id.connector, env.config);
    auto offsets = co_await std::move(opening);
    if (offsets) {
      slot.offsets = *std::move(offsets);
    } else {
      ready = std::unexpected(offsets.error());
    }
  } else if (ready) {
    ready = co_await in_.topic_ids.catch_up();
  }
  slot.type = env.connector;
  if (!ready && ready.error().code == errc::timed_out) {
    const std::string why = config->hide_in(ready.error().message);
    log_.warn("[{}] can't start yet: {}", slot.id.text(), why);
    tell(slot.id, "RUNNING", fmt::format("Stalled: {}\n", why), {});
    if (is_stopping_) co_return;
    slot.retry = in_.home.post_at(in_.home.now() + std::chrono::milliseconds(make_tasks_retry_ms),
                                  [this, id = slot.id] { look_at(id); });
    co_return;
  }
  if (!ready) {
    slot.state = slot_state::failed;
    const std::string trace = config->hide_in(trace_of(ready.error()));
    log_.error("[{}] couldn't start: {}", slot.id.text(), trace);
    tell(slot.id, "FAILED", trace, {});
    co_return;
  }
  env.hide_secrets = [config](std::string message) { return config->hide_in(std::move(message)); };
  connect_topic_ids(env);
  connect_kept_settings(env);
  rt::world& home = in_.home;
  env.now = [&home] { return home.now(); };
  env.wall_ms = [&home] { return home.wall_ms(); };
  env.random = [state = home.random()]() mutable {
    // Splitmix: good enough to spread retries.
    std::uint64_t mixed = (state += 0x9e3779b97f4a7c15ULL);
    mixed = (mixed ^ (mixed >> 30U)) * 0xbf58476d1ce4e5b9ULL;
    mixed = (mixed ^ (mixed >> 27U)) * 0x94d049bb133111ebULL;
    return mixed ^ (mixed >> 31U);
  };
  slot.is_heard = std::make_shared<bool>(true);
  slot.has_ended = std::make_shared<bool>(false);
  slot.wishes = env.wishes;
  slot.counts = env.counts;
  if (as.target == target_state::paused) slot.wishes->ask_for(control::wish::pause);
  const auto heard = std::weak_ptr(slot.is_heard);
  env.tell = [this, heard, id = slot.id, config](task_state state, const std::string& told) {
    in_.home.post([this, heard, id, state, trace = config->hide_in(told)] {
      if (heard.expired()) return;
      task_slot& of = *tasks_.at(id);
      if (state == task_state::failed) {
        of.counts->stalled = 0;
        log_.error("[{}] failed: {}", id.text(), trace);
      }
      tell(id,
           state == task_state::failed   ? "FAILED"
           : state == task_state::paused ? "PAUSED"
                                         : "RUNNING",
           trace, of.type->version);
    });
  };
  env.tell_topic = [this, heard, id = slot.id](std::string_view topic) {
    in_.home.post([this, heard, id, name = std::string(topic)] {
      if (heard.expired() || !in_.config.flag("topic.tracking.enable")) return;
      in_.statuses.add_topic(id, name, in_.home.wall_ms());
    });
  };
  env.store_offsets = [this, heard, id = slot.id](std::shared_ptr<std::atomic<bool>> is_done) {
    in_.home.post([this, heard, id, is_done = std::move(is_done)] {
      if (heard.expired()) return;
      running_.spawn([](herder& self, task_slot& of, std::shared_ptr<std::atomic<bool>> done) -> rt::task<void> {
        co_await self.store_offsets(of);
        *done = true;
      }(*this, *tasks_.at(id), is_done));
    });
  };
  std::function<void()> body;
  if (slot.type->class_name == view_class_name) {
    body = [shared = std::make_shared<const environment>(std::move(env))] { run_view_task(*shared); };
  } else if (slot.type->kind == abi::plugin_kind::source) {
    if (slot.is_exactly_once) connect_transactions(env, slot);
    slot.source = std::make_shared<source_runner>(std::move(env), *slot.offsets);
    body = [runner = slot.source] { runner->run(); };
  } else {
    slot.sink = std::make_shared<sink_runner>(std::move(env));
    body = [runner = slot.sink] { runner->run(); };
  }
  slot.state = slot_state::running;
  home.run_on_worker(std::move(body), [this, ended = slot.has_ended, alive = std::weak_ptr(alive_)] {
    *ended = true;
    if (!alive.expired()) changed_.notify_all();
  });
}

void herder::connect_kept_settings(environment& env) {
  const std::string name = env.id.connector;
  env.has_topic_ids = !in_.topic_ids.table().all_of(topic_ids_owner(name)).empty();
  for (const bool has_offsets : {false, true}) {
    (has_offsets ? env.keep_former_settings : env.drop_former_settings) =
        on_core([this, type = env.connector, name, has_offsets] { return keep_settings(*type, name, has_offsets); });
  }
  env.kept_settings = [&table = in_.topic_ids.table(), name] { return read_kept_settings(name, table); };
}

rt::task<result<void>> herder::keep_settings(const plugin& type, std::string connector, bool has_offsets) {
  // Another task of a new sink may have committed since this worker last caught up. Its entry is older than that.
  if (has_offsets && type.kind == abi::plugin_kind::sink) MOLDAU_CO_TRY(co_await in_.topic_ids.catch_up());
  co_return co_await store_kept_settings(type, std::move(connector), has_offsets, in_.topic_ids);
}

void herder::connect_topic_ids(environment& env) {
  const std::string owner = topic_ids_owner(env.id.connector);
  env.stored_topic_id = [&table = in_.topic_ids.table(), owner](const value& key) { return table.find(owner, key); };
  env.store_topic_ids = [this, &home = in_.home, owner, alive = std::weak_ptr(alive_)](std::vector<source_offset> ids) {
    const auto done = std::make_shared<std::promise<result<void>>>();
    auto future = done->get_future();
    home.post([this, owner, alive, done, ids = std::move(ids)] {
      if (alive.expired() || is_stopping_) return done->set_value(fail(errc::cancelled, "the worker is stopping"));
      running_.spawn(store_topic_ids(in_.topic_ids, owner, ids, done));
    });
    return future;
  };
}

std::function<std::future<result<void>>()> herder::on_core(std::function<rt::task<result<void>>()> call) {
  return [this, &home = in_.home, call = std::move(call), alive = std::weak_ptr(alive_)] {
    const auto done = std::make_shared<std::promise<result<void>>>();
    auto future = done->get_future();
    home.post([this, call, alive, done] {
      if (alive.expired() || is_stopping_) return done->set_value(fail(errc::cancelled, "the worker is stopping"));
      running_.spawn(run_for_thread(call, done));
    });
    return future;
  };
}

void herder::connect_transactions(environment& env, const task_slot& slot) {
  env.admit = on_core(
      [this, name = slot.id.connector, version = slot.tasks_version] { return in_.admit_tasks(name, version); });
  env.read_offsets = on_core([offsets = *slot.offsets] { return offsets.catch_up(); });
}

rt::task<void> herder::stop_task(task_slot& slot) {
  if (std::exchange(slot.state, slot_state::stopped) != slot_state::running) co_return;
  slot.wishes->ask_for(control::wish::stop);
  bool is_late = false;
  const auto patience = std::chrono::milliseconds(in_.config.integer("task.shutdown.graceful.timeout.ms"));
  const auto timer = in_.home.post_at(in_.home.now() + patience, [&] {
    is_late = true;
    changed_.notify_all();
  });
  const auto ended = slot.has_ended;
  while (!*ended && !is_late) co_await changed_.wait();
  if (!*ended) {
    has_stuck_tasks_ = true;
    log_.error("[{}] didn't stop in {} ms and is left alone", slot.id.text(),
               in_.config.integer("task.shutdown.graceful.timeout.ms"));
  }
  slot.is_heard.reset();
  if (slot.source) co_await store_offsets(slot);
  // The next start reads the stored offsets. Storing these later could undo a reset, or another worker's progress.
  slot.unstored.clear();
  slot.source.reset();
  slot.sink.reset();
  if (is_stopping_) co_return;
  // The next task's thread gets another arena, so malloc would keep this one's memory for good. The delay lets the
  // clients' thread free their buffers, and tasks that stop together share one call.
  trim_timer_ = in_.home.post_at(in_.home.now() + std::chrono::milliseconds(200),
                                 [&home = in_.home] { home.run_on_worker([] { ::malloc_trim(0); }, [] {}); });
}

rt::task<void> herder::store_offsets(task_slot& slot) {
  while (slot.is_storing) co_await changed_.wait();
  const auto source = slot.source;
  if (!source) co_return;
  for (source_offset& one : source->take_offsets()) {
    const auto same = std::ranges::find(slot.unstored, one.first, &source_offset::first);
    if (same != slot.unstored.end()) {
      same->second = std::move(one.second);
    } else {
      slot.unstored.push_back(std::move(one));
    }
  }
  if (slot.unstored.empty()) co_return;
  slot.is_storing = true;
  const source_offsets offsets = *slot.offsets;
  const std::vector<source_offset> taken = std::exchange(slot.unstored, {});
  // An exactly-once task has committed these offsets itself.
  const bool is_copy = slot.is_exactly_once;
  auto writing = is_copy ? offsets.copy_to_worker(taken) : offsets.write(taken);
  const auto done = co_await std::move(writing);
  slot.is_storing = false;
  if (done && !is_copy) {
    source->offsets_stored();
    slot.counts->commits.fetch_add(1, std::memory_order_relaxed);
  } else if (!done) {
    slot.counts->failed_commits.fetch_add(1, std::memory_order_relaxed);
    log_.error("[{}] its offsets couldn't be stored, and will be tried again: {}", slot.id.text(),
               done.error().message);
    slot.unstored.insert(slot.unstored.begin(), taken.begin(), taken.end());
  }
  changed_.notify_all();
}

rt::task<void> herder::commit_regularly() {
  const auto interval =
      std::chrono::milliseconds(std::max<std::int64_t>(in_.config.integer("offset.flush.interval.ms"), 1));
  while (!is_stopping_) {
    bool is_due = false;
    commit_timer_ = in_.home.post_at(in_.home.now() + interval, [&] {
      is_due = true;
      changed_.notify_all();
    });
    while (!is_due && !is_stopping_) co_await changed_.wait();
    if (is_stopping_) co_return;
    for (const auto& [id, slot] : tasks_) {
      if (slot->sink) slot->wishes->commit_is_due = true;
      if (slot->source && !slot->is_storing) running_.spawn(store_offsets(*slot));
    }
  }
}

void herder::tell(const std::string& connector, std::string_view state, std::string trace, std::string version) {
  in_.statuses.put_connector(connector, status{.state = std::string(state),
                                               .trace = std::move(trace),
                                               .worker_id = in_.worker_id,
                                               .generation = generation_,
                                               .version = std::move(version)});
}

void herder::tell(const task_id& which, std::string_view state, std::string trace, std::string version) {
  in_.statuses.put_task(which, status{.state = std::string(state),
                                      .trace = std::move(trace),
                                      .worker_id = in_.worker_id,
                                      .generation = generation_,
                                      .version = std::move(version)});
}

}  // namespace moldau::connect
