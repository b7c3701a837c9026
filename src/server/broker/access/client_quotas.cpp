#include "server/broker/access/client_quotas.hpp"

#include <algorithm>
#include <chrono>
#include <limits>
#include <utility>

#include "server/broker/access/client_address.hpp"
#include "server/metadata/quotas.hpp"

namespace moldau::broker {

template <typename Value>
Value& quota_table::by_name<Value>::place_of(const metadata::quota_entity& entity, std::string_view type) {
  const auto part = entity.find(std::string(type));
  if (part == entity.end()) return unnamed;
  return part->second ? named[*part->second] : by_default;
}

std::string_view quota_name(quota_kind kind) {
  constexpr std::array<std::string_view, quota_kind_count> names{
      metadata::producer_byte_rate, metadata::consumer_byte_rate, metadata::request_percentage,
      metadata::controller_mutation_rate, metadata::connection_creation_rate};
  return names[std::to_underlying(kind)];
}

quota_table::quota_table(const metadata::image& image) : source_(image.client_quotas) {
  for (const auto& [entity, values] : *source_) {
    for (const auto& [key, value] : values) {
      if (!(value > 0) || entity.empty() || !add(entity, key, value)) ++unenforced_;
    }
  }
}

bool quota_table::add(const metadata::quota_entity& entity, std::string_view key, double value) {
  // No client gets near this, and products with it stay finite.
  const double rate = std::min(value, 0x1p63);
  if (key == metadata::connection_creation_rate) {
    const auto& [type, address] = *entity.begin();
    if (entity.size() != 1 || type != metadata::ip_entity || (address && address_bytes(*address).empty())) return false;
    (address ? by_address_.named[canonical_address(*address)] : by_address_.by_default) = rate;
    return true;
  }
  const auto is_client_part = [](const auto& part) {
    return part.first == metadata::user_entity || part.first == metadata::client_id_entity;
  };
  if (!std::ranges::all_of(entity, is_client_part)) return false;
  for (const quota_kind kind : {quota_kind::produce, quota_kind::fetch, quota_kind::request, quota_kind::mutation}) {
    if (key != quota_name(kind)) continue;
    constexpr double nanoseconds_per_percent = 1e7;
    by_client& of_user = by_kind_[std::to_underlying(kind)].place_of(entity, metadata::user_entity);
    of_user.place_of(entity, metadata::client_id_entity) =
        kind == quota_kind::request ? rate * nanoseconds_per_percent : rate;
    return true;
  }
  return false;
}

std::optional<client_quota> quota_table::find_for_address(std::string_view address) const {
  const auto own = by_address_.named.find(address);
  const std::optional<double>& rate = own == by_address_.named.end() ? by_address_.by_default : own->second;
  if (!rate) return std::nullopt;
  return client_quota{.kind = quota_kind::connection, .per_second = *rate, .user = address};
}

std::optional<client_quota> quota_table::find(quota_kind kind, std::string_view user,
                                              std::string_view client_id) const {
  const auto find_in = [&](const by_client& all, std::optional<std::string_view> of) -> std::optional<client_quota> {
    const auto own = all.named.find(client_id);
    const std::optional<double>& rate = own == all.named.end() ? all.by_default : own->second;
    if (rate) return client_quota{.kind = kind, .per_second = *rate, .user = of, .client_id = client_id};
    if (all.unnamed) return client_quota{.kind = kind, .per_second = *all.unnamed, .user = of};
    return std::nullopt;
  };
  const by_name<by_client>& users = by_kind_[std::to_underlying(kind)];
  if (const auto own = users.named.find(user); own != users.named.end()) {
    if (const auto found = find_in(own->second, user)) return found;
  }
  if (const auto found = find_in(users.by_default, user)) return found;
  return find_in(users.unnamed, std::nullopt);
}

void quota_usage::bucket::drain(rt::time_point now) {
  // Another core may have read the clock later and come first.
  if (now <= updated) return;
  used = std::max(0.0, used - per_second * std::chrono::duration<double>(now - updated).count());
  updated = now;
}

quota_usage::bucket& quota_usage::drained_bucket(const client_quota& quota, rt::time_point now) {
  auto found = buckets_.find(std::tuple(quota.kind, quota.user, quota.client_id));
  if (found == buckets_.end()) {
    if (buckets_.size() >= sweep_at_size_) {
      // An empty bucket is the same as none.
      for (auto& [unused, one] : buckets_) one.drain(now);
      std::erase_if(buckets_, [](const auto& one) { return one.second.used == 0; });
      sweep_at_size_ = std::max(first_sweep_size, 2 * buckets_.size());
    }
    found = buckets_.emplace(key(quota.kind, quota.user, quota.client_id), bucket{.updated = now}).first;
  }
  bucket& own = found->second;
  own.drain(now);
  own.per_second = quota.per_second;
  return own;
}

rt::duration quota_usage::pause_of(const bucket& own, quota_kind kind) const {
  const auto over = std::chrono::duration<double>(own.used / own.per_second) -
                    (kind == quota_kind::mutation ? mutation_burst_ : burst_);
  // Responses tell the pause in 32 bits of milliseconds.
  constexpr double pause_ms_max = std::numeric_limits<std::int32_t>::max();
  const double pause_ms = std::clamp(std::chrono::duration<double, std::milli>(over).count(), 0.0, pause_ms_max);
  const rt::duration pause = std::chrono::milliseconds(static_cast<std::int64_t>(pause_ms));
  return kind == quota_kind::request || kind == quota_kind::connection ? std::min(pause, window_) : pause;
}

rt::duration quota_usage::record(const client_quota& quota, std::uint64_t amount, rt::time_point now) {
  const std::scoped_lock locked(guard_);
  bucket& own = drained_bucket(quota, now);
  own.used += static_cast<double>(amount);
  if (quota.kind == quota_kind::request) {
    // Short pauses may never pay the debt off. Kafka's windows forget it after one burst, too.
    own.used = std::min(own.used, 2 * own.per_second * std::chrono::duration<double>(burst_).count());
  }
  return pause_of(own, quota.kind);
}

rt::duration quota_usage::try_record(const client_quota& quota, std::uint64_t amount, rt::time_point now) {
  const std::scoped_lock locked(guard_);
  bucket& own = drained_bucket(quota, now);
  const rt::duration pause = pause_of(own, quota.kind);
  if (pause == rt::duration::zero()) own.used += static_cast<double>(amount);
  return pause;
}

std::size_t quota_usage::buckets() const {
  const std::scoped_lock locked(guard_);
  return buckets_.size();
}

}  // namespace moldau::broker
