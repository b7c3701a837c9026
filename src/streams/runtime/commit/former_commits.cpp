#include "streams/runtime/commit/former_commits.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <utility>

#include "core/bytes/varint.hpp"
#include "streams/state/big_endian.hpp"
#include "streams/state/saturated.hpp"

/// The format's number is 1. The entries follow, latest first:
///
///     uint32  its key
///     varint  how far its time is below that of the entry before; for the first, below 2^63 - 1
///     varint  0 without an `open_from_ms`, else 1 + how far that is below its time
///
/// A time below -1 stands for a number: -2 for 0, -3 for 1, and so on.
namespace moldau::streams {
namespace {

constexpr std::byte packed_times_format{1};
constexpr std::int64_t time_of_number_zero = -2;

std::int64_t time_below(std::int64_t higher_ms, std::uint64_t by_ms) {
  const std::uint64_t room_ms = static_cast<std::uint64_t>(higher_ms) - static_cast<std::uint64_t>(INT64_MIN);
  return static_cast<std::int64_t>(static_cast<std::uint64_t>(higher_ms) - std::min(by_ms, room_ms));
}

struct former_entries {
  std::map<name_id, operator_time> times;
  std::map<name_id, std::uint32_t> numbers;

  std::optional<std::int64_t> take_time(const std::string& phrase) {
    const auto found = times.extract(id_of(phrase));
    return found ? std::optional(found.mapped().time_ms) : std::nullopt;
  }
  [[nodiscard]] std::optional<std::uint32_t> find_number(const std::string& phrase) const {
    const auto found = numbers.find(id_of(phrase));
    return found == numbers.end() ? std::nullopt : std::optional(found->second);
  }
  [[nodiscard]] bool has(const std::string& phrase) const { return numbers.contains(id_of(phrase)); }
  [[nodiscard]] std::vector<std::uint32_t> find_list(const std::string& phrase) const {
    std::vector<std::uint32_t> out;
    while (const auto next = find_number(fmt::format("{} {}", phrase, out.size()))) out.push_back(*next);
    return out;
  }
  /// Moves the time of a phrase into a field of the named operator.
  void move_time(const std::string& name, const char* ending, std::int64_t operator_time::* to) {
    if (const auto time_ms = take_time(name + ending)) times[id_of(name)].*to = *time_ms;
  }
};

former_entries read_packed_times(bytes_view from) {
  former_entries out;
  std::int64_t time_ms = INT64_MAX;
  while (from.size() > sizeof(name_id)) {
    const auto key = number_at<name_id>(std::exchange(from, from.subspan(sizeof(name_id))), 0);
    const std::optional<std::uint64_t> step = bytes::read_varint64(from);
    const std::optional<std::uint64_t> open = bytes::read_varint64(from);
    if (!step || !open) break;
    time_ms = time_below(time_ms, *step);
    if (time_ms <= time_of_number_zero) {
      out.numbers[key] = static_cast<std::uint32_t>(time_of_number_zero - time_ms);
    } else {
      out.times[key] = {.time_ms = time_ms,
                        .open_from_ms = *open == 0 ? operator_time::none_ms : time_below(time_ms, *open - 1)};
    }
  }
  return out;
}

/// The format before that: Kafka's processor entries, with the operator's id in eight hexadecimal digits.
former_entries read_processor_entries(bytes_view from) {
  constexpr std::uint32_t digits = 8;
  constexpr std::size_t time_at = sizeof(std::uint32_t) + digits;
  constexpr std::size_t entry_bytes = time_at + sizeof(std::int64_t);
  former_entries out;
  for (; from.size() >= entry_bytes; from = from.subspan(entry_bytes)) {
    const std::string_view text = as_text(from.subspan(sizeof(std::uint32_t), digits));
    const char* const end = text.data() + text.size();
    name_id key = 0;
    // Kafka Streams has other keys.
    if (number_at<std::uint32_t>(from, 0) != digits || std::from_chars(text.data(), end, key, 16).ptr != end) break;
    out.times[key].time_ms = number_at<std::int64_t>(from, time_at);
  }
  return out;
}

task_times take_former_times(former_entries& from, const topology_parts& parts) {
  for (const auto& [name, store] : parts.stores) {
    from.move_time(name, " seen", &operator_time::seen_ms);
    from.move_time(name, " complete", &operator_time::complete_from_ms);
    from.move_time(name, " snapshot", &operator_time::snapshot_until_ms);
    from.move_time(name, " gap", &operator_time::gap_until_ms);
    from.move_time(name, " gap seen", &operator_time::gap_seen_ms);
  }
  for (const auto& [name, node] : parts.nodes) {
    from.move_time(name, " forwarded", &operator_time::forwarded_ms);
    from.move_time(name, " timers", &operator_time::timers_ms);
    if (!node.windows) continue;
    const std::string& store = node.windows->store;
    for (std::size_t input = 0; input < node.parents.size(); ++input)
      from.move_time(fmt::format("{}/{}", store, input), " seen", &operator_time::seen_ms);
    const auto time = from.times.find(id_of(store));
    if (time == from.times.end()) continue;
    const std::int64_t end_ms = add_saturated(time->second.open_from_ms, node.windows->size_ms);
    if (const auto count = from.take_time(fmt::format("{} sent at {}", store, end_ms)))
      time->second.sent = {.end_ms = end_ms, .count = *count};
  }
  return {.first_start_ms = from.take_time(" first start").value_or(-1),
          .due_from_ms = from.take_time(" due results"),
          .operators = std::move(from.times)};
}

input_facts take_former_input(former_entries& from, const topology_parts& parts, std::string_view topic) {
  input_facts out{.time_ms = from.take_time(" partition time").value_or(-1),
                  .taken = {.time_ms = from.take_time(" taken time").value_or(-1),
                            .written = {.time_ms = from.take_time(" taken written time").value_or(0),
                                        .rank = from.take_time(" taken rank").value_or(0)},
                            .number = from.take_time(" taken offset").value_or(-1)},
                  .key_placement = from.find_number(fmt::format("{} partitioner", topic)).value_or(0)};
  for (const auto& [name, store] : parts.stores) {
    const auto split = from.find_number(fmt::format("{} split keys of {}", name, topic));
    if (!split) continue;
    out.split_store = id_of(name);
    out.is_split_misplaced = *split != 0;
  }
  return out;
}

store_facts find_former_store(const former_entries& from, const std::string& name) {
  store_facts out{.format = from.find_number(name + " format"),
                  .values = from.find_number(name + " values"),
                  .keys = from.find_number(name + " keys"),
                  .field = from.find_number(name + " field"),
                  .steps = from.find_number(name + " steps"),
                  .table_topics = from.find_list(name + " table topic"),
                  .placement = from.find_number(name + " placement"),
                  .changelog_end = from.find_number(name + " changelog end").value_or(0),
                  .has_lost_changelog = from.has(name + " lost changelog"),
                  .is_unlogged = from.has(name + " unlogged"),
                  .holds_results = from.has(name + " held results"),
                  .has_sorted_records = from.has(name + " sorted")};
  for (const std::uint32_t pair : from.find_list(name + " members"))
    out.members.insert(out.members.end(), {pair >> 16U, pair & 0xFFFFU});
  return out;
}

program_facts find_former_program(const former_entries& from, const topology_parts& parts) {
  program_facts out{.has_canonical_keys = from.has(" canonical keys"),
                    .has_plain_values = from.has(" JSON counts"),
                    .repartitions_inputs = from.has(" repartitioned inputs"),
                    .batch_steps = from.find_number(" waiting records"),
                    .written_topics = from.find_list(" written topic")};
  // It was 0 while only sorted records waited.
  if (out.batch_steps == 0U) out.batch_steps.reset();
  std::uint32_t sorted_stores = 0;
  for (const auto& [name, store] : parts.stores) {
    store_facts found = find_former_store(from, name);
    if (found.has_sorted_records) ++sorted_stores;
    if (found != store_facts()) out.add(name) = std::move(found);
  }
  // Records wait in a store that the program no longer has, and whose name is unknown.
  if (sorted_stores < from.find_number(" sorted stores").value_or(0)) out.add("").has_sorted_records = true;
  for (const auto& [key, number] : from.numbers) out.former_keys.insert(key);
  return out;
}

}  // namespace

void read_former_commit(bytes_view entries, bool are_kafkas, const topology_parts& parts, std::string_view topic,
                        task_commit& into) {
  if (!are_kafkas && entries[0] != packed_times_format) return;
  former_entries from = are_kafkas ? read_processor_entries(entries) : read_packed_times(entries.subspan(1));
  into.program = find_former_program(from, parts);
  into.input = take_former_input(from, parts, topic);
  into.times = take_former_times(from, parts);
}

std::uint32_t former_format_key(std::string_view store) {
  return id_of(fmt::format("{} format", store));
}

}  // namespace moldau::streams
