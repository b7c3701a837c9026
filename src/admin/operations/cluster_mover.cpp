#include "admin/operations/cluster_mover.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "admin/operations/cluster_placement.hpp"
#include "core/values/backoff.hpp"

namespace moldau::operations {
namespace {

constexpr std::int64_t move_poll_ms_min = 50;
constexpr std::int64_t move_poll_ms_max = 1'000;
constexpr std::int64_t move_line_interval_ms = 5'000;

/// Whether `replicas` are the move's target followed by those that leave, and can't be its start or its end.
bool shows_move_in_progress(const std::vector<broker_id>& replicas, const balance::move& one) {
  return replicas.size() > one.to.size() && replicas.size() == one.from.size() + one.added().size() &&
         !one.added().empty() && std::equal(one.to.begin(), one.to.end(), replicas.begin());
}

}  // namespace

cluster_mover::cluster_mover(client::admin& admin, move_host host, options chosen)
    : admin_(admin), host_(std::move(host)), options_(chosen), throttles_(admin) {}

void cluster_mover::note(std::string text) {
  if (!text.empty() && text != last_note_) host_.note(text);
  last_note_ = std::move(text);
}

result<void> cluster_mover::pause(std::int64_t time_ms) const {
  const std::int64_t until_ms = host_.steady_ms() + time_ms;
  while (!host_.is_interrupted() && host_.steady_ms() < until_ms) {
    host_.sleep_until_ms(std::min(until_ms, host_.steady_ms() + move_poll_ms_min));
  }
  if (host_.is_interrupted()) return fail(errc::cancelled, "interrupted");
  return {};
}

result<void> cluster_mover::retry(const std::function<result<void>()>& call) {
  for (;;) {
    MOLDAU_TRY(pause(0));
    auto done = call();
    if (done || !is_temporary(done.error())) return done;
    note(fmt::format("retrying: {}", done.error().message));
    MOLDAU_TRY(pause(move_poll_ms_max));
  }
}

result<void> cluster_mover::prepare(bool is_resuming) {
  MOLDAU_TRY(retry([this] { return throttles_.load(); }));
  if (const std::string topic = throttles_.permanent_topic(); !topic.empty()) {
    const std::string why =
        fmt::format("topic {} throttles all its replicas, so the brokers' throttled rates stay as they are", topic);
    if (options_.throttle) return fail(errc::invalid_argument, why + ": change those instead of giving --throttle");
    note(why);
  } else if (!options_.throttle && !(is_resuming && throttles_.has_lists())) {
    options_.throttle = options_.default_throttle;
  }
  return {};
}

result<void> cluster_mover::throttle(moves wave) {
  const bool copies = std::ranges::any_of(wave, [](const balance::move& one) { return !one.added().empty(); });
  if (copies && options_.throttle) MOLDAU_TRY(throttles_.set_rates(*options_.throttle));
  return throttles_.set_lists(options_.throttle == 0 ? moves() : wave);
}

result<void> cluster_mover::start(moves wave) {
  client::reassignment_targets targets;
  bool changes_factor = false;
  for (const balance::move& one : wave) {
    targets[one.name] = one.to;
    changes_factor = changes_factor || one.to.size() != one.from.size();
  }
  // The controller refuses a plan that was made from outdated replicas, unless it is older than Kafka 4.1.
  auto done = admin_.alter_reassignments(targets, {.allow_replication_factor_change = changes_factor}).get();
  if (!done && done.error().code == errc::unsupported_version) done = admin_.alter_reassignments(targets).get();
  if (!done) return std::unexpected(done.error());
  for (const auto& [name, outcome] : *done) {
    if (outcome || outcome.error().code == errc::unknown_topic_or_partition) continue;
    return fail(outcome.error().code,
                fmt::format("{} can't move: {}", balance::format_partition(name), outcome.error().message));
  }
  return {};
}

result<void> cluster_mover::await(moves wave, moves waiting, move_progress& progress) {
  std::vector<balance::move> moving(wave.begin(), wave.end());
  std::int64_t next_reading_ms = 0;
  for (std::int64_t poll_ms = move_poll_ms_min;; poll_ms = values::backoff_ms(poll_ms, 1, move_poll_ms_max)) {
    MOLDAU_TRY(retry([&]() -> result<void> {
      MOLDAU_TRY_ASSIGN(const auto listed, admin_.list_reassignments().get());
      std::erase_if(moving, [&](const balance::move& one) { return !listed.contains(one.name); });
      return {};
    }));
    if (moving.empty()) return {};
    // Progress is only shown: a reading that fails is left out.
    if (host_.steady_ms() >= next_reading_ms) {
      if (const auto disks = read_disk_usage(admin_)) {
        progress.update(moving, waiting, *disks, host_.steady_ms());
        note(progress.obstacle());
      }
      next_reading_ms = host_.steady_ms() + 2 * move_poll_ms_max;
    }
    if (host_.steady_ms() >= next_line_ms_) {
      host_.show_progress(progress.line());
      next_line_ms_ = host_.steady_ms() + move_line_interval_ms;
    }
    MOLDAU_TRY(pause(poll_ms));
  }
}

result<void> cluster_mover::verify(moves wave) {
  std::set<std::string> names;
  for (const balance::move& one : wave) names.insert(one.name.topic);
  const std::int64_t deadline_ms = host_.steady_ms() + options_.metadata_lag_ms;
  for (;;) {
    MOLDAU_TRY_ASSIGN(const auto topics, admin_.describe_topics({names.begin(), names.end()}).get());
    std::string mismatch;
    bool is_outdated = false;
    for (const balance::move& one : wave) {
      const auto& topic = topics.at(one.name.topic);
      if (!topic && topic.error().code != errc::unknown_topic_or_partition) return std::unexpected(topic.error());
      const auto index = static_cast<std::size_t>(one.name.partition.value());
      if (!topic || index >= topic->partitions.size()) {
        note(fmt::format("topic {} was deleted", one.name.topic));
      } else if (shows_move_in_progress(topic->partitions[index].replicas, one)) {
        is_outdated = true;
      } else if (topic->partitions[index].replicas != one.to) {
        mismatch = fmt::format("{} is on brokers {} instead of {}: its move was cancelled or changed",
                               balance::format_partition(one.name), format_brokers(topic->partitions[index].replicas),
                               format_brokers(one.to));
      }
    }
    if (mismatch.empty() && !is_outdated) return {};
    if (host_.steady_ms() >= deadline_ms) {
      if (is_outdated) return fail(errc::timed_out, "a broker's metadata lags behind the controller's");
      return fail(errc::invalid_replica_assignment, std::move(mismatch));
    }
    MOLDAU_TRY(pause(4 * move_poll_ms_min));
  }
}

result<void> cluster_mover::run(std::vector<balance::move> ongoing, const std::vector<balance::move>& planned) {
  // The ongoing moves are the first wave. One may wait for a broker that the plan replaces.
  std::vector<balance::move> all = std::move(ongoing);
  const std::size_t resumed = all.size();
  std::map<topic_partition, std::size_t> index;
  for (std::size_t i = 0; i < resumed; ++i) index[all[i].name] = i;
  std::vector<balance::move> retargeted;
  for (const balance::move& one : planned) {
    if (const auto found = index.find(one.name); found != index.end()) {
      all[found->second].to = one.to;
      retargeted.push_back(one);
    } else {
      all.push_back(one);
    }
  }
  move_progress progress(all);
  for (moves rest = all; !rest.empty();) {
    const bool is_resumed = resumed > 0 && rest.size() == all.size();
    const moves wave = rest.first(is_resumed ? resumed : std::min(rest.size(), options_.wave_moves));
    rest = rest.subspan(wave.size());
    MOLDAU_TRY(retry([&] { return throttle(wave); }));
    if (const moves changed = is_resumed ? moves(retargeted) : wave; !changed.empty()) {
      MOLDAU_TRY(retry([&] { return start(changed); }));
    }
    MOLDAU_TRY(await(wave, rest, progress));
    MOLDAU_TRY(retry([&] { return verify(wave); }));
    std::vector<topic_partition> moved;
    for (const balance::move& one : wave) moved.push_back(one.name);
    MOLDAU_TRY(elect_leaders(moved));
  }
  return {};
}

result<void> cluster_mover::elect_leaders(const std::optional<std::vector<topic_partition>>& partitions) {
  return retry([&]() -> result<void> {
    MOLDAU_TRY_ASSIGN(const auto done, admin_.elect_leaders(client::election::preferred, partitions).get());
    std::uint64_t failed = 0;
    for (const auto& [name, outcome] : done) {
      if (outcome) continue;
      const errc code = outcome.error().code;
      if (code == errc::preferred_leader_not_available) {
        ++failed;
      } else if (code != errc::election_not_needed && code != errc::unknown_topic_or_partition) {
        return outcome;
      }
    }
    if (failed > 0) {
      note(fmt::format(
          "the preferred leader of {} partition{} is down or out of sync; 'moldau cluster elect' makes it lead later",
          failed, failed == 1 ? "" : "s"));
    }
    return {};
  });
}

result<void> cluster_mover::remove_throttles() {
  return retry([this]() -> result<void> {
    MOLDAU_TRY_ASSIGN(const auto listed, admin_.list_reassignments().get());
    if (!listed.empty()) {
      note("the throttles stay while other moves are in progress; 'moldau cluster moves --wait' removes them then");
      return {};
    }
    MOLDAU_TRY(throttles_.set_lists({}));
    MOLDAU_TRY_ASSIGN(const auto unreached, throttles_.set_rates(0));
    if (!unreached.empty()) {
      note(
          fmt::format("broker {} is down and keeps its throttled rates, which no replica uses any more; 'moldau "
                      "cluster moves --wait' removes them when it is back",
                      format_brokers(unreached)));
    }
    return {};
  });
}

}  // namespace moldau::operations
