#include "testing/sim/process.hpp"

#include <algorithm>

#include "testing/sim/host.hpp"

namespace moldau::testing::sim {
namespace {

class simulated_timer final : public rt::timer {
 public:
  simulated_timer(scheduler& queue, std::shared_ptr<rt::work> what, scheduler::event_key key)
      : queue_(queue), what_(std::move(what)), key_(key) {}
  ~simulated_timer() override { stop(); }
  void cancel() override { stop(); }

 private:
  void stop() {
    if (!what_) return;
    const auto what = std::move(what_);
    queue_.cancel(key_);
    // It may be in the core's queue already: what is there finds nothing to do.
    *what = nullptr;
  }

  scheduler& queue_;
  std::shared_ptr<rt::work> what_;
  scheduler::event_key key_;
};

}  // namespace

core_world::core_world(const machinery& shared, host& on, process& in, unsigned index, std::uint64_t id)
    : shared_(shared),
      host_(on),
      process_(in),
      index_(index),
      queue_{.owner = in, .id = id, .items = {}},
      random_(shared.queue.random().split()),
      transport_(shared.net, on.index(), *this, in),
      log_(on.log_sink(), "sim") {
  shared_.queue.add(queue_);
}

rt::time_point core_world::now() const {
  return rt::time_point(shared_.queue.read_clock(shared_.settings.clock_reading_cost_max) + process_.clock_origin());
}

std::int64_t core_world::wall_ms() const {
  static_cast<void>(shared_.queue.read_clock(shared_.settings.clock_reading_cost_max));
  return host_.wall_ms();
}

void core_world::post(rt::work what) {
  if (!process_.dead()) queue_.items.push_back(std::move(what));
}

std::unique_ptr<rt::timer> core_world::post_at(rt::time_point at, rt::work what) {
  auto held = std::make_shared<rt::work>(std::move(what));
  if (process_.dead()) return std::make_unique<simulated_timer>(shared_.queue, std::move(held), scheduler::event_key{});
  const rt::duration late = random_.within({.least = {}, .most = shared_.settings.timer_slack_max});
  const auto key = shared_.queue.at(at.time_since_epoch() - process_.clock_origin() + late, &process_, [this, held] {
    post([held] {
      if (!*held) return;
      rt::work now = std::move(*held);
      *held = nullptr;
      now();
    });
  });
  return std::make_unique<simulated_timer>(shared_.queue, std::move(held), key);
}

unsigned core_world::core_count() const {
  return process_.core_count();
}

rt::world& core_world::on_core(unsigned index) {
  return process_.core(index);
}

rt::file_system& core_world::files() {
  return process_.files();
}

void core_world::run_on_worker(rt::work what, rt::work then) {
  if (!process_.dead()) process_.run_on_worker(*this, false, std::move(what), std::move(then));
}

void core_world::run_on_reserved_worker(rt::work what, rt::work then) {
  if (!process_.dead()) process_.run_on_worker(*this, true, std::move(what), std::move(then));
}

rt::worker_group& core_world::add_worker_group() {
  return process_.add_worker_group();
}

std::vector<rt::pending_file_call> core_world::pending_file_calls() {
  return process_.pending_calls();
}

std::optional<std::uint64_t> core_world::count_device_writes(const std::string& file_system_id) {
  // Without a bandwidth, a hung directory stands for a device of its own.
  if (file_system_id.empty() || host_.disk().faults().bytes_per_second == 0) return std::nullopt;
  return host_.disk().completed_bytes();
}

rt::file_system_info core_world::file_system_of(const std::string& /*path*/) {
  return {.id = "simulated", .weakness = {}};
}

std::optional<rt::inode_count> core_world::inodes_of(const std::string& /*path*/) {
  const std::uint64_t total = host_.disk().faults().inodes;
  if (total == 0) return std::nullopt;
  return rt::inode_count{.total = total, .free = total - std::min<std::uint64_t>(total, host_.disk().files().size())};
}

void core_world::stop_for(rt::duration time) {
  queue_.busy_until = std::max(queue_.busy_until, shared_.queue.now() + time);
}

process::process(const machinery& shared, host& on, unsigned cores, std::uint64_t number)
    : shared_(shared),
      disk_(on.disk()),
      clock_origin_(std::chrono::seconds(shared.queue.random().between(1, 1'000'000))),
      files_(on.disk(), *this, [&on] { return on.wall_ms(); }) {
  on.log_sink().set_level(shared.settings.log_level);
  for (unsigned i = 0; i < cores; ++i) {
    const std::uint64_t id = (number << 32U) + (on.index() << 16U) + i;
    cores_.push_back(std::make_unique<core_world>(shared, on, *this, i, id));
  }
}

void process::end() {
  if (dead_) return;
  dead_ = true;
  if (shared_.queue.running() != this) bury();
}

void process::bury() {
  if (std::exchange(buried_, true)) return;
  const rt::detached_frames::scope scope(&frames_);
  std::vector<worker_pool*> pools{&workers_, &reserved_};
  for (worker_pool& group : groups_) pools.push_back(&group);
  for (worker_pool* pool : pools) {
    pool->waiting.clear();
    pool->running.clear();
  }
  shared_.queue.drop(*this);
  frames_.destroy_all();
}

void process::run_on_worker(core_world& home, bool is_reserved, rt::work what, rt::work then) {
  (is_reserved ? reserved_ : workers_).run(std::move(what), home, std::move(then));
}

void process::worker_pool::run(rt::work what, rt::world& home, rt::work then) {
  if (owner.dead()) return;
  waiting.push_back({&home, std::move(what), std::move(then)});
  owner.hand_out_work(*this);
}

std::vector<rt::pending_file_call> process::pending_calls() const {
  std::vector<rt::pending_file_call> out;
  for (const auto& [id, call] : hung_calls_) out.push_back({.id = id, .operation = call.operation, .path = call.path});
  for (const auto& [id, syncs] : queued_syncs_) {
    if (!hung_calls_.contains(id)) out.push_back({.id = id, .operation = "sync", .path = syncs.front().path});
  }
  return out;
}

std::string process::path_blocking_shared_worker() const {
  for (const auto& [id, call] : hung_calls_) {
    if (workers_.running.contains(id)) return call.path;
  }
  return {};
}

void process::hand_out_work(worker_pool& pool) {
  const unsigned bound = &pool == &reserved_ ? rt::reserved_workers::count : shared_.settings.workers_per_host;
  while (!pool.waiting.empty() && pool.running.size() < bound) {
    const std::uint64_t id = ++jobs_;
    pool.running.emplace(id, std::move(pool.waiting.front()));
    pool.waiting.pop_front();
    const rt::duration delay = shared_.queue.random().within(shared_.settings.worker_delay);
    shared_.queue.at(shared_.queue.now() + delay, this, [this, &pool, id] { run_job(pool, id); });
  }
}

void process::run_job(worker_pool& pool, std::uint64_t id) {
  // Calls outside of a job can't hang.
  static_cast<void>(disk_.take_hung_call());
  disk_.set_on_worker(true);
  const rt::duration cost = shared_.queue.run_as(*this, std::move(pool.running.at(id).what));
  disk_.set_on_worker(false);
  std::vector<queued_sync> syncs = disk_.take_queued_syncs();
  if (dead()) return;
  if (!syncs.empty()) queued_syncs_.emplace(id, std::move(syncs));
  if (auto call = disk_.take_hung_call()) hung_calls_.emplace(id, *std::move(call));
  const rt::duration delay = shared_.queue.random().within(shared_.settings.worker_delay);
  shared_.queue.at(shared_.queue.now() + cost + delay, this, [this, &pool, id] { finish_job(pool, id); });
}

void process::finish_job(worker_pool& pool, std::uint64_t id) {
  constexpr rt::duration poll_interval = std::chrono::milliseconds(100);
  rt::duration wait{};
  if (const auto call = hung_calls_.find(id); call != hung_calls_.end() && disk_.is_hung(call->second)) {
    wait = poll_interval;
  } else if (const auto syncs = queued_syncs_.find(id); syncs != queued_syncs_.end()) {
    for (const queued_sync& one : syncs->second) wait = std::max(wait, disk_.time_left(one));
  }
  if (wait > rt::duration::zero()) {
    shared_.queue.at(shared_.queue.now() + std::min(wait, poll_interval), this,
                     [this, &pool, id] { finish_job(pool, id); });
    return;
  }
  hung_calls_.erase(id);
  queued_syncs_.erase(id);
  auto done = pool.running.extract(id);
  done.mapped().home->post(std::move(done.mapped().then));
  hand_out_work(pool);
}

}  // namespace moldau::testing::sim
