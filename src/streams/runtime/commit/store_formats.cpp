#include "streams/runtime/commit/store_formats.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "core/bytes/murmur2.hpp"
#include "streams/runtime/commit/table_topics.hpp"

namespace moldau::streams {
namespace {

/// The parts of a format's number.
constexpr std::uint32_t source_topic_bit = 0x1;
constexpr std::uint32_t kind_bits = 0xFFE;
constexpr std::uint32_t window_bits = 0xFFFFF000;

bool has_format(const store_spec& store) {
  return !store.format.empty() && (store.logged || !store.in_memory);
}

/// No store's name has a space, so this is no operator's key.
std::uint32_t format_key(const store_spec& store) {
  return operator_key(store.name + " format");
}

std::uint32_t format_number(const store_spec& store) {
  const auto hash = [](std::string_view text) { return static_cast<std::uint32_t>(bytes::murmur2(as_bytes(text))); };
  return (store.source_topic.empty() ? 0 : source_topic_bit) | (hash(store.format) & kind_bits) |
         (store.windows.empty() ? 0 : hash(store.windows) & window_bits);
}

/// Empty if the store can use the committed rows.
std::string describe_format_change(const store_spec& store, std::uint32_t committed) {
  const std::uint32_t changed = committed ^ format_number(store);
  if ((changed & kind_bits) != 0)
    return fmt::format("is now {}, but its rows were written by another kind", store.format);
  if ((changed & window_bits) != 0) {
    return fmt::format("now has {}, but its rows were written with other windows",
                       store.windows.empty() ? "no windows" : store.windows);
  }
  if ((changed & committed & source_topic_bit) != 0) {
    return "now has a changelog of its own, which lacks the rows that optimize() left in its input topic";
  }
  return {};
}

std::uint32_t contents_key(const store_spec& store) {
  return operator_key(store.name + " values");
}

std::uint32_t canonical_keys_key() {
  return operator_key(" canonical keys");
}

std::uint32_t json_counts_key() {
  return operator_key(" JSON counts");
}

std::uint32_t repartitioned_inputs_key() {
  return operator_key(" repartitioned inputs");
}

std::uint32_t key_form_key(const store_spec& store) {
  return operator_key(store.name + " keys");
}

std::uint32_t unlogged_key(const store_spec& store) {
  return operator_key(store.name + " unlogged");
}

std::uint32_t changelog_end_key(std::string_view store) {
  return operator_key(fmt::format("{} changelog end", store));
}

std::uint32_t lost_changelog_key(std::string_view store) {
  return operator_key(fmt::format("{} lost changelog", store));
}

std::uint32_t waiting_records_key() {
  return operator_key(" waiting records");
}

/// Commits of release 0.8 have this in place of a `batch_steps_number` while only sorted records wait.
constexpr std::uint32_t sorted_records_number = 0;

/// Its number tells how many stores have a `sorted_store_key`.
std::uint32_t sorted_stores_key() {
  return operator_key(" sorted stores");
}

std::uint32_t sorted_store_key(std::string_view store) {
  return operator_key(fmt::format("{} sorted", store));
}

std::uint32_t batch_steps_number(const topology_parts& parts) {
  return operator_key(fmt::format("{}", fmt::join(parts.batch_stores, " ")));
}

template <typename T>
bool writes_plain(const any_serde& serde) {
  return make_serde<T>()->writes_like(serde) || make_serde<std::optional<T>>()->writes_like(serde);
}

std::uint32_t field_key(const store_spec& store) {
  return operator_key(store.name + " field");
}

std::uint32_t held_results_key(const store_spec& store) {
  return operator_key(store.name + " held results");
}

std::uint32_t steps_key(const store_spec& store) {
  return operator_key(store.name + " steps");
}

/// Appends the kinds of the steps that compute a table's rows, back to the nearest topics and aggregates.
void describe_row_steps(const topology_parts& parts, const node_spec& node, std::set<const node_spec*>& seen,
                        std::string& out) {
  if (!seen.insert(&node).second || node.results || node.windows || node.counts_group_members || node.depends_on_order)
    return;
  if (node.changes_rows) out += node.filters_rows ? " filter" : " map";
  if (node.joins_tables) out += " join";
  for (const std::string& parent : node.parents) describe_row_steps(parts, parts.at(parent), seen, out);
  const auto topic =
      node.source.topics.empty() ? parts.internal_topics.end() : parts.internal_topics.find(node.source.topics.front());
  if (topic == parts.internal_topics.end() || topic->second.partitioned_like.empty()) return;
  out += " foreign key";
  describe_row_steps(parts, parts.at(topic->second.partitioned_like), seen, out);
}

/// Empty if it isn't known. Without an interpreter, only a table's aggregate has one, which leaves out the functions.
std::string fingerprint_steps(const topology_parts& parts, const store_spec& store) {
  if (parts.interpreter) return parts.contents.contains(store.name) ? parts.contents.at(store.name).steps : "";
  for (const auto& [name, node] : parts.nodes) {
    if (!node.counts_group_members || node.stores.front() != store.name) continue;
    const std::vector<std::string>& regrouped = parts.at(node.parents.front()).source.topics;
    std::string out = "table";
    std::set<const node_spec*> seen;
    for (const auto& [other, sink] : parts.nodes) {
      if (std::ranges::count(regrouped, sink.sink.topic) > 0) describe_row_steps(parts, sink, seen, out);
    }
    return out;
  }
  return {};
}

/// Each such entry holds the hashes of two members.
std::uint32_t members_key(const store_spec& store, std::size_t entry) {
  return operator_key(fmt::format("{} members {}", store.name, entry));
}

std::uint32_t member_hash(const std::string& member) {
  return operator_key(member) & 0xFFFFU;
}

/// The rows of a `reduce` begin as copies of records, which may have further members. So only the type that wrote them
/// tells which members count.
const value_members* find_members(const topology_parts& parts, const store_contents& of) {
  if (!parts.interpreter || !of.is_state || !of.values) return nullptr;
  const value_members& members = parts.interpreter->members_of(*of.values);
  return members.written.empty() ? nullptr : &members;
}

void add_members(const store_spec& store, const value_members& members, store_formats& to) {
  constexpr std::size_t members_max = 256;
  const std::size_t count = std::min(members.written.size(), members_max);
  for (std::size_t i = 0; i < count; i += 2) {
    to[members_key(store, i / 2)] =
        (member_hash(members.written[i]) << 16U) | member_hash(members.written[std::min(i + 1, count - 1)]);
  }
}

bool drops_members(const store_spec& store, const value_members& members, const store_formats& committed) {
  std::set<std::uint32_t> kept;
  for (const std::string& member : members.kept) kept.insert(member_hash(member));
  for (std::size_t entry = 0; committed.contains(members_key(store, entry)); ++entry) {
    const std::uint32_t pair = committed.at(members_key(store, entry));
    if (!kept.contains(pair >> 16U) || !kept.contains(pair & 0xFFFFU)) return true;
  }
  return false;
}

/// Empty if the rows keep their meaning, or if that isn't known.
std::string describe_meaning_change(const topology_parts& parts, const store_spec& store, const store_contents& now,
                                    const store_formats& committed) {
  if (const auto found = committed.find(field_key(store)); found != committed.end() && !now.field.empty()) {
    if (found->second != operator_key(now.field) && found->second != operator_key(now.former_field)) {
      return fmt::format("now aggregates the field {}, but its rows hold another (formerly= names a renamed field)",
                         now.field);
    }
  }
  const value_members* const members = find_members(parts, now);
  if (members == nullptr || !drops_members(store, *members, committed)) return {};
  return "now has a type that would lose a member or digits of its rows (allow_loss=True in the serde accepts that)";
}

/// The encoding is in the lowest byte, and the aggregate in the next.
std::uint32_t contents_number(const topology_parts& parts, const store_contents& of) {
  return static_cast<std::uint32_t>(encoding_of(parts, of.values)) | (static_cast<std::uint32_t>(of.aggregate) << 8U);
}

/// The encoding is in the lowest byte, and a hash of the schema in the others.
std::uint32_t key_form_number(const topology_parts& parts, const store_contents& of) {
  const std::uint32_t schema = parts.interpreter && of.keys ? parts.interpreter->key_schema_of(*of.keys) : 0;
  return static_cast<std::uint32_t>(encoding_of(parts, of.keys)) | (schema << 8U);
}

value_encoding encoding_in(std::uint32_t number) {
  const std::uint32_t low = number & 0xFFU;
  return low > static_cast<std::uint32_t>(value_encoding::other) ? value_encoding::unknown
                                                                 : static_cast<value_encoding>(low);
}

std::string_view encoding_name(value_encoding of) {
  constexpr std::array<std::string_view, 8> names{
      "", "text", "32-bit integers", "64-bit integers", "64-bit floats", "JSON", "JSON with floats", "another format"};
  return names.at(static_cast<std::size_t>(of));
}

/// Whether the two may write the same bytes.
bool may_be_same_encoding(value_encoding now, value_encoding before) {
  using enum value_encoding;
  const auto is_json = [](value_encoding each) { return each == json || each == json_floats; };
  if (now == before || now == unknown || before == unknown || (is_json(now) && is_json(before))) return true;
  const auto [low, high] = std::minmax(now, before);
  return high == other && (low == text || is_json(low));
}

/// Empty if the rows can be used, or if that isn't known.
std::string describe_contents_change(std::uint32_t now, std::uint32_t committed, bool is_state) {
  constexpr std::array<std::string_view, 6> aggregates{"", "counts", "sums", "minimums", "maximums", "means"};
  const auto [lower, higher] = std::minmax({now >> 8U, committed >> 8U});
  if (lower != 0 && lower != higher && higher < aggregates.size()) {
    return fmt::format("now holds {}, but its rows hold {}", aggregates.at(now >> 8U), aggregates.at(committed >> 8U));
  }
  const value_encoding is = encoding_in(now);
  const value_encoding was = encoding_in(committed);
  if (is_state && is == value_encoding::json_floats && was == value_encoding::json) {
    return "now holds floats, which would round the exact numbers of its rows";
  }
  if (may_be_same_encoding(is, was)) return {};
  return fmt::format("now holds {}, but its rows hold {}", encoding_name(is), encoding_name(was));
}

std::string describe_key_change(std::uint32_t now, std::uint32_t committed) {
  if (!may_be_same_encoding(encoding_in(now), encoding_in(committed))) {
    return fmt::format("now has {} as keys, but its rows have {}", encoding_name(encoding_in(now)),
                       encoding_name(encoding_in(committed)));
  }
  const auto [lower, higher] = std::minmax({now >> 8U, committed >> 8U});
  return lower == 0 || lower == higher ? "" : "now has keys of another type or schema, so it wouldn't find its rows";
}

std::string describe_store_change(const topology_parts& parts, const store_spec& store,
                                  const store_formats& committed) {
  std::string change;
  if (const auto found = committed.find(format_key(store)); found != committed.end()) {
    change = describe_format_change(store, found->second);
  }
  if (store.logged && committed.contains(unlogged_key(store))) return "now has a changelog, which would lack its rows";
  const auto contents = parts.contents.find(store.name);
  if (contents == parts.contents.end()) return change;
  if (const auto found = committed.find(contents_key(store)); found != committed.end() && change.empty()) {
    change =
        describe_contents_change(contents_number(parts, contents->second), found->second, contents->second.is_state);
  }
  if (const auto found = committed.find(key_form_key(store)); found != committed.end() && change.empty()) {
    change = describe_key_change(key_form_number(parts, contents->second), found->second);
  }
  return change.empty() ? describe_meaning_change(parts, store, contents->second, committed) : change;
}

}  // namespace

value_encoding encoding_of(const topology_parts& parts, const serde_ptr& serde) {
  if (!serde) return value_encoding::unknown;
  if (parts.interpreter) return parts.interpreter->encoding_of(*serde);
  if (writes_plain<std::string>(*serde)) return value_encoding::text;
  if (writes_plain<std::int32_t>(*serde)) return value_encoding::int32;
  if (writes_plain<std::int64_t>(*serde)) return value_encoding::int64;
  return writes_plain<double>(*serde) ? value_encoding::float64 : value_encoding::other;
}

store_formats formats_of(const topology_parts& parts, const std::vector<const store_spec*>& stores) {
  store_formats out;
  for (const store_spec* store : stores) {
    if (!has_format(*store)) continue;
    out[format_key(*store)] = format_number(*store);
    if (const std::string steps = fingerprint_steps(parts, *store); !steps.empty())
      out[steps_key(*store)] = operator_key(steps);
    add_table_topics(parts, *store, out);
    if (!store->logged) out[unlogged_key(*store)] = 0;
    if (parts.stores_with_held_results.contains(store->name)) out[held_results_key(*store)] = 0;
    if (const auto contents = parts.contents.find(store->name); contents != parts.contents.end()) {
      out[contents_key(*store)] = contents_number(parts, contents->second);
      out[key_form_key(*store)] = key_form_number(parts, contents->second);
      if (!contents->second.field.empty()) out[field_key(*store)] = operator_key(contents->second.field);
      if (const value_members* members = find_members(parts, contents->second)) add_members(*store, *members, out);
    }
  }
  // The lowest number is the last to be left out of a full commit.
  if (parts.interpreter && parts.interpreter->uses_canonical_keys()) out[canonical_keys_key()] = 0;
  if (parts.interpreter && parts.interpreter->writes_counts_as_json()) out[json_counts_key()] = 0;
  if (parts.watermark_idle_ms && !parts.reads_inputs_directly) out[repartitioned_inputs_key()] = 0;
  return out;
}

bool has_canonical_keys(const store_formats& committed) {
  return committed.contains(canonical_keys_key());
}

bool has_json_counts(const store_formats& committed) {
  return committed.contains(json_counts_key());
}

bool repartitions_inputs(const store_formats& committed) {
  return committed.contains(repartitioned_inputs_key());
}

bool mentions_store(const store_formats& committed, const store_spec& store) {
  return committed.contains(format_key(store));
}

bool has_stopped_holding_results(const topology_parts& parts, const store_spec& store, const store_formats& committed) {
  return committed.contains(held_results_key(store)) && !parts.stores_with_held_results.contains(store.name);
}

bool has_changed_steps(const topology_parts& parts, const store_spec& store, const store_formats& committed) {
  const auto before = committed.find(steps_key(store));
  if (before == committed.end()) return false;
  if (parts.contents.contains(store.name) && parts.contents.at(store.name).accepts_changed_steps) return false;
  const std::string steps = fingerprint_steps(parts, store);
  return !steps.empty() && operator_key(steps) != before->second;
}

bool is_older_commit_of(const topology_parts& parts, const store_spec& store, const store_formats& committed) {
  return parts.contents.contains(store.name) && committed.contains(format_key(store)) &&
         !committed.contains(contents_key(store));
}

bool has_waiting_records(const store_formats& committed) {
  return committed.contains(waiting_records_key()) && committed.at(waiting_records_key()) != sorted_records_number;
}

bool note_waiting_records(const topology_parts& parts, bool has_any, store_formats& to_commit) {
  if (parts.batch_stores.empty()) return false;
  if (!has_any) return to_commit.erase(waiting_records_key()) > 0;
  return to_commit.try_emplace(waiting_records_key(), batch_steps_number(parts)).second;
}

bool note_sorted_stores(const std::map<std::string_view, bool>& has_records, store_formats& to_commit) {
  bool has_changed = false;
  to_commit.erase(sorted_stores_key());
  for (const auto& [store, has_any] : has_records) {
    const std::uint32_t key = sorted_store_key(store);
    has_changed |= has_any ? to_commit.try_emplace(key, 0).second : to_commit.erase(key) > 0;
    if (has_any) ++to_commit[sorted_stores_key()];
  }
  return has_changed;
}

void copy_sorted_stores(const topology_parts& parts, const store_formats& committed, store_formats& to_commit) {
  for (const auto& [name, store] : parts.stores) {
    if (committed.contains(sorted_store_key(name))) to_commit[sorted_store_key(name)] = 0;
  }
}

void note_changelog_end(std::string_view store, std::int64_t end, store_formats& to_commit) {
  if (end <= 0) return;
  to_commit[changelog_end_key(store)] = static_cast<std::uint32_t>(std::min<std::int64_t>(end, UINT32_MAX));
}

std::int64_t committed_changelog_end(std::string_view store, const store_formats& committed) {
  const auto found = committed.find(changelog_end_key(store));
  return found == committed.end() ? 0 : found->second;
}

void note_lost_changelog(std::string_view store, store_formats& to_commit) {
  to_commit[lost_changelog_key(store)] = 0;
}

bool has_lost_changelog(std::string_view store, const store_formats& committed) {
  return committed.contains(lost_changelog_key(store));
}

result<void> check_waiting_records(const topology_parts& parts, const store_formats& committed) {
  if (has_waiting_records(committed) && committed.at(waiting_records_key()) != batch_steps_number(parts)) {
    return fail(errc::invalid_argument,
                "records wait in a batch of the program's last run, and its batch steps have changed since: run it "
                "with the former steps and close it, which finishes the batches");
  }
  const auto sorted = committed.find(sorted_stores_key());
  const auto has_sorted_records = [&](const auto& each) { return committed.contains(sorted_store_key(each.first)); };
  if (sorted != committed.end() && std::ranges::count_if(parts.stores, has_sorted_records) < sorted->second) {
    return fail(errc::invalid_argument,
                "records wait for their watermark in a step that the program no longer has: run the former version "
                "until its input has been idle for a minute");
  }
  return {};
}

result<void> check_formats(const topology_parts& parts, const std::vector<const store_spec*>& stores,
                           const store_formats& committed, std::string_view application_id) {
  for (const store_spec* store : stores) {
    if (!has_format(*store)) continue;
    const std::string change = describe_store_change(parts, *store, committed);
    if (change.empty()) continue;
    return fail(
        errc::invalid_argument,
        fmt::format("store {} {}: undo the change, or stop all instances and run `moldau streams reset {} --execute`",
                    store->name, change, application_id));
  }
  return {};
}

}  // namespace moldau::streams
