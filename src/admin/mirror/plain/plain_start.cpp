#include "admin/mirror/plain/plain_start.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "admin/copy/messages.hpp"
#include "admin/copy/reader.hpp"
#include "client/concurrently.hpp"

namespace moldau::mirror {
namespace {

using plain_ptr = std::shared_ptr<plain_partition>;

rt::task<result<std::map<topic_partition, offset>>> list_all_offsets(site& at, std::vector<topic_partition> of,
                                                                     client::offset_spec which) {
  const auto listed = co_await list_offsets(at, std::move(of), which, persistence::until_timeout);
  std::map<topic_partition, offset> out;
  for (const auto& [partition, found] : listed) {
    MOLDAU_CO_TRY_ASSIGN(out[partition], found);
  }
  co_return out;
}

rt::task<result<std::map<topic_partition, log_tail>>> list_ranges(site& at, const std::vector<topic_partition>& of) {
  MOLDAU_CO_TRY_ASSIGN(const auto starts, co_await list_all_offsets(at, of, client::offset_spec::earliest()));
  MOLDAU_CO_TRY_ASSIGN(const auto ends, co_await list_all_offsets(at, of, client::offset_spec::latest()));
  std::map<topic_partition, log_tail> out;
  for (const topic_partition& one : of) out[one] = {.start = starts.at(one), .end = ends.at(one)};
  co_return out;
}

/// For a copy with records but no resume point. The point may have expired, or another program wrote the records.
result<void> check_unknown_copy(const plain_partition& of, const log_tail& source, const service_options& options) {
  const offset position = of.tracker.position();
  const std::string finding =
      fmt::format("partition {} of '{}' at the destination holds records, but group '{}' has no position for it",
                  of.target.partition.value(), of.target.topic, options.plain->group);
  if (position < source.end && of.target.topic == copy::registry_topic) {
    return fail(errc::invalid_argument,
                finding +
                    ": if they are the destination's own schemas, add --exclude _schemas. If an earlier mirror "
                    "has copied them, run once with -t _schemas --restart --once");
  }
  if (position < source.end) {
    return fail(errc::invalid_argument, fmt::format("{}. If it isn't a copy, use --exclude or --prefix. To append to "
                                                    "it, run the mirror for this topic alone (-t {} --restart --once)",
                                                    finding, of.name.topic));
  }
  if (!source.is_empty()) options.note(fmt::format("{}: copying begins at offset {}", finding, position.value()));
  return {};
}

/// A topic that the user may not describe counts as not compacted.
rt::task<result<void>> read_tombstone_retention(site& source, const std::vector<plain_ptr>& partitions) {
  topic_table topics;
  for (const plain_ptr& one : partitions) topics.try_emplace(one->name.topic);
  MOLDAU_CO_TRY_ASSIGN(const topic_table described, co_await copy::read_topic_settings(source, std::move(topics)));
  for (const plain_ptr& one : partitions) {
    const topic_facts& topic = described.at(one->name.topic);
    if (topic.is_compacted())
      one->tombstone_retention_ms = std::strtoll(topic.setting("delete.retention.ms").c_str(), nullptr, 10);
  }
  co_return result<void>();
}

/// Reads the records that a killed run wrote in these ranges of the copies.
rt::task<result<void>> read_copied_tails(site& destination, const std::vector<std::pair<plain_ptr, log_tail>>& ranges) {
  if (ranges.empty()) co_return result<void>();
  topic_table topics;
  for (const auto& [copy, range] : ranges) topics.try_emplace(copy->target.topic);
  MOLDAU_CO_TRY_ASSIGN(const topic_table described, co_await copy::read_topic_settings(destination, std::move(topics)));
  for (const auto& [name, topic] : described) {
    if (topic.failure) co_return std::unexpected(*topic.failure);
  }
  result<void> out;
  co_await client::for_each_concurrently(ranges, [&](const std::pair<plain_ptr, log_tail>& one) -> rt::task<void> {
    plain_partition& copy = *one.first;
    copied_tail tail(described.at(copy.target.topic).is_compacted());
    const auto add = [&tail](const record_view& record) { tail.add(record); };
    site_log log(destination, copy.target, client::isolation::read_uncommitted);
    const auto done = co_await log.scan(one.second.start, one.second.end, add);
    if (!done) out = std::unexpected(done.error());
    copy.tracker.set_tail(std::move(tail), one.second.end, copy.progress.source_end);
  });
  co_return out;
}

/// Stores the loss with the position, unless the end was that of a broker which is cut off from its cluster.
rt::task<void> store_shortened_source(site& source, resume_store& store, plain_partition& of) {
  std::set<std::string> topic{of.name.topic};
  if (!co_await find_newest_leaders(source, std::move(topic))) co_return;
  const auto end = co_await find_offset(source, of.name, client::offset_spec::latest());
  if (!end || *end >= of.tracker.position()) co_return;
  resume_points lost;
  (lost[of.target] = of.tracker.reached()).has_lost_source = true;
  // The run fails with the loss anyway.
  static_cast<void>(co_await store.write(lost));
}

/// Fails if the source has lost records that were copied, and stores that with their positions.
rt::task<result<void>> check_sources(site& source, resume_store& store, const plain_copier& copier,
                                     const std::vector<plain_ptr>& partitions,
                                     const std::map<topic_partition, log_tail>& ranges) {
  for (const plain_ptr& one : partitions) {
    const log_tail& range = ranges.at(one->name);
    const result<void> fitted = copier.fit_position(*one, range.start, range.end);
    if (fitted) continue;
    co_await store_shortened_source(source, store, *one);
    co_return fitted;
  }
  result<void> out;
  resume_points lost;
  co_await client::for_each_concurrently(partitions, [&](const plain_ptr& one) -> rt::task<void> {
    auto compared = co_await compare_last_record(source, *one);
    if (compared) co_return;
    if (compared.error().code == errc::log_truncated)
      (lost[one->target] = one->tracker.reached()).has_lost_source = true;
    out = std::move(compared);
  });
  static_cast<void>(co_await store.write(lost));
  co_return out;
}

}  // namespace

rt::task<result<void>> start_plain_partitions(site& source, site& destination, const topic_table& sources,
                                              const copy_ids& ids, const service_options& options, bool is_first,
                                              resume_store& store, plain_copier& copier) {
  const plain_options& plain = *options.plain;
  std::vector<topic_partition> names;
  std::vector<topic_partition> targets;
  for (const auto& [name, topic] : sources) {
    for (const topic_partition& one : partitions_of(name, topic.partitions)) {
      if (copier.partitions().contains(one)) continue;
      names.push_back(one);
      targets.push_back({plain.prefix + name, one.partition});
    }
  }
  if (names.empty()) co_return result<void>();
  resume_points stored;
  if (!plain.restarts || !is_first) {
    MOLDAU_CO_TRY_ASSIGN(stored, co_await store.read(sources, plain.prefix, ids));
  }
  // The copies' ends come first: the records below them were read below the source's ends.
  MOLDAU_CO_TRY_ASSIGN(const auto copies, co_await list_ranges(destination, targets));
  MOLDAU_CO_TRY_ASSIGN(const auto originals, co_await list_ranges(source, names));
  const client::offset_spec from = is_first ? plain.from : client::offset_spec::earliest();
  MOLDAU_CO_TRY_ASSIGN(const auto beginnings, co_await list_all_offsets(source, names, from));

  resume_points fresh;
  std::vector<plain_ptr> made;
  std::vector<std::pair<plain_ptr, log_tail>> tails;
  for (std::size_t i = 0; i < names.size(); ++i) {
    const log_tail& original = originals.at(names[i]);
    const log_tail& copy = copies.at(targets[i]);
    const bool is_fresh = !stored.contains(targets[i]);
    if (is_fresh) {
      // New records need old schemas, so --offset doesn't apply to those. Nor does it to a partition that a copied
      // topic has gained.
      const bool is_added = stored.contains({targets[i].topic, partition_id(0)});
      const bool takes_all = (is_added || targets[i].topic == copy::registry_topic) && copy.is_empty();
      // It is negative if no record is as late as the timestamp.
      const offset found = takes_all ? original.start : beginnings.at(names[i]);
      fresh[targets[i]] = {.source_next = found < offset(0) ? original.end : std::min(found, original.end),
                           .target_end = copy.end,
                           .source_id = sources.at(names[i].topic).id,
                           .target_id = ids.at(targets[i].topic)};
    }
    const resume_point point = (is_fresh ? fresh : stored).at(targets[i]);
    if (copy.end < point.target_end) {
      co_return fail(errc::log_truncated,
                     fmt::format("partition {} of '{}' at the destination ends at offset {}, but had reached {}, so it "
                                 "has lost records. {}",
                                 targets[i].partition.value(), targets[i].topic, copy.end.value(),
                                 point.target_end.value(), advise_new_copy(names[i].topic)));
    }
    if (point.has_lost_source || point.has_lost_copy) {
      co_return fail(errc::log_truncated, fmt::format("the {} has lost records of {}, as an earlier run has found. {}",
                                                      point.has_lost_source ? "source" : "copy",
                                                      copy::name_of(names[i]), advise_new_copy(names[i].topic)));
    }
    const plain_ptr& one = made.emplace_back(std::make_shared<plain_partition>(point));
    one->name = names[i];
    one->target = targets[i];
    one->source_id = point.source_id;
    one->progress.source_end = original.end;
    one->started_ms = source.world().wall_ms();
    one->progress.caught_up_ms = point.caught_up_ms >= 0 ? point.caught_up_ms : one->started_ms;
    if (options.runs_once) one->stop_at = original.end;
    if (is_fresh && is_first && !plain.restarts && !copy.is_empty())
      MOLDAU_CO_TRY(check_unknown_copy(*one, original, options));
    const log_tail behind{.start = std::max(point.target_end, copy.start), .end = copy.end};
    if (!behind.is_empty()) tails.emplace_back(one, behind);
  }
  MOLDAU_CO_TRY(co_await read_tombstone_retention(source, made));
  MOLDAU_CO_TRY(co_await read_copied_tails(destination, tails));
  MOLDAU_CO_TRY(co_await check_sources(source, store, copier, made, originals));
  // Without a point, a killed run's records would be copied twice.
  MOLDAU_CO_TRY(co_await store.write_all(std::move(fresh)));
  for (plain_ptr& one : made) copier.add(std::move(one));
  co_return result<void>();
}

}  // namespace moldau::mirror
