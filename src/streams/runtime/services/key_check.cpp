#include "streams/runtime/services/key_check.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <functional>
#include <set>
#include <string_view>
#include <utility>

#include "streams/runtime/commit/store_formats.hpp"
#include "streams/state/saturated.hpp"

namespace moldau::streams {
namespace {

constexpr std::size_t checked_keys_max = 1'024;
constexpr std::size_t known_keys_max = 16'384;
constexpr std::uint64_t key_sample_interval = 64;

std::size_t hash_key_bytes(bytes_view key) {
  return std::hash<std::string_view>()(as_text(key));
}

std::int64_t window_reach_ms(const topology_parts& parts, const std::string& store) {
  for (const auto& [name, node] : parts.nodes) {
    if (node.windows && node.windows->store == store)
      return add_saturated(node.windows->size_ms, node.windows->wait_ms);
  }
  return INT64_MAX;
}

}  // namespace

std::string split_keys_remedy(std::string_view application_id) {
  return fmt::format(
      "read the topic as a stream, and call repartition() before its other steps. For a table, follow that with "
      "to_table(), and use watermarks, which keep a key's records in order. Then stop all instances and run `moldau "
      "streams reset {} --execute`, which counts the records that the input still has",
      application_id);
}

std::optional<known_keys::sighting> known_keys::add(const std::string& store, std::size_t identity, sighting now,
                                                    std::int64_t reach_ms) {
  const std::lock_guard held(mutex_);
  auto& keys = stores_[store];
  const auto found = keys.find(identity);
  if (found == keys.end()) {
    if (keys.size() < known_keys_max) keys.emplace(identity, now);
    return std::nullopt;
  }
  sighting& before = found->second;
  const bool has_other_row = before.partition != now.partition || before.stored_hash != now.stored_hash;
  if (has_other_row && std::abs(before.time_ms - now.time_ms) <= reach_ms) {
    // A warning about the same bytes is given once, and must not hide a later refusal.
    return before.read_hash == now.read_hash ? std::exchange(before, now) : before;
  }
  before = now;
  return std::nullopt;
}

key_check::key_check(const topology_parts& parts, const task& of, const task::input& from, bool has_sibling_tasks,
                     known_keys& known, std::string_view application_id)
    : parts_(parts), task_(of), from_(from), known_(known), application_id_(application_id) {
  const node_spec& source = task::source_of(from);
  const value_encoding keys = encoding_of(parts, source.source.key);
  compares_forms_ =
      (parts.interpreter ? parts.interpreter->uses_canonical_keys() : has_sibling_tasks) &&
      (keys == value_encoding::json || keys == value_encoding::json_floats || keys == value_encoding::other);
  compares_partitions_ =
      has_sibling_tasks && (source.source.topics.empty() || !parts.is_internal(source.source.topics.front()));
  if (compares_forms_ || compares_partitions_) find_users(source);
}

void key_check::find_users(const node_spec& source) {
  std::set<std::string> seen;
  for (std::vector<std::string> next = source.children; !next.empty();) {
    const node_spec& node = parts_.at(next.back());
    next.pop_back();
    if (!seen.insert(node.name).second) continue;
    next.insert(next.end(), node.children.begin(), node.children.end());
    // The copy of a table's topic gets the rows of two partitions in any order.
    if (parts_.row_table_topics.contains(node.sink.topic) && node.parents.front() == source.name)
      users_.push_back({.name = "the table of " + from_.topic, .is_copied_table = true});
    if (node.closes_windows && node.stores.empty() && !node.windows) users_.push_back({.name = node.name});
    for (const std::string& store : node.stores) {
      const auto contents = parts_.contents.find(store);
      if (contents == parts_.contents.end() || contents->second.has_any_keys) continue;
      if (std::ranges::count(users_, store, &key_user::name) > 0) continue;
      users_.push_back(
          {.name = store, .is_aggregate = contents->second.is_state, .reach_ms = window_reach_ms(parts_, store)});
    }
  }
  // A refusal comes before a warning.
  std::ranges::partition(users_, &key_user::is_aggregate);
}

std::optional<split_key> key_check::check(const record_view& record) {
  const bool is_sample = ++records_ % key_sample_interval == 0;
  const bool is_full = checked_.size() >= checked_keys_max;
  if (is_full && !is_sample) return std::nullopt;
  known_keys::sighting now{.partition = task_.id().partition, .read_hash = hash_key_bytes(*record.key)};
  if (!is_full && !checked_.insert(now.read_hash).second && !is_sample) return std::nullopt;
  const bytes_view stored = compares_forms_ ? task::rewrite_key(from_, *record.key) : *record.key;
  now.stored_hash = hash_key_bytes(stored);
  const std::optional<std::string> common =
      compares_forms_ && parts_.interpreter
          ? parts_.interpreter->identity_of_key(*task::source_of(from_).source.key, stored)
          : std::nullopt;
  const std::size_t identity = common ? hash_key_bytes(as_bytes(*common)) : now.stored_hash;
  std::optional<split_key> moved;
  for (const key_user& user : users_) {
    now.time_ms = user.reach_ms == INT64_MAX ? 0 : std::max<std::int64_t>(task_.time_of(from_, record), 0);
    const auto before = known_.add(user.name, identity, now, user.reach_ms);
    if (!before) continue;
    if (before->read_hash != now.read_hash) return describe_split(user, before->stored_hash == now.stored_hash);
    if (moved || !compares_partitions_ || before->partition == now.partition) continue;
    // Released programs run on such topics, so this is no refusal.
    moved = {.store = user.name, .message = describe_moved_key(user)};
  }
  return moved;
}

std::string key_check::describe_moved_key(const key_user& user) const {
  const std::string cause = fmt::format(
      "records of one key are in several partitions of {}. That happens when partitions are added, or producers have "
      "different partitioners",
      from_.topic);
  if (user.is_copied_table) {
    return fmt::format(
        "{}. The table still has one row for each key. Only if it reads a key's old and new records in "
        "one backlog, as after a reset, can it keep the older row. To rule that out, read the topic "
        "as a stream, and call repartition() and to_table()",
        cause);
  }
  return fmt::format("{} {}, because {}. To get right results, {}", user.name,
                     user.is_aggregate ? "has partial results" : "may miss rows", cause,
                     split_keys_remedy(application_id_));
}

split_key key_check::describe_split(const key_user& user, bool is_misplaced) const {
  const char* const remedy =
      is_misplaced ? "in two partitions, such as JSON with and without spaces, or with two schema ids: call "
                     "repartition() before the step"
                   : "that have no common form: convert JSON's true and 1 to one type, or give an Avro serde a schema "
                     "and a subject";
  return {.store = user.name,
          .is_refused = user.is_aggregate,
          .is_misplaced = is_misplaced,
          .message = fmt::format(
              "{} {} for equal keys, because {} has them with other bytes {}{}", user.name,
              user.is_aggregate ? "would get two rows" : "may miss rows", from_.topic, remedy,
              user.is_aggregate ? fmt::format(", and run `moldau streams reset {} --execute`", application_id_) : "")};
}

std::optional<split_key> key_check::find_refusal(const input_facts& committed) const {
  for (const key_user& user : users_) {
    if (committed.split_store == id_of(user.name)) return describe_split(user, committed.is_split_misplaced);
  }
  return std::nullopt;
}

}  // namespace moldau::streams
