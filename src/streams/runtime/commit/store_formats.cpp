#include "streams/runtime/commit/store_formats.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <ranges>
#include <set>
#include <string>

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

std::uint32_t format_number(const store_spec& store) {
  return (store.source_topic.empty() ? 0 : source_topic_bit) | (id_of(store.format) & kind_bits) |
         (store.windows.empty() ? 0 : id_of(store.windows) & window_bits);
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

template <typename T>
bool writes_plain(const any_serde& serde) {
  return make_serde<T>()->writes_like(serde) || make_serde<std::optional<T>>()->writes_like(serde);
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

std::uint32_t member_hash(const std::string& member) {
  return id_of(member) & 0xFFFFU;
}

/// The rows of a `reduce` begin as copies of records, which may have further members. So only the type that wrote them
/// tells which members count.
const value_members* find_members(const topology_parts& parts, const store_contents& of) {
  if (!parts.interpreter || !of.is_state || !of.values) return nullptr;
  const value_members& members = parts.interpreter->members_of(*of.values);
  return members.written.empty() ? nullptr : &members;
}

std::vector<name_id> hash_members(const value_members& members) {
  constexpr std::size_t members_max = 256;
  return {std::from_range, members.written | std::views::take(members_max) | std::views::transform(member_hash)};
}

bool drops_members(const value_members& members, const store_facts& committed) {
  const std::set<name_id> kept(std::from_range, members.kept | std::views::transform(member_hash));
  return !std::ranges::all_of(committed.members, [&](name_id each) { return kept.contains(each); });
}

/// Empty if the rows keep their meaning, or if that isn't known.
std::string describe_meaning_change(const topology_parts& parts, const store_contents& now,
                                    const store_facts& committed) {
  if (committed.field && !now.field.empty() && committed.field != id_of(now.field) &&
      committed.field != id_of(now.former_field)) {
    return fmt::format("now aggregates the field {}, but its rows hold another (formerly= names a renamed field)",
                       now.field);
  }
  const value_members* const members = find_members(parts, now);
  if (members == nullptr || !drops_members(*members, committed)) return {};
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

std::string describe_store_change(const topology_parts& parts, const store_spec& store, const store_facts& committed) {
  if (store.logged && committed.is_unlogged) return "now has a changelog, which would lack its rows";
  std::string change = committed.format ? describe_format_change(store, *committed.format) : "";
  if (!change.empty() || !parts.contents.contains(store.name)) return change;
  const store_contents& now = parts.contents.at(store.name);
  if (committed.values) change = describe_contents_change(contents_number(parts, now), *committed.values, now.is_state);
  if (committed.keys && change.empty()) change = describe_key_change(key_form_number(parts, now), *committed.keys);
  return change.empty() ? describe_meaning_change(parts, now, committed) : change;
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

program_facts facts_of(const topology_parts& parts, const std::vector<const store_spec*>& stores) {
  program_facts out{.has_canonical_keys = parts.interpreter && parts.interpreter->uses_canonical_keys(),
                    .has_plain_values = parts.interpreter && parts.interpreter->uses_plain_values(),
                    .repartitions_inputs = parts.watermark_idle_ms && !parts.reads_inputs_directly};
  for (const store_spec* store : stores) {
    if (!has_format(*store)) continue;
    store_facts& facts = out.add(store->name) = {.format = format_number(*store),
                                                 .table_topics = find_table_topic_ids(parts, *store),
                                                 .is_unlogged = !store->logged,
                                                 .holds_results = parts.stores_with_held_results.contains(store->name)};
    if (const std::string steps = fingerprint_steps(parts, *store); !steps.empty()) facts.steps = id_of(steps);
    if (!parts.contents.contains(store->name)) continue;
    const store_contents& contents = parts.contents.at(store->name);
    facts.values = contents_number(parts, contents);
    facts.keys = key_form_number(parts, contents);
    if (!contents.field.empty()) facts.field = id_of(contents.field);
    if (const value_members* members = find_members(parts, contents)) facts.members = hash_members(*members);
  }
  return out;
}

bool has_changed_steps(const topology_parts& parts, const store_spec& store, const program_facts& committed) {
  const std::optional<name_id> before = committed.of(store.name).steps;
  if (!before || (parts.contents.contains(store.name) && parts.contents.at(store.name).accepts_changed_steps))
    return false;
  const std::string steps = fingerprint_steps(parts, store);
  return !steps.empty() && id_of(steps) != *before;
}

name_id id_of_batch_steps(const topology_parts& parts) {
  return id_of(fmt::format("{}", fmt::join(parts.batch_stores, " ")));
}

result<void> check_waiting_records(const topology_parts& parts, const program_facts& committed) {
  if (committed.batch_steps && committed.batch_steps != id_of_batch_steps(parts)) {
    return fail(errc::invalid_argument,
                "records wait in a batch of the program's last run, and its batch steps have changed since: run it "
                "with the former steps and close it, which finishes the batches");
  }
  const auto is_abandoned = [&](const auto& each) {
    return each.second.has_sorted_records && !std::ranges::contains(parts.stores | std::views::keys, each.first, id_of);
  };
  if (std::ranges::any_of(committed.stores, is_abandoned)) {
    return fail(errc::invalid_argument,
                "records wait for their watermark in a step that the program no longer has: run the former version "
                "until its input has been idle for a minute");
  }
  return {};
}

result<void> check_formats(const topology_parts& parts, const std::vector<const store_spec*>& stores,
                           const program_facts& committed, std::string_view application_id) {
  for (const store_spec* store : stores) {
    if (!has_format(*store)) continue;
    const std::string change = describe_store_change(parts, *store, committed.of(store->name));
    if (change.empty()) continue;
    return fail(
        errc::invalid_argument,
        fmt::format("store {} {}: undo the change, or stop all instances and run `moldau streams reset {} --execute`",
                    store->name, change, application_id));
  }
  return {};
}

}  // namespace moldau::streams
