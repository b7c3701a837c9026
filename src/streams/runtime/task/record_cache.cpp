#include "streams/runtime/task/record_cache.hpp"

#include <algorithm>
#include <set>

#include "core/base/assert.hpp"

namespace moldau::streams {
namespace {

/// The entry itself, its nodes in the list and the map, and its typed key and old value.
constexpr std::size_t record_cache_entry_bytes = sizeof(record_cache::entry) + 256;

bool has_stores_downstream(const topology_parts& parts, const node_spec& start) {
  std::set<std::string> seen;
  for (std::vector<std::string> next = start.children; !next.empty();) {
    const node_spec& node = parts.at(next.back());
    next.pop_back();
    if (!seen.insert(node.name).second) continue;
    if (!node.stores.empty()) return true;
    next.insert(next.end(), node.children.begin(), node.children.end());
    // A regrouped table takes back the old row and adds the new one, so omitted updates cancel out.
    if (node.kind != node_kind::sink || node.sink.form == value_form::change) continue;
    for (const auto& [name, source] : parts.nodes) {
      if (std::ranges::count(source.source.topics, node.sink.topic) > 0) next.push_back(name);
    }
  }
  return false;
}

}  // namespace

bool can_cache_results(const topology_parts& parts, const node_spec& node) {
  if (!node.results || node.children.empty()) return false;
  const std::string& store = node.results->store;
  // Every version of a versioned table counts.
  if (parts.stores.find(store)->second.history_ms) return false;
  // A join that reads the store would see rows that haven't been forwarded. A cogroup's writers precede its node.
  for (const auto& [name, other] : parts.nodes) {
    const bool is_writer = name == node.name || (node.stores.empty() && std::ranges::count(node.parents, name) > 0);
    if (!is_writer && std::ranges::count(other.stores, store) > 0) return false;
  }
  return !has_stores_downstream(parts, node);
}

record_cache::record_cache(const aggregate_results& results, record_cache_budget& budget)
    : budget_(budget), keys_(results.key), values_(results.value), value_(results.value->make_value()) {}

record_cache::~record_cache() {
  for (const entry& each : entries_) budget_.used_bytes -= each.size_bytes;
  budget_.entries -= std::ssize(entries_);
}

void record_cache::put(const untyped_record& update, const record_origin& origin) {
  MOLDAU_ASSERT(update.key != nullptr);
  const std::string_view key = as_text(*keys_.write(update.key));
  const std::optional<bytes_view> value = values_.write(update.value);
  if (const auto found = by_key_.find(key); found != by_key_.end()) {
    entries_.splice(entries_.end(), entries_, found->second);
  } else {
    entry added;
    added.key_bytes = key;
    added.key = keys_.serde()->make_value();
    added.key->assign(update.key);
    if (update.old_value != nullptr) {
      added.old_value = values_.serde()->make_value();
      added.old_value->assign(update.old_value);
      added.old_value_bytes = value_writer(values_.serde()).write(update.old_value)->size();
    }
    entries_.push_back(std::move(added));
    ++budget_.entries;
    by_key_.emplace(entries_.back().key_bytes, std::prev(entries_.end()));
  }
  entry& held = entries_.back();
  if (value) {
    held.value = as_text(*value);
  } else {
    held.value.reset();
  }
  held.timestamp_ms = update.timestamp_ms;
  held.origin = origin;
  held.headers.clear();
  std::size_t size_bytes =
      record_cache_entry_bytes + 2 * key.size() + held.old_value_bytes + (held.value ? held.value->capacity() : 0);
  for (const header_view& each : update.headers) {
    held.headers.push_back({.key = std::string(each.key),
                            .value = each.value ? std::optional(std::string(as_text(*each.value))) : std::nullopt});
    size_bytes += sizeof(header) + each.key.size() + (each.value ? each.value->size() : 0);
  }
  budget_.used_bytes = budget_.used_bytes - held.size_bytes + size_bytes;
  held.size_bytes = size_bytes;
}

record_cache::entry record_cache::take_oldest() {
  MOLDAU_ASSERT(!entries_.empty());
  by_key_.erase(entries_.front().key_bytes);
  entry oldest = std::move(entries_.front());
  entries_.pop_front();
  --budget_.entries;
  budget_.used_bytes -= oldest.size_bytes;
  return oldest;
}

const void* record_cache::read_value(const entry& of) {
  if (!of.value) return nullptr;
  read_stored(*value_, as_bytes(*of.value));
  return value_->get();
}

}  // namespace moldau::streams
