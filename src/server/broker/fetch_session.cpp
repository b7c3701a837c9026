#include "server/broker/fetch_session.hpp"

#include "server/broker/fetch_ahead.hpp"
#include "server/broker/fetch_watch.hpp"

namespace moldau::broker {
namespace {

/// Versions from here on name topics by id (KIP-516).
constexpr std::int16_t first_version_with_topic_ids = 13;

constexpr std::int32_t initial_epoch = 0;
constexpr std::int32_t final_epoch = -1;

}  // namespace

bool fetch_reader::is_same(const fetch_reader& other) const {
  return follower == other.follower && broker_epoch == other.broker_epoch && isolation_level == other.isolation_level &&
         version == other.version && rack == other.rack && principal == other.principal && address == other.address &&
         !access.owner_before(other.access) && !other.access.owner_before(access);
}

void fetch_session::set_reader(fetch_reader reader, rt::time_point now) {
  if (!reader.is_same(reader_)) {
    stop_watching();
    reader_ = std::move(reader);
  }
  for (const auto& one : watches_) {
    if (one != nullptr) one->note_request(now);
  }
}

std::shared_ptr<fetch_watch> fetch_session::watch(std::list<fetch_target>::iterator target,
                                                  const topic_id_partition& id, rt::world& world, unsigned core) {
  if (target->watched_as) watched_.erase(*target->watched_as);
  target->watched_as = id;
  watched_.insert_or_assign(id, target);
  watches_.resize(world.core_count());
  if (watches_[core] == nullptr) {
    watches_[core] = std::make_shared<fetch_watch>(world, core, weak_from_this(), reader_.follower);
  }
  return watches_[core];
}

void fetch_session::note_answered(std::list<fetch_target>::iterator target, bool had_news) {
  if (had_news) return activate(target);
  target->is_quiet = true;
  if (!target->watched_as) return;
  target->is_parked = true;
  parked_.splice(parked_.end(), targets_, target);
}

void fetch_session::activate(std::list<fetch_target>::iterator target) {
  target->is_quiet = false;
  if (target->watched_as) watched_.erase(*std::exchange(target->watched_as, std::nullopt));
  if (std::exchange(target->is_parked, false)) targets_.splice(targets_.end(), parked_, target);
}

void fetch_session::on_changed(const std::vector<topic_id_partition>& partitions) {
  for (const topic_id_partition& id : partitions) {
    const auto found = watched_.find(id);
    if (found == watched_.end()) continue;
    has_news_ = has_news_ || found->second->is_parked;
    activate(found->second);
  }
  if (has_news_) listeners_.call_all();
}

void fetch_session::stop_watching() {
  has_news_ = has_news_ || !parked_.empty();
  // In their order, which mustn't depend on a hash table.
  while (!parked_.empty()) activate(parked_.begin());
  while (!watched_.empty()) activate(watched_.begin()->second);
  for (const auto& one : std::exchange(watches_, {})) {
    if (one != nullptr) one->close();
  }
}

void fetch_session::update(const wire::protocol::fetch_request& request) {
  for (const auto& topic : request.topics) {
    for (const auto& wanted : topic.partitions) {
      key k{.id = topic.topic_id, .topic = std::string(topic.topic), .partition = wanted.partition};
      auto found = index_.find(k);
      if (found == index_.end()) {
        targets_.push_back({.id = k.id, .topic = k.topic, .partition = k.partition});
        found = index_.emplace(std::move(k), std::prev(targets_.end())).first;
      }
      activate(found->second);
      fetch_target& target = *found->second;
      const auto ahead = ahead_position::find(wanted.unknown_tags);
      target.fetch_offset = ahead ? ahead->log_end : wanted.fetch_offset;
      target.copy_id = ahead ? ahead->copy_id : 0;
      target.synced_end = wanted.fetch_offset;
      target.max_bytes = wanted.partition_max_bytes;
      target.current_leader_epoch = wanted.current_leader_epoch;
      target.last_fetched_epoch = wanted.last_fetched_epoch;
      target.log_start_offset = wanted.log_start_offset;
    }
  }
  for (const auto& topic : request.forgotten_topics_data) {
    for (const partition_id partition : topic.partitions) {
      const auto found = index_.find({.id = topic.topic_id, .topic = std::string(topic.topic), .partition = partition});
      if (found == index_.end()) continue;
      activate(found->second);
      targets_.erase(found->second);
      index_.erase(found);
    }
  }
}

bool fetch_session::must_answer(fetch_target& target, const fetch_outcome& outcome) {
  bool news = outcome.records_bytes > 0 || outcome.diverging;
  if (target.sent_high_watermark != outcome.high_watermark) {
    news = true;
    target.sent_high_watermark = outcome.high_watermark;
  }
  if (target.sent_log_start_offset != outcome.log_start_offset) {
    news = true;
    target.sent_log_start_offset = outcome.log_start_offset;
  }
  if (outcome.error != errc::none) {
    news = true;
    // Its end is news too, even if nothing else has changed by then.
    target.sent_high_watermark = no_offset;
  }
  // A follower that must truncate ignores the rest of the response, so the offsets are sent again.
  if (outcome.diverging) target.sent_high_watermark = no_offset;
  return news;
}

result<fetch_sessions::context> fetch_sessions::begin(const wire::protocol::fetch_request& request,
                                                      std::int16_t version, rt::world& world,
                                                      const peer_info* follower) {
  const bool by_id = version >= first_version_with_topic_ids;
  const rt::time_point now = world.now();
  if (request.session_epoch == initial_epoch || request.session_epoch == final_epoch) {
    if (const auto old = sessions_.find(request.session_id); old != sessions_.end()) forget(old);
    if (follower != nullptr) connection_closed(follower);
    context out;
    std::int32_t id = 0;
    std::size_t partitions = 0;
    for (const auto& topic : request.topics) partitions += topic.partitions.size();
    // A fetch of nothing gets no session: there is nothing to remember.
    if (request.session_epoch == initial_epoch && partitions > 0 && make_room(partitions, now)) {
      do {
        id = static_cast<std::int32_t>((world.random() >> 34U) / cores_ * cores_ + core_);
      } while (id == 0 || sessions_.contains(id));
      out.kept = true;
    }
    out.session = std::make_shared<fetch_session>(id, by_id);
    out.session->update(request);
    out.session->created_ = out.session->last_used_ = now;
    if (out.kept) {
      sessions_.emplace(id, out.session);
      partitions_ += out.session->size();
      if (follower != nullptr) of_followers_[follower] = out.session;
    }
    return out;
  }

  const auto found = sessions_.find(request.session_id);
  if (found == sessions_.end()) return fail(errc::fetch_session_id_not_found);
  fetch_session& session = *found->second;
  if (session.epoch() != request.session_epoch) return fail(errc::invalid_fetch_session_epoch);
  if (session.by_topic_id() != by_id) return fail(errc::fetch_session_topic_id_error);
  partitions_ -= session.size();
  session.update(request);
  // Before anything else: a request under way over another connection holds places in the old list.
  session.advance_epoch();
  partitions_ += session.size();
  if (partitions_ > slots_ * partitions_a_slot) {
    // It goes on with full fetches, as all do that get no session.
    forget(found);
    return fail(errc::fetch_session_id_not_found);
  }
  session.last_used_ = now;
  context out{.session = found->second, .incremental = true, .kept = true};
  if (session.size() == 0) {
    // The client has forgotten everything: Kafka ends the session with this response.
    forget(found);
    out.kept = false;
  }
  return out;
}

void fetch_sessions::connection_closed(const peer_info* peer) {
  const auto owned = of_followers_.extract(peer);
  const auto session = owned.empty() ? nullptr : owned.mapped().lock();
  if (session == nullptr) return;
  if (const auto found = sessions_.find(session->id()); found != sessions_.end() && found->second == session)
    forget(found);
}

void fetch_sessions::forget(kept_sessions::iterator which) {
  which->second->stop_watching();
  partitions_ -= which->second->size();
  sessions_.erase(which);
}

bool fetch_sessions::make_room(std::size_t partitions, rt::time_point now) {
  const std::size_t most = slots_ * partitions_a_slot;
  if (partitions > most) return false;
  while (sessions_.size() >= slots_ || partitions_ + partitions > most) {
    const bool is_full = sessions_.size() >= slots_;
    // Either the least recently used one is old enough, or a smaller one that has had its time makes way for a larger.
    fetch_session* oldest = nullptr;
    fetch_session* smallest = nullptr;
    for (const auto& [id, session] : sessions_) {
      const auto earlier = [](rt::time_point a, std::int32_t a_id, rt::time_point b, std::int32_t b_id) {
        return a != b ? a < b : a_id < b_id;
      };
      if (oldest == nullptr || earlier(session->last_used_, id, oldest->last_used_, oldest->id()))
        oldest = session.get();
      if (now - session->created_ > eviction_age_ && session->size() < partitions &&
          (smallest == nullptr || session->size() < smallest->size() ||
           (session->size() == smallest->size() && id < smallest->id()))) {
        smallest = session.get();
      }
    }
    fetch_session* victim = oldest != nullptr && now - oldest->last_used_ > eviction_age_ ? oldest : nullptr;
    if (victim == nullptr && is_full) victim = smallest;
    if (victim == nullptr) return false;
    forget(sessions_.find(victim->id()));
    ++evictions_;
  }
  return true;
}

}  // namespace moldau::broker
