#include "server/broker/quorum_meter.hpp"

#include <chrono>

#include "server/broker/wiring/metadata_service.hpp"

namespace moldau::broker {
namespace {

constexpr auto meter_window = std::chrono::seconds(30);

}  // namespace

quorum_meter::quorum_meter(rt::world& world, metadata_service& metadata)
    : world_(world),
      metadata_(metadata),
      hook_([this] { on_progress(); }),
      previous_{.begun = world.now()},
      current_{.begun = world.now()} {
  metadata_.on_progress(hook_);
}

void quorum_meter::rotate(rt::time_point now) {
  if (now - current_.begun >= meter_window) previous_ = std::exchange(current_, {.begun = now});
}

void quorum_meter::on_progress() {
  metadata_.on_progress(hook_);
  const raft::quorum& quorum = metadata_.quorum();
  const rt::time_point now = world_.now();
  rotate(now);
  const offset end = quorum.end_offset();
  const offset before = std::exchange(seen_end_, end);
  if (before != no_offset && end > before) {
    (quorum.is_leader() ? current_.appended : current_.fetched) += end.value() - before.value();
    uncommitted_.emplace_back(end, now);
  }
  if (!quorum.is_leader()) uncommitted_.clear();
  const offset committed = quorum.high_watermark().value_or(no_offset);
  for (; !uncommitted_.empty() && uncommitted_.front().first <= committed; uncommitted_.pop_front()) {
    ++current_.commits;
    current_.commit_time += now - uncommitted_.front().second;
  }
}

quorum_meter::readings quorum_meter::read() {
  const rt::time_point now = world_.now();
  rotate(now);
  readings out;
  if (const double seconds = std::chrono::duration<double>(now - previous_.begun).count(); seconds > 0) {
    out.appended_per_second = static_cast<double>(previous_.appended + current_.appended) / seconds;
    out.fetched_per_second = static_cast<double>(previous_.fetched + current_.fetched) / seconds;
  }
  if (const std::int64_t commits = previous_.commits + current_.commits; commits > 0) {
    const std::chrono::duration<double, std::milli> total = previous_.commit_time + current_.commit_time;
    out.commit_latency_ms = total.count() / static_cast<double>(commits);
  }
  return out;
}

}  // namespace moldau::broker
