#include "server/broker/quorum/shared_reads.hpp"

#include <chrono>
#include <optional>
#include <utility>

#include "core/rt/event.hpp"

namespace moldau::broker {
namespace {

constexpr std::chrono::milliseconds slow_read_time{250};
/// A kept result holds its segment open.
constexpr std::chrono::seconds slow_read_kept_time{10};

}  // namespace

struct shared_reads::job {
  std::optional<result<storage::read_result>> outcome;
  rt::event finished;
  std::unique_ptr<rt::timer> expiry;
};

rt::task<result<storage::read_result>> shared_reads::read(storage::log& from, leader_epoch epoch,
                                                          storage::read_options options) {
  const std::tuple key{epoch, options.from, options.max_bytes};
  if (const auto known = jobs_.find(key); known != jobs_.end()) {
    const std::shared_ptr<job> earlier = known->second;
    if (!earlier->outcome) co_await earlier->finished.wait();
    co_return *earlier->outcome;
  }
  const auto own = std::make_shared<job>();
  jobs_.emplace(key, own);
  const rt::time_point began = world_.now();
  own->outcome = co_await from.read(options);
  if (own->outcome->has_value() && world_.now() - began >= slow_read_time) {
    own->expiry =
        world_.post_at(world_.now() + slow_read_kept_time, [this, key] { const auto expired = jobs_.extract(key); });
  } else {
    jobs_.erase(key);
  }
  own->finished.notify_all();
  co_return *own->outcome;
}

}  // namespace moldau::broker
