#include "streams/runtime/commit/task_commit.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <tuple>
#include <type_traits>
#include <utility>

#include "core/bytes/murmur2.hpp"
#include "core/bytes/varint.hpp"
#include "core/values/base64.hpp"
#include "core/values/streams_commit_notes.hpp"
#include "streams/runtime/commit/former_commits.hpp"
#include "streams/state/big_endian.hpp"
#include "streams/state/saturated.hpp"

/// The text is Base64. Its bytes begin as in Kafka Streams: version 2, the partition's time (int64) and, unless the
/// text ends there, the number of Kafka's processor entries (int32). We write 0 for that, then our own format's number,
/// the input's, the task's and the program's fields, the number of operators, the operators, and the stores.
/// An operator or a store begins with its id (uint32).
///
/// A struct is a varint with a bit for each of its `stored_fields` that differs from the default, and then those
/// fields. An int64 is the distance from that field's last value, as a signed varint.
namespace moldau::streams {
namespace {

constexpr std::byte kafka_metadata_version{2};
constexpr std::byte typed_commit_format{2};
constexpr std::size_t entry_count_at = 1 + sizeof(std::int64_t);
constexpr std::size_t commit_format_at = entry_count_at + sizeof(std::uint32_t);
constexpr std::size_t decoded_commit_max_bytes = commit_max_bytes / 4 * 3;

/// In their stored order, which must not change.
template <typename T>
constexpr std::nullptr_t stored_fields = nullptr;
template <>
constexpr auto stored_fields<sent_results> = std::tuple(&sent_results::end_ms, &sent_results::count);
template <>
constexpr auto stored_fields<operator_time> =
    std::tuple(&operator_time::time_ms, &operator_time::open_from_ms, &operator_time::seen_ms, &operator_time::sent,
               &operator_time::forwarded_ms, &operator_time::timers_ms, &operator_time::complete_from_ms,
               &operator_time::snapshot_until_ms, &operator_time::gap_until_ms, &operator_time::gap_seen_ms);
template <>
constexpr auto stored_fields<task_times> = std::tuple(&task_times::first_start_ms, &task_times::due_from_ms);
template <>
constexpr auto stored_fields<written_order> = std::tuple(&written_order::time_ms, &written_order::rank);
template <>
constexpr auto stored_fields<waiting_records::place> =
    std::tuple(&waiting_records::place::time_ms, &waiting_records::place::written, &waiting_records::place::number);
template <>
constexpr auto stored_fields<input_facts> =
    std::tuple(&input_facts::time_ms, &input_facts::taken, &input_facts::key_placement, &input_facts::split_store,
               &input_facts::is_split_misplaced, &input_facts::has_integer_keys);
template <>
constexpr auto stored_fields<store_facts> =
    std::tuple(&store_facts::format, &store_facts::values, &store_facts::keys, &store_facts::field, &store_facts::steps,
               &store_facts::members, &store_facts::table_topics, &store_facts::placement, &store_facts::changelog_end,
               &store_facts::has_lost_changelog, &store_facts::is_unlogged, &store_facts::holds_results,
               &store_facts::has_sorted_records);
template <>
constexpr auto stored_fields<program_facts> =
    std::tuple(&program_facts::has_canonical_keys, &program_facts::has_plain_values,
               &program_facts::repartitions_inputs, &program_facts::batch_steps, &program_facts::written_topics);

/// Calls `visit` with each field's member pointer and bit.
template <typename T>
void for_each_stored_field(const auto& visit) {
  std::uint64_t bit = 1;
  std::apply([&](auto... field) { ((visit(field, bit), bit <<= 1U), ...); }, stored_fields<T>);
}

template <typename T>
void keep_higher_fields(T& into, const T& from) {
  for_each_stored_field<T>([&](auto field, std::uint64_t) { into.*field = std::max(into.*field, from.*field); });
}

void append_varint(std::vector<std::byte>& to, std::uint64_t number) {
  std::array<std::byte, bytes::varint_size(UINT64_MAX)> room{};
  to.insert(to.end(), room.data(), bytes::write_varint(room.data(), number));
}

/// `last` has the last value of each int64 within `T`.
template <typename T>
void append_fact(std::vector<std::byte>& to, const T& value, T& last) {
  if constexpr (std::is_same_v<T, std::int64_t>) {
    const auto distance = static_cast<std::uint64_t>(value) - static_cast<std::uint64_t>(std::exchange(last, value));
    append_varint(to, bytes::zigzag(static_cast<std::int64_t>(distance)));
  } else if constexpr (std::is_same_v<T, std::uint32_t>) {
    append_varint(to, value);
  } else if constexpr (std::is_same_v<T, std::vector<name_id>>) {
    append_varint(to, value.size());
    for (const name_id each : value) append_varint(to, each);
  } else if constexpr (requires { *value; }) {
    append_fact(to, *value, last.emplace());
  } else if constexpr (!std::is_same_v<T, bool>) {
    const T usual;
    std::uint64_t present = 0;
    for_each_stored_field<T>([&](auto field, std::uint64_t bit) { present |= value.*field == usual.*field ? 0 : bit; });
    append_varint(to, present);
    for_each_stored_field<T>([&](auto field, std::uint64_t bit) {
      if ((present & bit) != 0) append_fact(to, value.*field, last.*field);
    });
  }
}

class fact_reader {
 public:
  explicit fact_reader(bytes_view from) : rest_(from) {}

