#include "streams/runtime/time/late_records.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>

namespace moldau::streams {
namespace {

constexpr std::chrono::minutes late_warning_interval{1};

constexpr std::string_view mixed_input_remedy =
    "If another Streams application writes the input, its tasks mix their times in a backlog: "
    "call repartition() directly before its to(), with as many partitions as that topic has, unless the topic "
    "is joined as a table";

std::string describe_cause(const newest_record& cause) {
  if (cause.topic.empty()) return {};
  return fmt::format("The time was moved to {} by the record with key {:?} at offset {} of {}-{}", cause.time_ms,
                     cause.key, cause.offset, cause.topic, cause.partition);
}

std::string describe_future_record(const std::string& number, const newest_record& cause) {
  return fmt::format(
      "dropped {} as late. {}, which was {} s ahead of this machine's clock. Correct its producer's clock, or let "
      "timestamp_of limit such times. Then `moldau group reset` with --stream-time reopens the windows; to count the "
      "dropped records too, reset the application",
      number, describe_cause(cause), cause.ahead_ms / 1'000);
}

std::string describe_late_records(late_kind kind, const std::string& number, std::int64_t lateness_ms,
                                  bool has_watermarks) {
  switch (kind) {
    case late_kind::dropped:
      return fmt::format(
          "dropped {} as late, because its input is out of order. {}Give the step a grace period or a history that "
          "covers the disorder, or keep such records with send_late_records_to. If all records are dropped, one may "
          "have had a timestamp from the future: `moldau group reset` with --stream-time undoes that. {}",
          number, has_watermarks ? "" : "If the key changes before this step, turn on watermarks. ",
          mixed_input_remedy);
    case late_kind::out_of_order:
      return fmt::format(
          "processed {} out of order, by up to {} ms, so its results may depend on timing. If the step follows a "
          "merge or a join, call repartition() before it. A table with a history keeps the newest row in any order. {}",
          number, lateness_ms, mixed_input_remedy);
    case late_kind::later_aggregate:
      return fmt::format(
          "processed {} after a later one of the same key, by up to {} ms. That is harmless for a sum, but a last "
          "value may be outdated. If the step follows a merge, call repartition() before it, which sorts the records. "
          "A "
          "table with a history keeps the newest row in any order. {}",
          number, lateness_ms, mixed_input_remedy);
    case late_kind::later_row:
      return fmt::format(
          "joined {} with a table that may not have the row of that time: the key has a change that is up to {} ms "
          "later "
          "than the record. That is harmless if the table was only filled after the records were written. {}Otherwise "
          "join a table that is neither global nor computed from other tables, and give its topic a "
          "min.compaction.lag.ms that is longer than the stream's backlog",
          number, lateness_ms, has_watermarks ? "" : "Turn on watermarks to get the rows of the records' times. ");
    case late_kind::late_row:
      return fmt::format(
          "got {} too late for a join: a record of the same key, up to {} ms apart, was joined without that change. "
          "An inner join drops a record that finds no row. If rows may be written after their records, such as a new "
          "customer after the first order, no grace period helps: give each record a key of its own, call to_table(), "
          "and join the two tables by the foreign key. If another Streams application writes the table's topic, remove "
          "the repartition() "
          "before its to(), which holds the rows back, or compute the table in this application. Otherwise give the "
          "table a history, and the join a grace period that covers the delay",
          number, lateness_ms);
    case late_kind::late_global_row:
      return fmt::format(
          "got {} too late for a join: a record of the same key, up to {} ms apart, was joined without that change. "
          "An inner join drops a record that finds no row. A join doesn't wait for a global table: read the topic "
          "with table(), and call select_key() before the join. If rows may be written after their records, give each "
          "record a key of its own, call to_table(), and join the two tables by the foreign key",
          number, lateness_ms);
    case late_kind::late_partner:
      return fmt::format(
          "got {} after the partner's window had closed, up to {} ms late. That partner may have two results: one "
          "without a match, and then the joined one. Give the join a grace period that covers the delay between its "
          "inputs, or let the reader keep each key's last result. {}",
          number, lateness_ms, mixed_input_remedy);
    case late_kind::split_session:
      return fmt::format(
          "got {} after the grace period, up to {} ms late. Such a record counts, but can't extend a session that has "
          "closed, so one session may have become two. Give the sessions a grace period that covers the disorder. {}",
          number, lateness_ms, mixed_input_remedy);
  }
  return {};
}

}  // namespace

std::string name_in_reports(const topology_parts& parts, std::string_view name) {
  const auto is_generated = [](std::string_view each) {
    return each.starts_with("KSTREAM-") || each.starts_with("KTABLE-") || each.contains("STATE-STORE-");
  };
  const auto node = parts.nodes.find(name);
  // The log describes a generated name in words.
  const auto with_kind = [&](const char* kind) { return (is_generated(name) ? "" : kind) + std::string(name); };
  if (node == parts.nodes.end()) return with_kind("store ");
  const std::vector<std::string>& stores = node->second.stores;
  const bool is_known_by_store =
      is_generated(name) && node->second.joined_table.empty() && !stores.empty() && !is_generated(stores.front());
  return is_known_by_store ? "store " + stores.front() : with_kind("step ");
}

void late_records::count_dropped(std::string_view node, const newest_record& cause) {
  count(node, late_kind::dropped, 0);
  newest_record& known = steps_.find(node)->second[late_kind::dropped].cause;
  if (cause.time_ms > known.time_ms) known = cause;
}

void late_records::count(std::string_view node, late_kind kind, std::int64_t lateness_ms) {
  auto step = steps_.find(node);
  if (step == steps_.end()) step = steps_.try_emplace(std::string(node)).first;
  counts& of = step->second[kind];
  ++of.total;
  ++of.recent;
  of.lateness_max_ms = std::max(of.lateness_max_ms, lateness_ms);
}

std::vector<std::string> late_records::take_warnings(rt::time_point now, bool has_watermarks, bool is_last) {
  std::vector<std::string> out;
  for (auto& [node, kinds] : steps_) {
    for (auto& [kind, of] : kinds) {
      if (of.recent == 0 || (now < of.next_warning && !is_last)) continue;
      std::string number = fmt::format("{} {}", of.recent, of.recent == 1 ? "record" : "records");
      if (of.total > of.recent) number += fmt::format(" ({} since the start)", of.total);
      std::string text = describe_late_records(kind, number, of.lateness_max_ms, has_watermarks);
      if (!of.cause.topic.empty()) text += ". " + describe_cause(of.cause);
      if (of.cause.is_from_future()) text = describe_future_record(number, of.cause);
      out.push_back(fmt::format("{} {}", node, text));
      of = {.total = of.total, .next_warning = now + late_warning_interval};
    }
  }
  return out;
}

}  // namespace moldau::streams
