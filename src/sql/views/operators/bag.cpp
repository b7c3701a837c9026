#include "sql/views/operators/bag.hpp"

#include <algorithm>

#include "sql/views/operators/operator.hpp"

// The value under the bag's key is the sum of the counts as a varint. In a packed bag, a cell and a count follow for
// each entry. A spread bag stores each count under its own key, with the first letter in upper case, and the entry.
namespace moldau::views {
namespace {

constexpr std::size_t packed_bytes_max = 2048;

}  // namespace

bag::bag(state& stored, std::string_view prefix, std::string_view key) : stored_(stored), key_(prefix) {
  const auto value = stored.get(key_.append(key));
  if (!value) return;
  packed_ = *value;
  std::string_view rest = packed_;
  size_ = static_cast<std::int64_t>(sql::take_varint(rest));
  is_spread_ = rest.empty();
  while (!rest.empty()) {
    const std::string_view entry = sql::take_cell(rest).value();
    entries_.push_back({entry, static_cast<std::int64_t>(sql::take_varint(rest))});
    entries_bytes_ += entry.size() + 2;
  }
}

std::string bag::entry_key(std::string_view entry) const {
  std::string key = key_;
  key[0] = static_cast<char>(key[0] - 'a' + 'A');
  return key.append(entry);
}

void bag::for_each(const visitor& visit) const {
  if (!is_spread_) {
    for (const weighted_row& entry : entries_) {
      if (!visit(entry.payload, entry.weight)) return;
    }
    return;
  }
  const std::string first = entry_key("");
  stored_.walk(first, end_of_prefix(first), [&](std::string_view key, std::string_view count) {
    return visit(key.substr(first.size()), static_cast<std::int64_t>(sql::take_varint(count)));
  });
}

void bag::add(std::string_view entry, std::int64_t weight) {
  size_ += weight;
  is_changed_ = true;
  if (is_spread_) {
    add_to_count(stored_, entry_key(entry), weight);
    return;
  }
  auto found = std::ranges::lower_bound(entries_, entry, {}, &weighted_row::payload);
  if (found == entries_.end() || found->payload != entry) {
    found = entries_.insert(found, {added_.emplace_front(entry), 0});
    entries_bytes_ += entry.size() + 2;
  }
  check_count(found->weight += weight);
  if (found->weight == 0) {
    entries_.erase(found);
    entries_bytes_ -= entry.size() + 2;
  }
  if (entries_bytes_ <= packed_bytes_max || entries_.size() <= 2) return;
  for (const weighted_row& each : entries_) add_to_count(stored_, entry_key(each.payload), each.weight);
  entries_.clear();
  is_spread_ = true;
}

void bag::save() {
  if (!std::exchange(is_changed_, false)) return;
  if (size_ == 0) return stored_.erase(key_);
  std::string value;
  sql::append_varint(value, static_cast<std::uint64_t>(size_));
  for (const weighted_row& entry : entries_) {
    sql::append_cell(value, entry.payload);
    sql::append_varint(value, static_cast<std::uint64_t>(entry.weight));
  }
  stored_.put(key_, value);
}

}  // namespace moldau::views
