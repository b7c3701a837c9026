#include <algorithm>
#include <any>

#include "core/wire/protocol/share_fetch_request.hpp"
#include "core/wire/protocol/share_fetch_response.hpp"
#include "testing/fake_broker/apis.hpp"
#include "testing/fake_broker/share_call.hpp"

namespace moldau::testing::fake {

using wire::protocol::share_fetch_request;
using wire::protocol::share_fetch_response;

namespace {

/// Kept while the fetch waits.
struct open_share_fetch {
  rt::time_point until;
  std::map<topic_id_partition, errc> acknowledged;
};

/// Updates the session and applies the acknowledgements.
errc begin_share_fetch(const share_fetch_request& asked, call& what, open_share_fetch& kept) {
  const std::string member(asked.member_id.value_or(""));
  share_group* const group = make_share_group(what, asked.group_id.value_or(""));
  if (const errc wrong = check_share_session(what, group, member, asked.share_session_epoch); wrong != errc::none) {
    return wrong;
  }
  std::set<topic_id_partition>& partitions = group->sessions.at({what.on.id, member}).partitions;
  for (const auto& of : asked.topics) {
    for (const auto& one : of.partitions) {
      const topic_id_partition key{of.topic_id, one.partition_index};
      partitions.insert(key);
      if (one.acknowledgement_batches.empty()) continue;
      kept.acknowledged[key] = apply_acknowledgement_batches(what, *group, member, key, one.acknowledgement_batches);
    }
  }
  for (const auto& of : asked.forgotten_topics_data) {
    for (const partition_id id : of.partitions) partitions.erase({of.topic_id, id});
  }
  if (asked.share_session_epoch == -1) end_share_session(what, *group, member);
  return errc::none;
}

/// Acquires up to `room` offsets, which needn't end with a batch.
errc acquire(const share_fetch_request& asked, call& what, share_group& group, const topic_id_partition& key,
             std::int32_t& room, share_fetch_response::partition_data& to) {
  const auto led = led_partition(what, key);
  if (!led) return led.error().code;
  const partition_log& log = (*led)->log;
  const fake_broker_options& options = what.in.options;
  share_partition& state = group.partitions[key];
  if (state.start == no_offset) state.start = options.share_from_earliest ? log.start() : log.end();
  auto& ranges = to.acquired_records;
  for (offset at = state.start; at < log.end() && room > 0; ++at) {
    share_delivery& record = state.deliveries[at];
    if (record.is_finished || !record.owner.empty()) continue;
    record = {.count = static_cast<std::int16_t>(record.count + 1),
              .owner = std::string(asked.member_id.value_or("")),
              .locked_until = what.now() + std::chrono::milliseconds(options.share_lock_duration_ms),
              .acquired_under = log.epoch(),
              .acquired_on = what.on.id};
    --room;
    if (ranges.empty() || ranges.back().last_offset + 1 != at || ranges.back().delivery_count != record.count) {
      ranges.push_back({.first_offset = at, .delivery_count = record.count});
    }
    ranges.back().last_offset = at;
  }
  if (ranges.empty()) return errc::none;
  const auto bytes = log.read(ranges.front().first_offset, ranges.back().last_offset + 1, SIZE_MAX, true);
  to.records = as_bytes(what.keep(std::string(as_text(bytes))));
  return errc::none;
}

}  // namespace

outcome handle_share_fetch(call& what) {
  return serve<share_fetch_request, share_fetch_response>(
      what, [&](const share_fetch_request& asked, share_fetch_response& out) -> std::optional<rt::time_point> {
        if (what.is_first()) {
          open_share_fetch fresh{.until = what.now() + std::chrono::milliseconds(std::max(asked.max_wait_ms, 0))};
          out.error_code = begin_share_fetch(asked, what, fresh);
          if (out.error_code != errc::none) return done;
          what.kept = std::move(fresh);
        }
        const auto& kept = std::any_cast<const open_share_fetch&>(what.kept);
        std::map<topic_id_partition, share_fetch_response::partition_data> told;
        bool has_news = true;
        share_group* const group = find_share_group(what, asked.group_id.value_or(""));
        const std::pair session(what.on.id, std::string(asked.member_id.value_or("")));
        if (group != nullptr && group->sessions.contains(session)) {
          has_news = false;
          std::int32_t room = asked.max_records;
          for (const topic_id_partition& key : group->sessions.at(session).partitions) {
            auto& to = told[key];
            to.error_code = what.judge([&] { return acquire(asked, what, *group, key, room, to); });
            has_news = has_news || to.error_code != errc::none || !to.acquired_records.empty();
          }
        }
        if (!has_news && what.now() < kept.until && !what.in.stopped) return kept.until;
        for (const auto& [key, code] : kept.acknowledged) told[key].acknowledge_error_code = code;
        out.acquisition_lock_timeout_ms = what.in.options.share_lock_duration_ms;
        for (auto& [key, to] : told) {
          if (out.responses.empty() || out.responses.back().topic_id != key.topic) {
            out.responses.push_back({.topic_id = key.topic});
          }
          to.partition_index = key.partition;
          to.current_leader = {.leader_id = no_broker, .leader_epoch = no_leader_epoch};
          out.responses.back().partitions.push_back(std::move(to));
        }
        return done;
      });
}

}  // namespace moldau::testing::fake
