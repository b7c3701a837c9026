#include "admin/mirror/plain/resume_store.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <chrono>

#include "admin/copy/reader.hpp"

namespace moldau::mirror {
namespace {

using copy::resume_format;

constexpr std::chrono::nanoseconds resume_renewal = std::chrono::hours(1);

/// The rest of the word that begins with `name=`; empty without one.
std::string_view find_resume_field(std::string_view text, std::string_view name) {
  for (std::size_t at = 0; at < text.size();) {
    const std::size_t end = std::min(text.find(' ', at), text.size());
    const std::string_view word = text.substr(at, end - at);
    if (word.starts_with(name) && word.size() > name.size() && word[name.size()] == '=')
      return word.substr(name.size() + 1);
    at = end + 1;
  }
  return {};
}

/// -1 without such a field.
std::int64_t find_resume_number(std::string_view text, std::string_view name) {
  const std::string_view field = find_resume_field(text, name);
  std::int64_t out = -1;
  std::from_chars(field.data(), field.data() + field.size(), out);
  return out;
}

/// Whether the topic is a copy, with the same offsets, of the one with the id `earlier`.
rt::task<result<bool>> has_moved(site& at, std::string topic, topic_id present, topic_id earlier) {
  if (!are_different_topics(present, earlier)) co_return false;
  topic_table topics;
  topics.try_emplace(topic);
  MOLDAU_CO_TRY_ASSIGN(const topic_table described, co_await copy::read_topic_settings(at, std::move(topics)));
  const auto& origin = described.at(topic).origin;
  co_return origin&& std::ranges::count(origin->ancestors, earlier) > 0;
}

}  // namespace

std::string advise_new_copy(const std::string& topic) {
  // With the mirror's usual filters, --restart would repeat the records of all other topics too.
  return fmt::format(
      "To append to the copy, run the mirror for this topic alone (-t {} --restart --once). Or delete the copy, if you "
      "don't need its records. Then start the mirror as before",
      topic);
}

result<resume_point> resume_store::parse(const topic_partition& target, const client::committed_offset& stored,
                                         const std::string& source_name, topic_id source_id,
                                         bool has_source_moved) const {
  const auto refuse = [&](std::string_view why, std::string_view advice) {
    return fail(errc::invalid_argument, fmt::format("group '{}' at the destination has for partition {} of '{}' {}. {}",
                                                    group_, target.partition.value(), target.topic, why, advice));
  };
  const std::string_view text = stored.metadata;
  const std::string_view end = find_resume_field(text, "end");
  const auto id = uuid::parse(find_resume_field(text, "topic"));
  std::int64_t target_end = 0;
  const auto [last, code] = std::from_chars(end.data(), end.data() + end.size(), target_end);
  if (!text.starts_with(resume_format) || !id || code != std::errc() || last != end.data() + end.size())
    return refuse("an offset that moldau mirror didn't write", "Use another --group");
  if (const std::string_view cluster = find_resume_field(text, "cluster"); cluster != source_.id() && !has_source_moved)
    return refuse(fmt::format("the position of a copy from another cluster ({})", cluster),
                  "Give each source its own --group and --prefix. If this source replaces the other, --restart copies "
                  "all chosen topics again");
  if (are_different_topics(*id, source_id) && !has_source_moved)
    return refuse(fmt::format("the position of an earlier topic: '{}' was deleted and made again", source_name),
                  advise_new_copy(source_name));
  return resume_point{.source_next = stored.offset,
                      .target_end = offset(target_end),
                      .source_id = source_id,
                      .target_id = uuid::parse(find_resume_field(text, "copy")).value_or(topic_id()),
                      .last_read = {.epoch = leader_epoch(static_cast<std::int32_t>(find_resume_number(text, "epoch"))),
                                    .at = offset(find_resume_number(text, "last")),
                                    .timestamp_ms = find_resume_number(text, "time")},
                      .has_lost_source = find_resume_field(text, "lost") == "source",
                      .has_lost_copy = find_resume_field(text, "lost") == "copy",
                      .caught_up_ms = find_resume_number(text, "caught_up")};
}

rt::task<result<resume_points>> resume_store::read(const topic_table& sources, const std::string& prefix,
                                                   const copy_ids& copies) {
  MOLDAU_CO_TRY_ASSIGN(const auto committed, co_await destination_.wait(destination_.admin().group_offsets(group_)));
  resume_points out;
  for (const auto& [target, stored] : committed) {
    if (!target.topic.starts_with(prefix)) continue;
    const auto source = sources.find(target.topic.substr(prefix.size()));
    // An earlier topic may have had more partitions.
    if (source == sources.end() || std::cmp_greater_equal(target.partition.value(), source->second.partitions))
      continue;
    const topic_id read_topic = uuid::parse(find_resume_field(stored.metadata, "topic")).value_or(topic_id());
    MOLDAU_CO_TRY_ASSIGN(const bool has_source_moved,
                         co_await has_moved(source_, source->first, source->second.id, read_topic));
    resume_point& point = out[target];
    MOLDAU_CO_TRY_ASSIGN(point, parse(target, stored, source->first, source->second.id, has_source_moved));
    if (has_source_moved) point.last_read.epoch = no_leader_epoch;
    MOLDAU_CO_TRY_ASSIGN(const bool has_copy_moved,
                         co_await has_moved(destination_, target.topic, copies.at(target.topic), point.target_id));
    // A backup or a mirror of release 0.6 may have lowered the position to an offset of the copy.
    const bool is_carried_over = has_copy_moved && point.last_read.at < point.source_next;
    // A mirror may have committed just after the copy was created again.
    if (!is_carried_over && are_different_topics(point.target_id, copies.at(target.topic))) {
      out.erase(target);
    } else {
      point.target_id = copies.at(target.topic);
    }
    // A known point stays, or this mirror would take another's points for its own.
    written_.try_emplace(target, stored);
  }
  co_return out;
}

rt::task<result<void>> resume_store::write(const resume_points& points) {
  if (points.empty()) co_return result<void>();
  // Two mirrors with one group would copy everything twice.
  MOLDAU_CO_TRY_ASSIGN(const auto now, co_await destination_.wait(destination_.admin().group_offsets(group_)));
  // A destination that has lost records may have lost positions too, and the loss must be stored all the same.
  const bool stores_loss = std::ranges::any_of(points, [](const auto& one) { return one.second.has_lost_copy; });
  for (const auto& [target, own] : written_) {
    if (stores_loss) break;
    const auto found = now.find(target);
    if (found == now.end() || (found->second.offset == own.offset && found->second.metadata == own.metadata)) continue;
    co_return fail(errc::fenced_instance_id,
                   fmt::format("another mirror writes to group '{}' of the destination (partition {} of '{}'), or the "
                               "destination has lost its newest positions. Only one mirror may use a group",
                               group_, target.partition.value(), target.topic));
  }
  std::map<topic_partition, client::committed_offset> offsets;
  for (const auto& [target, point] : points) {
    offsets[target] = {
        .offset = point.source_next,
        .metadata =
            fmt::format("{} cluster={} topic={} end={} copy={} epoch={} last={} time={}", resume_format, source_.id(),
                        point.source_id.to_string(), point.target_end.value(), point.target_id.to_string(),
                        point.last_read.epoch.value(), point.last_read.at.value(), point.last_read.timestamp_ms)};
    if (point.caught_up_ms >= 0) offsets[target].metadata += fmt::format(" caught_up={}", point.caught_up_ms);
    if (point.has_lost_source || point.has_lost_copy)
      offsets[target].metadata += point.has_lost_source ? " lost=source" : " lost=copy";
    // A commit that fails may take effect all the same, and must not look like another mirror's.
    written_.erase(target);
  }
  MOLDAU_CO_TRY_ASSIGN(const auto done,
                       co_await destination_.wait(destination_.admin().alter_group_offsets(group_, offsets)));
  result<void> out;
  for (const auto& [target, outcome] : done) {
    if (outcome) {
      written_[target] = offsets.at(target);
    } else if (outcome.error().code != errc::unknown_topic_or_partition) {
      out = std::unexpected(destination_.named(outcome.error()));
    }
  }
  co_return out;
}

rt::task<result<void>> resume_store::write_all(resume_points points) {
  client::retry_timer timer(*destination_.cluster(), new_topic_timeout_ms);
  do {
    MOLDAU_CO_TRY(co_await write(points));
    std::erase_if(points, [this](const auto& one) { return written_.contains(one.first); });
    if (points.empty()) co_return result<void>();
  } while (co_await timer.wait());
  co_return fail(errc::unknown_topic_or_partition,
                 fmt::format("the position of '{}' can't be saved: the coordinator of group '{}' at the destination "
                             "doesn't know the topic",
                             points.begin()->first.topic, group_));
}

void written_points::wrote(const topic_partition& target, const resume_point& point, std::int64_t now_ns) {
  all_[target] = {.point = point, .at_ns = now_ns};
}

bool written_points::is_due(const topic_partition& target, const resume_point& point, std::int64_t now_ns) const {
  const auto found = all_.find(target);
  if (found == all_.end()) return true;
  const resume_point& last = found->second.point;
  return last.source_next != point.source_next || last.target_end != point.target_end ||
         last.has_lost_source != point.has_lost_source || last.has_lost_copy != point.has_lost_copy ||
         now_ns - found->second.at_ns >= resume_renewal.count();
}

}  // namespace moldau::mirror
