#include "server/broker/reports/user_meters.hpp"

#include <algorithm>
#include <chrono>

#include "core/values/percent_encoding.hpp"
#include "core/wire/protocol/api_keys.hpp"
#include "moldau/connect/utf8.hpp"
#include "server/broker/access/throttle.hpp"
#include "server/broker/node_services.hpp"
#include "server/broker/request.hpp"
#include "server/broker/shard.hpp"

namespace moldau::broker {
namespace {

/// Name and help, in the order of `user_measure`.
constexpr std::array<std::pair<std::string_view, std::string_view>, user_measure_count> user_series{
    {{"moldau_user_requests_total", "Requests of a user"},
     {"moldau_user_produced_bytes_total", "Bytes of a user's produce requests"},
     {"moldau_user_fetched_bytes_total", "Bytes of the responses to a user's fetches"},
     {"moldau_user_throttle_milliseconds_total", "Time for which quotas have paused a user's connections"},
     {"moldau_user_producer_ids_total", "New producer ids that a user has got"}}};

constexpr std::uint64_t seconds_per_minute = 60;

/// Null if the request doesn't count.
user_meter* find_user_meter(shard& at, request& what) {
  peer_info& peer = *what.peer;
  if (peer.controller || peer.login_ticket != 0 || is_from_node(at, what)) return nullptr;
  if (peer.user == nullptr) peer.user = at.owner().users().find(user_label(peer.principal), at.world().now());
  return peer.user.get();
}

}  // namespace

void user_meter::add(const rt::world& here, rt::time_point now, user_measure what, std::uint64_t amount) {
  auto& part = parts_.at(here.core());
  if (part == nullptr) {
    // All series begin at 0, so that the first pause or producer id shows as an increase.
    part = std::make_unique<std::array<series, user_measure_count>>();
    for (std::size_t i = 0; i < user_measure_count; ++i)
      (*part)[i] = {in_.make_counter(user_series[i].first, user_series[i].second, {{"user", name_}}), byte_rate(now)};
  }
  series& own = (*part)[std::to_underlying(what)];
  own.total->add(amount);
  own.recent.add(amount * seconds_per_minute, now);
}

std::int64_t user_meter::per_minute(const rt::world& here, user_measure what) const {
  const auto& part = parts_.at(here.core());
  return part == nullptr ? 0 : (*part)[std::to_underlying(what)].recent.per_second(here.now());
}

user_meters::user_meters(base::metrics& in, unsigned cores, std::size_t users_max)
    : in_(in),
      cores_(cores),
      users_max_(users_max),
      others_(std::make_shared<user_meter>(in, std::string(others), cores)) {}

std::shared_ptr<user_meter> user_meters::find(std::string_view user, rt::time_point now) {
  const std::scoped_lock locked(guard_);
  if (const auto found = entries_.find(user); found != entries_.end()) {
    found->second.last_used = now;
    return found->second.meter;
  }
  if (entries_.size() >= users_max_ && now >= next_sweep_) {
    next_sweep_ = now + std::chrono::minutes(1);
    for (auto& [name, one] : entries_) {
      if (one.meter.use_count() > 1) one.last_used = now;
    }
    std::erase_if(entries_, [&](const auto& one) { return now - one.second.last_used >= std::chrono::hours(1); });
  }
  if (entries_.size() >= users_max_ || user == others) return others_;
  auto made = std::make_shared<user_meter>(in_, std::string(user), cores_);
  entries_.emplace(user, entry{made, now});
  return made;
}

std::vector<std::shared_ptr<const user_meter>> user_meters::all() const {
  const std::scoped_lock locked(guard_);
  std::vector<std::shared_ptr<const user_meter>> out{others_};
  for (const auto& [name, one] : entries_) out.push_back(one.meter);
  return out;
}

std::string user_label(std::string_view principal) {
  constexpr std::size_t name_bytes_max = 256;
  const std::string_view name = principal.substr(principal.find(':') + 1, name_bytes_max);
  return connect::is_utf8(name) ? std::string(name) : values::percent_encode(name);
}

void count_for_user(shard& at, request& what, user_measure measure, std::uint64_t amount) {
  if (user_meter* const meter = find_user_meter(at, what)) meter->add(at.world(), at.world().now(), measure, amount);
}

void count_user_request(shard& at, request& what, const answer& done, rt::time_point now) {
  using wire::protocol::api_key;
  user_meter* const meter = find_user_meter(at, what);
  if (meter == nullptr) return;
  const auto key = static_cast<api_key>(what.api_key);
  meter->add(at.world(), now, user_measure::requests, 1);
  if (key == api_key::produce) meter->add(at.world(), now, user_measure::produced_bytes, what.frame_bytes);
  if (key == api_key::fetch || key == api_key::share_fetch)
    meter->add(at.world(), now, user_measure::fetched_bytes, done.frame.size_bytes);
  // The pauses of requests in flight overlap, so only the extension counts.
  peer_info& peer = *what.peer;
  if (peer.muted_until <= std::max(now, peer.counted_pause_until)) return;
  const auto pause =
      std::chrono::round<std::chrono::milliseconds>(peer.muted_until - std::max(now, peer.counted_pause_until));
  peer.counted_pause_until = peer.muted_until;
  peer.paused_ms.add(static_cast<std::size_t>(pause.count()), now);
  meter->add(at.world(), now, user_measure::throttled_ms, static_cast<std::uint64_t>(pause.count()));
}

}  // namespace moldau::broker