  [[nodiscard]] bool is_whole() const { return is_whole_; }

  std::uint64_t take_varint() {
    const std::optional<std::uint64_t> number = bytes::read_varint64(rest_);
    is_whole_ &= number.has_value();
    return number.value_or(0);
  }

  template <typename T>
  T take(T& last) {
    T out{};
    if constexpr (std::is_same_v<T, bool>) {
      out = true;
    } else if constexpr (std::is_same_v<T, std::int64_t>) {
      const auto distance = static_cast<std::uint64_t>(bytes::unzigzag(take_varint()));
      out = last = static_cast<std::int64_t>(static_cast<std::uint64_t>(last) + distance);
    } else if constexpr (std::is_same_v<T, std::uint32_t>) {
      out = static_cast<T>(take_varint());
    } else if constexpr (std::is_same_v<T, std::vector<name_id>>) {
      for (std::uint64_t left = take_varint(); left > 0 && is_whole_; --left)
        out.push_back(static_cast<name_id>(take_varint()));
    } else if constexpr (requires { *out; }) {
      out = take(last.emplace());
    } else {
      const std::uint64_t present = take_varint();
      for_each_stored_field<T>([&](auto field, std::uint64_t bit) {
        if ((present & bit) != 0) out.*field = take(last.*field);
      });
    }
    return out;
  }

  /// Leaves out an entry that is cut off.
  template <typename T>
  void take_entries(std::map<name_id, T>& into, std::uint64_t count_max) {
    for (T last; count_max > 0 && is_whole_ && rest_.size() > sizeof(name_id); --count_max) {
      const auto id = number_at<name_id>(std::exchange(rest_, rest_.subspan(sizeof(name_id))), 0);
      T entry = take(last);
      if (is_whole_) into[id] = std::move(entry);
    }
    is_whole_ &= count_max == 0;
  }

