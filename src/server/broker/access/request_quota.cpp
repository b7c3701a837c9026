#include "server/broker/access/request_quota.hpp"

#include <algorithm>
#include <atomic>
#include <chrono>

#include "core/bytes/endian.hpp"
#include "core/rt/completion.hpp"
#include "core/rt/spawn.hpp"
#include "core/wire/protocol/api_keys.hpp"
#include "server/broker/access/throttle.hpp"
#include "server/broker/access/throttle_field.hpp"
#include "server/broker/node_services.hpp"
#include "server/broker/shard.hpp"

namespace moldau::broker {
namespace {

/// A stretch inside another one on the same thread is counted already.
thread_local bool is_stopwatch_running = false;

bool is_mutation_request(const request& what) {
  using wire::protocol::api_key;
  const auto key = static_cast<api_key>(what.api_key);
  return key == api_key::create_topics || key == api_key::delete_topics || key == api_key::create_partitions;
}

rt::task<void> run_and_signal(rt::task<void> work, rt::completion<bool>& done) {
  co_await std::move(work);
  done.set(true);
}

rt::task<void> store_answer(rt::task<answer> handler, answer& into) {
  into = co_await std::move(handler);
}

rt::task<answer> run_within_quota(shard& at, request& what, rt::task<answer> handler, bool is_timed) {
  std::atomic<std::int64_t> busy_ns = socket_charge.count();
  if (is_timed) what.busy_ns = &busy_ns;
  answer done;
  co_await timed_for(at.world(), what, store_answer(std::move(handler), done));
  what.busy_ns = nullptr;

  std::byte* const field = done.what == answer::kind::send ? find_throttle_field(what, done.frame) : nullptr;
  const std::int32_t told_ms = field == nullptr ? 0 : bytes::load_be<std::int32_t>(field);
  if (is_mutation_request(what) && told_ms > 0) {
    what.peer->muted_until = std::max(what.peer->muted_until, at.world().now() + std::chrono::milliseconds(told_ms));
  }
  // Looked up again: the quotas may have changed, and the client id may have moved.
  if (const auto quota = is_timed ? quota_of(at, what, quota_kind::request) : std::nullopt) {
    const auto cost_ns = static_cast<std::uint64_t>(busy_ns.load(std::memory_order_relaxed));
    const std::int32_t pause_ms =
        pause_client(at, what, *quota, at.owner().quota_usage().record(*quota, cost_ns, at.world().now()));
    if (field != nullptr && pause_ms > told_ms) bytes::store_be(field, pause_ms);
  }
  co_return done;
}

}  // namespace

rt::task<answer> enforce_request_quota(shard& at, request& what, rt::task<answer> handler) {
  // Before its login, a connection's principal is nobody's.
  if (what.peer->controller || what.peer->login_ticket != 0) return handler;
  const bool is_timed = quota_of(at, what, quota_kind::request).has_value();
  if (!is_timed && !is_mutation_request(what)) return handler;
  return run_within_quota(at, what, std::move(handler), is_timed);
}

std::int32_t request_pause_ms(shard& at, const request& what) {
  const auto quota = what.busy_ns == nullptr ? std::nullopt : quota_of(at, what, quota_kind::request);
  if (!quota) return 0;
  const rt::duration pause = at.owner().quota_usage().record(*quota, 0, at.world().now());
  return static_cast<std::int32_t>(std::chrono::duration_cast<std::chrono::milliseconds>(pause).count());
}

void request_stopwatch::start() {
  if (std::exchange(is_stopwatch_running, true)) return;
  is_running_ = true;
  started_ = world_.now();
}

void request_stopwatch::stop() {
  is_stopwatch_running = false;
  what_.busy_ns->fetch_add((world_.now() - started_).count(), std::memory_order_relaxed);
}

rt::task<void> detail::run_timed(rt::world& world, const request& what, rt::task<void> work) {
  rt::completion<bool> done;
  {
    // `spawn` returns at the first suspension.
    const request_stopwatch watch(world, what);
    rt::spawn(run_and_signal(std::move(work), done));
  }
  co_await done;
}

}  // namespace moldau::broker
