#include "server/broker/share/share_call.hpp"

#include <chrono>

#include "server/broker/access/authorize.hpp"
#include "server/broker/shard.hpp"
#include "server/broker/share/share_service.hpp"
#include "server/broker/topic_view.hpp"

namespace moldau::broker {

result<void> share_call::check(std::optional<std::string_view> group, std::optional<std::string_view> member) {
  constexpr std::size_t member_id_bytes_max = 36;
  if (const std::string_view why = coord::why_share_groups_are_off(shard_.image(), shard_.config()); !why.empty()) {
    return fail(errc::unsupported_version, std::string(why));
  }
  if (!group || group->empty()) return fail(errc::invalid_request, "The request has no group id.");
  if (!authorize(shard_, what_, privileges::read_group, *group)) {
    return std::unexpected(authorization_error(what_, privileges::read_group));
  }
  if (!member || member->empty() || member->size() > member_id_bytes_max) {
    return fail(errc::invalid_request, "The member id must have 1 to 36 characters.");
  }
  key_ = {std::string(*group), std::string(*member)};
  return {};
}

void share_call::add_ranges(named_partition& to, offset first, offset last, std::span<const std::int8_t> types,
                            bool may_renew) {
  to.has_acknowledgements = true;
  const auto is_unknown = [&](std::int8_t type) {
    return type < 0 ||
           type > std::to_underlying(may_renew ? acknowledgement_type::renew : acknowledgement_type::reject);
  };
  if (first < offset(0) || last < first || last == offset(INT64_MAX) ||
      (!to.ranges.empty() && first <= to.ranges.back().last) ||
      (types.size() != 1 && std::cmp_not_equal(types.size(), last - first + 1)) ||
      std::ranges::any_of(types, is_unknown)) {
    to.outcome = fail(errc::invalid_request,
                      "Acknowledgements need ascending ranges, with one valid type or one for each offset.");
    return;
  }
  for (const std::int8_t number : types) {
    const acknowledgement next{first, types.size() == 1 ? last : first, static_cast<acknowledgement_type>(number)};
    if (!to.ranges.empty() && to.ranges.back().type == next.type && to.ranges.back().last + 1 == next.first) {
      to.ranges.back().last = next.last;
    } else {
      to.ranges.push_back(next);
    }
    ++first;
  }
}

rt::task<result<void>> share_call::advance_session(std::int32_t epoch, bool adds,
                                                   std::span<const topic_id_partition> forgotten) {
  // A session may name partitions that this broker hasn't heard of yet, but not any number of them.
  constexpr std::size_t unknown_partitions_max = 10'000;
  const bool has_acknowledgements = std::ranges::any_of(named_, &named_partition::has_acknowledgements);
  if (epoch == share_sessions::open_epoch && !adds)
    co_return fail(errc::invalid_share_session_epoch, "Only a fetch opens a share session.");
  if (epoch == share_sessions::open_epoch && has_acknowledgements) {
    co_return fail(errc::invalid_request, "The request that opens a share session can't have acknowledgements.");
  }
  std::vector<topic_id_partition> added;
  if (adds) std::ranges::transform(named_, std::back_inserter(added), &named_partition::id);
  const share_sessions::step next{
      .epoch = epoch,
      .added = added,
      .forgotten = forgotten,
      .sessions_max = static_cast<std::size_t>(shard_.config().int32("group.share.max.share.sessions")),
      .partitions_max = unknown_partitions_max + (shard_.partitions().size() * shard_.world().core_count())};
  MOLDAU_CO_TRY_ASSIGN(session_, co_await shard_.shares().advance_session(key_, next, *what_.peer));
  closes_ = epoch == share_sessions::close_epoch;
  co_return result<void>{};
}

result<void> share_call::check_readable(const topic_id_partition& id) {
  const topic_view* topic = shard_.find_topic(id.topic);
  if (topic == nullptr) return fail(errc::unknown_topic_id);
  if (!authorize(shard_, what_, privileges::read_topic, topic->name)) {
    return std::unexpected(authorization_error(what_, privileges::read_topic));
  }
  if (!topic->has_partition(id.partition)) return fail(errc::unknown_topic_or_partition);
  return {};
}

rt::task<void> share_call::acknowledge() {
  std::vector<bool> cores(shard_.world().core_count());
  for (named_partition& one : named_) {
    if (!one.has_acknowledgements || !one.outcome) continue;
    if (auto readable = check_readable(one.id); !readable) one.outcome = std::unexpected(readable.error());
    if (one.outcome) cores[shard_.core_of(one.id)] = true;
  }
  const auto busy_cores = std::ranges::count(cores, true);
  const rt::time_point deadline =
      shard_.world().now() +
      std::chrono::milliseconds(2 * std::int64_t{shard_.config().int32("share.coordinator.write.timeout.ms")});
  const auto visit = [&](unsigned core, bool applies, bool waits) -> rt::task<void> {
    share_service& service = shard_.on_core(core).shares();
    for (const bool is_waiting : {false, true}) {
      for (named_partition& one : named_) {
        if (!(is_waiting ? waits : applies) || !one.has_acknowledgements || !one.outcome ||
            shard_.core_of(one.id) != core)
          continue;
        const auto found = service.find_partition(key_.group, one.id, false);
        if (!found) {
          one.outcome = std::unexpected(found.error());
        } else if (!is_waiting) {
          one.outcome = (*found)->acknowledge(session_.holder, one.ranges);
        } else if (const auto stored = co_await (*found)->await_stored(*one.outcome, deadline); !stored) {
          one.outcome = std::unexpected(stored.error());
        }
      }
    }
  };
  // All writes begin before the first is waited for.
  for (unsigned core = 0; core < cores.size(); ++core) {
    if (cores[core]) co_await shard_.world().call_on(core, [&] { return visit(core, true, busy_cores == 1); });
  }
  for (unsigned core = 0; busy_cores > 1 && core < cores.size(); ++core) {
    if (cores[core]) co_await shard_.world().call_on(core, [&] { return visit(core, false, true); });
  }
  if (closes_) co_await shard_.shares().close_session(key_, session_.id);
}

std::int32_t share_call::lock_duration_ms() const {
  return coord::delivery_settings::lock_duration_of(shard_.image(), shard_.config(), key_.group);
}

share_call::leader share_call::leader_of(const topic_id_partition& id, bool names_leader) {
  const metadata::topic* topic = shard_.image().find_topic(id.topic);
  const metadata::partition* partition = topic == nullptr ? nullptr : topic->find(id.partition);
  if (partition == nullptr || !names_leader) return {};
  const metadata::broker_registration* broker = shard_.image().find_broker(partition->leader);
  const auto* listener = broker == nullptr || broker->fenced ? nullptr : broker->find_listener(what_.peer->listener);
  if (listener == nullptr) return {};
  leader out{partition->leader, partition->leader_epoch, what_.arena.store(std::string_view(listener->host)),
             listener->port};
  if (broker->rack) out.rack = what_.arena.store(std::string_view(*broker->rack));
  return out;
}

}  // namespace moldau::broker