 private:
  bytes_view rest_;
  bool is_whole_ = true;
};

/// Appends the entries that fit in `size_max`, and returns how many did. It passes over those that say nothing.
template <typename T>
std::size_t append_entries(std::vector<std::byte>& to, const auto& entries, std::size_t size_max,
                           std::size_t& omitted) {
  std::size_t count = 0;
  T last;
  for (const auto& [id, entry] : entries) {
    if (entry == T()) continue;
    const std::size_t size_before = to.size();
    T next = last;
    append_number(to, id);
    append_fact(to, entry, next);
    if (to.size() <= size_max) {
      last = std::move(next);
      ++count;
    } else {
      to.resize(size_before);
      ++omitted;
    }
  }
  return count;
}

/// In a full commit, the stores lose their members first, and those that guard against a loss of records stay.
void append_stores(std::vector<std::byte>& to, const std::map<name_id, store_facts>& stores) {
  const std::size_t size_before = to.size();
  std::size_t omitted = 0;
  append_entries<store_facts>(to, stores, decoded_commit_max_bytes, omitted);
  if (omitted == 0) return;
  to.resize(size_before);
  std::vector<std::pair<name_id, store_facts>> shorter(stores.begin(), stores.end());
  for (auto& [id, store] : shorter) store.members.clear();
  std::ranges::partition(
      shorter, [](const auto& each) { return each.second.has_lost_changelog || each.second.has_sorted_records; });
  append_entries<store_facts>(to, shorter, decoded_commit_max_bytes, omitted);
}

task_commit decode_commit(const topology_parts& parts, std::string_view topic, std::string_view text) {
  const std::string decoded = values::from_base64(text).value_or("");
  const bytes_view all = as_bytes(decoded);
  if (all.size() < entry_count_at || all[0] > kafka_metadata_version) return {};
  const auto restore_time_ms = number_at<std::int64_t>(all, 1);
  task_commit out{.restore_time_ms = restore_time_ms};
  if (all.size() <= commit_format_at) return out;
  const bool has_kafka_entries = number_at<std::uint32_t>(all, entry_count_at) > 0;
  if (has_kafka_entries || all[commit_format_at] != typed_commit_format) {
    read_former_commit(all.subspan(commit_format_at), has_kafka_entries, parts, topic, out);
    return out;
  }
  fact_reader from(all.subspan(commit_format_at + 1));
  task_commit last;
  out.input = from.take(last.input);
  out.times = from.take(last.times);
  out.program = from.take(last.program);
  if (!from.is_whole()) return {.restore_time_ms = restore_time_ms};
  from.take_entries(out.times.operators, from.take_varint());
  from.take_entries(out.program.stores, UINT64_MAX);
  return out;
}

void rewind_times(task_commit& of, std::int64_t to_ms) {
  const auto rewind = [to_ms](auto&... times_ms) { ((times_ms = std::min(times_ms, to_ms)), ...); };
  of.is_rewound = true;
  rewind(of.restore_time_ms, of.input.time_ms, of.input.taken.time_ms, of.input.taken.written.time_ms,
         of.times.first_start_ms);
  if (of.times.due_from_ms) rewind(*of.times.due_from_ms);
  for (auto& [id, time] : of.times.operators) {
    if (time.time_ms > to_ms) time.open_from_ms = add_saturated(time.open_from_ms, to_ms - time.time_ms);
    rewind(time.time_ms, time.seen_ms, time.forwarded_ms, time.timers_ms, time.complete_from_ms, time.snapshot_until_ms,
           time.gap_until_ms, time.gap_seen_ms);
  }
}

}  // namespace

name_id id_of(std::string_view name) {
  return static_cast<name_id>(bytes::murmur2(as_bytes(name)));
}

void task_times::merge(const task_times& other) {
  keep_higher_fields(*this, other);
  for (const auto& [id, time] : other.operators) keep_higher_fields(operators[id], time);
}

operator_time task_times::of(std::string_view name) const {
  const auto found = operators.find(id_of(name));
  return found == operators.end() ? operator_time() : found->second;
}

void program_facts::merge(const program_facts& other) {
  std::set<name_id> topics(written_topics.begin(), written_topics.end());
  topics.insert_range(other.written_topics);
  keep_higher_fields(*this, other);
  written_topics.assign_range(topics);
  for (const auto& [id, store] : other.stores) keep_higher_fields(stores[id], store);
  former_keys.insert_range(other.former_keys);
}

const store_facts& program_facts::of(std::string_view store) const {
  static const store_facts none;
  const auto found = stores.find(id_of(store));
  return found == stores.end() ? none : found->second;
}

bool program_facts::mentions(std::string_view store) const {
  return of(store).format || former_keys.contains(former_format_key(store));
}

encoded_commit write_commit(const task_commit& commit) {
  std::vector<std::byte> out{kafka_metadata_version};
  append_number(out, commit.restore_time_ms);
  append_number(out, std::uint32_t{0});
  out.push_back(typed_commit_format);
  task_commit last;
  append_fact(out, commit.input, last.input);
  append_fact(out, commit.times, last.times);
  append_fact(out, commit.program, last.program);
  std::vector<std::byte> operators;
  std::size_t omitted = 0;
  const std::size_t used = out.size() + bytes::varint_size(decoded_commit_max_bytes);
  const std::size_t room = decoded_commit_max_bytes - std::min(used, decoded_commit_max_bytes);
  append_varint(out, append_entries<operator_time>(operators, commit.times.operators, room, omitted));
  out.append_range(operators);
  append_stores(out, commit.program.stores);
  // A task without state commits as Kafka Streams does, by which `moldau group reset` knows it.
  const auto is_zero = [](std::byte each) { return each == std::byte{0}; };
  if (std::ranges::all_of(bytes_view(out).subspan(commit_format_at + 1), is_zero)) out.resize(entry_count_at);
  return {.text = values::to_base64(out), .omitted_operators = omitted};
}

task_commit read_commit(const topology_parts& parts, std::string_view topic, std::string_view text) {
  task_commit out = decode_commit(parts, topic, text.substr(0, text.find(' ')));
  out.accepts_state_loss = text.contains(values::state_loss_note);
  // The last reset counts, so that a wrong time can be corrected.
  if (const std::size_t at = text.rfind(values::stream_time_note); at != std::string_view::npos) {
    std::int64_t time_ms = -1;
    std::from_chars(text.data() + at + values::stream_time_note.size(), text.data() + text.size(), time_ms);
    rewind_times(out, std::max<std::int64_t>(time_ms, 0));
  }
  return out;
}

program_facts read_program_facts(const topology_parts& parts, const group_commits& commits) {
  program_facts out;
  for (const auto& [partition, commit] : commits)
    out.merge(read_commit(parts, partition.topic, commit.metadata).program);
  return out;
}

}  // namespace moldau::streams
