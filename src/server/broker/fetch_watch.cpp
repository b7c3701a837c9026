#include "server/broker/fetch_watch.hpp"

#include "server/broker/fetch_session.hpp"
#include "server/replica/partition.hpp"

namespace moldau::broker {

bool fetch_watch::add(replica::partition& partition) {
  if (is_closed_ || partition.closed()) return false;
  hooks_.erase(partition.id());
  rt::callback& hook = hooks_.try_emplace(partition.id(), [this, &partition] { on_change(partition); }).first->second;
  if (follower_ >= broker_id(0)) {
    partition.add_follower(hook);
  } else {
    partition.add_reader(hook);
  }
  return true;
}

void fetch_watch::on_change(replica::partition& partition) {
  // Otherwise the first write after a long silence would make the follower look as if it had lagged all that time.
  partition.fetched_idle_by(follower_, last_request_.load(std::memory_order_relaxed));
  changed_.push_back(partition.id());
  if (changed_.size() > 1) return;
  world_.post([weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->report_changes();
  });
}

void fetch_watch::report_changes() {
  for (const topic_id_partition& id : changed_) {
    const auto hook = hooks_.find(id);
    if (hook != hooks_.end() && !hook->second.is_linked()) hooks_.erase(hook);
  }
  home_.post([weak = session_, changed = std::exchange(changed_, {})] {
    if (const auto session = weak.lock()) session->on_changed(changed);
  });
}

void fetch_watch::close() {
  world_.post([self = shared_from_this()] {
    self->is_closed_ = true;
    self->hooks_.clear();
  });
}

}  // namespace moldau::broker
