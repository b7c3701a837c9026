#include "tests/sim/tiering_checks.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "core/bytes/crc32c.hpp"
#include "core/wire/protocol/delete_records_request.hpp"
#include "core/wire/protocol/delete_records_response.hpp"
#include "core/wire/protocol/fetch_request.hpp"
#include "core/wire/protocol/fetch_response.hpp"
#include "core/wire/record_reader.hpp"
#include "server/broker/node.hpp"
#include "server/metadata/image.hpp"
#include "server/replica/partition.hpp"
#include "server/tiering/manifest.hpp"
#include "server/tiering/object_keys.hpp"
#include "tests/sim/session.hpp"

namespace moldau::scenarios {
namespace {

using namespace std::chrono_literals;

constexpr const char* events_topic = "events";
constexpr std::size_t observer_replica = 3;
/// Longer than the time between two sweeps of a partition.
constexpr rt::duration orphan_limit = 6min;

}  // namespace

tiering_checks::tiering_checks(testing::sim::simulator& world, broker_group& group, cluster_operator& by, verdict& out)
    : world_(world), group_(group), operator_(by), out_(out), store_(world), voter_replica_(world.random().below(3)) {
  for (std::size_t i = 0; i < group.size(); ++i) {
    group.at(i).set_object_store([this](rt::world& from) { return store_.connect(from); });
  }
  group.set_watcher([this] { check_tiers(); });
}

void tiering_checks::await(std::string_view what, const std::function<bool()>& holds, rt::duration limit) {
  if (!group_.live_until(holds, limit) && out_.passed()) out_.fail(fmt::format("{} though nothing fails", what));
}

replica::partition* tiering_checks::leader_of(std::string_view topic) const {
  const auto image = group_.newest_image();
  const metadata::partition* known = image == nullptr ? nullptr : image->find_partition(topic, partition_id(0));
  if (known == nullptr || known->leader == no_broker) return nullptr;
  replica::partition* found =
      group_.find_replica(static_cast<std::size_t>(known->leader.value() - 1), std::string(topic), partition_id(0));
  return found != nullptr && found->leads() && found->epoch() == known->leader_epoch ? found : nullptr;
}

rt::endpoint tiering_checks::address_of(const replica::partition& leader) const {
  return {fmt::format("broker-{}", leader.state().leader.value()), 9092};
}

void tiering_checks::await_in_sync() {
  await("the replicas don't catch up", [&] {
    group_.revive();
    return group_.find_gap().empty();
  });
}

/// No replica has given up a record that the store lacks, and the store has every listed segment intact.
void tiering_checks::check_tiers() {
  const auto image = world_.now() < next_check_ ? nullptr : group_.newest_image();
  if (image == nullptr) return;
  next_check_ = world_.now() + 200ms;
  for (const auto& [id, topic] : *image->remote_topics) {
    const auto remote = image->find_remote_log({id, partition_id(0)});
    if (image->find_topic(id) == nullptr) continue;
    for (std::size_t i = 0; i < group_.size(); ++i) {
      const replica::partition* replica = group_.find_replica(i, topic->name, partition_id(0));
      // A node's partitions learn of a change before its view is complete, and the newest view may have just died.
      if (replica == nullptr || replica->id().topic != id || replica->remote() == nullptr) continue;
      if (replica->log().log_start() > std::max(replica->remote()->end(), remote->end()) &&
          replica->has_remote_segments()) {
        out_.fail(fmt::format("broker {} has deleted records of {} that aren't uploaded", i + 1, topic->name));
      }
    }
    if (group_.active_controller() == nullptr) continue;
    const auto latest = group_.active_controller()->view().image->find_remote_log({id, partition_id(0)});
    const std::string folder =
        tiering::partition_folder(group_.active_controller()->cluster_id(), topic->name, {id, partition_id(0)});
    for (const metadata::remote_segment& one : remote->segments) {
      const std::string prefix = tiering::segment_folder(folder, one);
      // The leader of `events` may know of a deletion that no ready node does.
      if (latest == nullptr || (topic->name == events_topic && !store_.objects().contains(prefix + "manifest")) ||
          !checked_attempts_.insert(one.attempt).second) {
        continue;
      }
      const auto described = tiering::manifest::decode(store_.objects()[prefix + "manifest"], one);
      const bytes_view batches = store_.objects()[fmt::format("{}{:020}.log", prefix, one.base.value())];
      const auto is_intact = [&](const tiering::chunk& part) {
        return bytes::crc32c(batches.subspan(part.position, part.size_bytes)) == part.crc;
      };
      if (described && batches.size() == one.size_bytes && std::ranges::all_of(described->chunks, is_intact)) continue;
      out_.fail(fmt::format("the metadata lists {}, which is missing or damaged", prefix));
    }
  }
}

void tiering_checks::begin() {
  // Another cluster's object, under a name that looks like garbage.
  store_.objects()["other-cluster/events-AAAAAAAAAAAAAAAAAAAAAQ/0/0000000000-0000000000000001/manifest"] = {};
  create_events();
  write_events(3);
}

void tiering_checks::create_events() {
  await("the topic isn't made", [&] {
    if (leader_of(events_topic) != nullptr) return true;
    operator_.perform(operator_.create_topic(
        events_topic, {voter_replica_, observer_replica},
        {{"remote.storage.enable", "true"}, {"min.insync.replicas", "1"}, {"retention.ms", "-1"}}));
    return false;
  });
}

void tiering_checks::write_events(std::size_t count) {
  for (std::size_t i = 0; i < count && out_.passed(); ++i) {
    const std::size_t number = next_event_++;
    if (operator_.perform(operator_.write(events_topic, std::to_string(number), "value", 3000)) == errc::none) {
      expected_.insert(number);
    }
    group_.live(std::chrono::milliseconds(world_.random().below(500)));
  }
}

void tiering_checks::await_events_uploaded() {
  await("the events aren't uploaded", [&] {
    const replica::partition* leader = leader_of(events_topic);
    return leader != nullptr &&
           (leader->remote() == nullptr ? offset(0) : leader->remote()->end()) == leader->log().log_end();
  });
}

void tiering_checks::aim_at_upload() {
  const std::uint64_t target = store_.writes() + 1 + world_.random().below(8);
  world_.run_until([&] { return store_.writes() >= target; }, 3s);
  world_.run_for(std::chrono::milliseconds(world_.random().below(30)));
}

void tiering_checks::disturb_store() {
  constexpr auto last = std::to_underlying(memory_store::fault::damaged_writes);
  store_.set_fault(static_cast<memory_store::fault>(world_.random().below(last + 1)));
}

/// A replica that has missed uploads is elected, or a new one. Only records that were never uploaded may be lost.
void tiering_checks::elect_uncleanly() {
  has_elected_uncleanly_ = true;
  const bool elects_new_replica = world_.random().chance(0.3);
  const bool leaves_diverged = world_.random().chance(0.5);
  group_.at(observer_replica).host().kill();
  await("the killed replica stays in sync", [&] {
    const replica::partition* leader = leader_of(events_topic);
    return leader != nullptr && leader->state().in_sync.size() == 1 &&
           leader->state().leader.value() != observer_replica + 1;
  });
  write_events(3);
  await_events_uploaded();
  const std::size_t safe_below = next_event_;
  if (leaves_diverged) {
    store_.set_fault(memory_store::fault::down);
    write_events(2);
  }
  expected_.erase(expected_.lower_bound(safe_below), expected_.end());
  group_.at(voter_replica_).host().kill();
  heal();
  if (elects_new_replica) {
    voter_replica_ = (voter_replica_ + 1) % 3;
    await("the partition isn't reassigned", [&] {
      return operator_.perform(operator_.reassign({events_topic, partition_id(0)},
                                                  {{voter_replica_, observer_replica}})) == errc::none;
    });
  } else {
    group_.at(observer_replica).restart();
  }
  await("the stale replica isn't elected", [&] {
    if (leader_of(events_topic) != nullptr) return true;
    operator_.perform(operator_.elect_uncleanly(events_topic));
    group_.live(200ms);
    return false;
  });
  write_events(3);
  if (world_.random().chance(0.5)) await_events_uploaded();
  await_in_sync();
}

rt::task<errc> tiering_checks::delete_records(rt::endpoint at) {
  session broker("operator", operator_.host().core(), std::move(at), out_);
  wire::protocol::delete_records_request request;
  request.timeout_ms = 3000;
  request.topics.push_back(
      {.name = events_topic, .partitions = {{.partition_index = partition_id(0), .offset = offset(-1)}}});
  if (!co_await broker.connect()) co_return errc::network_exception;
  const auto response = co_await broker.call<wire::protocol::delete_records_response>(request, 2);
  co_return response ? response->message.topics.at(0).partitions.at(0).error_code : errc::network_exception;
}

void tiering_checks::delete_events() {
  expected_.clear();
  if (world_.random().chance(0.5)) {
    await("the records aren't deleted", [&] {
      const replica::partition* leader = leader_of(events_topic);
      return leader != nullptr && leader->high_watermark() == leader->log().log_end() &&
             operator_.perform(delete_records(address_of(*leader))) == errc::none;
    });
  } else {
    aim_at_upload();
    await("the topic isn't deleted", [&] {
      const errc code = operator_.perform(operator_.delete_topic(events_topic));
      return code == errc::none || code == errc::unknown_topic_or_partition;
    });
    await("the deleted topic stays",
          [&] { return group_.newest_image()->find_topic(std::string_view(events_topic)) == nullptr; });
    create_events();
  }
  deleted_below_ = next_event_;
}

void tiering_checks::operate(std::span<const std::string_view> topics) {
  write_events(2);
  heal();
  // The actions wait for all replicas, which a network that keeps failing never allows.
  const auto network = std::exchange(world_.net().settings(), {});
  await_in_sync();
  if (out_.passed()) take_action(topics);
  world_.net().settings() = network;
}

void tiering_checks::take_action(std::span<const std::string_view> topics) {
  switch (world_.random().below(5)) {
    case 0:
      return elect_uncleanly();
    case 1:
      return delete_events();
    case 2: {
      const std::size_t victim = world_.random().below(brokers);
      group_.at(victim).host().kill();
      operator_.wipe(victim);
      disturb_store();
      group_.live(2s);
      group_.revive();
      group_.live(3s);
      heal();
      return await_in_sync();
    }
    default: {
      const std::size_t first = world_.random().below(brokers);
      const topic_partition moved{std::string(topics[world_.random().below(topics.size())]), partition_id(0)};
      operator_.perform(operator_.reassign(moved, {{first, (first + 1) % brokers, (first + 2) % brokers}}));
    }
  }
}

void tiering_checks::await_local_deletion(std::span<const std::string_view> topics) {
  for (const std::string_view topic : topics) {
    await(fmt::format("the local records of {} aren't deleted", topic), [&] {
      const replica::partition* leader = leader_of(topic);
      return leader != nullptr && (leader->log().log_end() == offset(0) || leader->is_remote(offset(0)));
    });
  }
  if (world_.random().chance(0.3)) store_.set_fault(memory_store::fault::damaged_reads);
}

rt::task<errc> tiering_checks::fetch_events(rt::endpoint from, offset& position, std::vector<std::size_t>& into) {
  session broker("events-reader", operator_.host().core(), std::move(from), out_);
  wire::protocol::fetch_request request;
  request.max_wait_ms = 1000;
  request.min_bytes = 1;
  request.topics.push_back(
      {.topic = events_topic, .partitions = {{.fetch_offset = position, .partition_max_bytes = 200}}});
  if (!co_await broker.connect()) co_return errc::network_exception;
  const auto response = co_await broker.call<wire::protocol::fetch_response>(request, 10);
  if (!response) co_return errc::network_exception;
  const auto& data = response->message.responses.at(0).partitions.at(0);
  if (data.error_code != errc::none || data.records.is_null()) co_return data.error_code;
  wire::batch_iterator batches(data.records.bytes());
  while (const auto batch = batches.next().value()) {
    if (!batch->is_crc_ok() || batch->base_offset() != position)
      out_.fail("a fetch of events has a damaged batch, or a gap");
    auto records = wire::record_reader::over(batch->header(), batch->payload());
    for (record_view record; records.next(record).value();)
      into.push_back(std::stoul(std::string(as_text(record.key.value()))));
    position = batch->next_offset();
  }
  co_return errc::none;
}

void tiering_checks::check_events() {
  std::vector<std::size_t> numbers;
  std::optional<offset> position;
  await("the events can't be read", [&] {
    const replica::partition* leader = leader_of(events_topic);
    if (leader == nullptr || leader->high_watermark() < leader->log().log_end()) return false;
    if (!position) position = leader->log_start();
    if (*position >= leader->high_watermark()) return true;
    operator_.perform(fetch_events(address_of(*leader), *position, numbers));
    return false;
  });
  if (!out_.passed()) return;
  for (const std::size_t number : expected_) {
    if (std::ranges::count(numbers, number) != 1)
      out_.fail(fmt::format("the acknowledged event {} isn't there once", number));
  }
  if (std::ranges::any_of(numbers, [&](std::size_t number) { return number < deleted_below_; })) {
    out_.fail("a deleted event is there again");
  }
}

std::string tiering_checks::find_orphan() {
  if (group_.active_controller() == nullptr) return "no controller is active";
  const auto image = group_.newest_image();
  std::set<std::string> listed;
  for (const auto& [id, topic] : *image->remote_topics) {
    const std::string folder =
        tiering::partition_folder(group_.active_controller()->cluster_id(), topic->name, {id, partition_id(0)});
    for (const auto& one : image->find_remote_log({id, partition_id(0)})->segments) {
      listed.insert(tiering::segment_folder(folder, one));
    }
  }
  // An upload that was never recorded is the only copy of its records once an unclean election has lost them.
  for (const auto& [key, content] : store_.objects()) {
    const std::string folder = key.substr(0, key.rfind('/') + 1);
    if (has_elected_uncleanly_ && folder.contains(fmt::format("/{}-", events_topic)) &&
        key.substr(folder.size()) == tiering::keep_marker_name) {
      listed.insert(folder);
    }
  }
  for (const auto& [key, content] : store_.objects()) {
    if (!key.starts_with("other-cluster/") && !key.ends_with("/marker") &&
        !listed.contains(key.substr(0, key.rfind('/') + 1)))
      return key;
  }
  return store_.open_uploads() > 0 ? "an unfinished upload" : "";
}

void tiering_checks::finish() {
  check_events();
  heal();
  std::string orphan;
  for (const rt::duration until = world_.now() + orphan_limit; out_.passed() && !(orphan = find_orphan()).empty();) {
    if (world_.now() >= until) out_.fail(fmt::format("no segment owns {}, and it stays", orphan));
    group_.live(1s);
  }
  const auto is_foreign = [](const auto& one) { return one.first.starts_with("other-cluster/"); };
  if (std::ranges::none_of(store_.objects(), is_foreign)) out_.fail("another cluster's object was deleted");
  // The cleanup has taken nothing that is needed.
  if (out_.passed()) check_events();
}

}  // namespace moldau::scenarios
