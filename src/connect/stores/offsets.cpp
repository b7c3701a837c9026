#include "connect/stores/offsets.hpp"

#include <algorithm>
#include <cstdint>

#include "core/values/json.hpp"

namespace moldau::connect {
namespace {

/// JSON with the fields of objects in the order of their names.
void append_sorted(std::string& to, const value& what) {
  if (what.kind() != value_kind::map) {
    to += values::to_json(what);
    return;
  }
  std::vector<std::size_t> order(what.map_size());
  for (std::size_t i = 0; i < order.size(); ++i) order[i] = i;
  std::ranges::sort(order, {}, [&](std::size_t i) { return what.map_key(i).text(); });
  to.push_back('{');
  for (const std::size_t i : order) {
    values::append_json_string(to, what.map_key(i).text());
    to.push_back(':');
    append_sorted(to, what.map_value(i));
    to.push_back(',');
  }
  to.push_back('}');
}

constexpr std::string_view map_begin(
    "\xac\xed\0\5sr\0\x11java.util."
    "HashMap\5\7\xda\xc1\xc3\x16\x60\xd1\3\0\2F\0\nloadFactorI\0\tthresholdxp\x3f\x40\0\0",
    4 + 2 + 2 + 17 + 8 + 1 + 2 + 1 + 2 + 10 + 1 + 2 + 9 + 2 + 4);
constexpr std::string_view array_class("ur\0\2[B\xac\xf3\x17\xf8\6\x08\x54\xe0\2\0\0xp", 2 + 2 + 2 + 8 + 1 + 2 + 2);
constexpr std::string_view array_again("uq\0~\0\2", 6);

void append_int(std::string& to, std::uint32_t number) {
  for (int shift = 24; shift >= 0; shift -= 8) to.push_back(static_cast<char>(number >> static_cast<unsigned>(shift)));
}

/// Takes bytes from the front, and knows when there were too few.
class java_reader {
 public:
  explicit java_reader(std::string_view bytes) : rest_(bytes) {}

  bool take(std::string_view expected) {
    if (!rest_.starts_with(expected)) return false;
    rest_.remove_prefix(expected.size());
    return true;
  }
  std::optional<std::uint32_t> integer() {
    if (rest_.size() < 4) return std::nullopt;
    std::uint32_t out = 0;
    for (int i = 0; i < 4; ++i) out = (out << 8U) | static_cast<unsigned char>(rest_[static_cast<std::size_t>(i)]);
    rest_.remove_prefix(4);
    return out;
  }
  /// A byte array; `is_null` for a null.
  std::optional<std::string> array(bool& is_null) {
    is_null = take("p");
    if (is_null) return std::string();
    if (!take(array_class) && !take(array_again)) return std::nullopt;
    const auto size = integer();
    if (!size || *size > rest_.size()) return std::nullopt;
    std::string out(rest_.substr(0, *size));
    rest_.remove_prefix(*size);
    return out;
  }

 private:
  std::string_view rest_;
};

}  // namespace

std::string offset_table::canonical(std::string_view connector, const value& partition) {
  std::string out;
  values::append_json_string(out, connector);
  append_sorted(out, partition);
  return out;
}

void offset_table::load(std::string key, std::optional<std::string> bytes) {
  std::string name = key;
  if (const auto parsed = values::parse_json(key); parsed && parsed->items().size() == 2) {
    name = canonical(parsed->items()[0].text(), parsed->items()[1]);
  }
  const std::lock_guard held(mutex_);
  if (bytes) {
    entries_.insert_or_assign(std::move(name), entry{std::move(key), std::move(bytes)});
  } else {
    entries_.erase(name);
  }
}

value offset_table::find(std::string_view connector, const value& partition) const {
  const std::string name = canonical(connector, partition);
  const std::lock_guard held(mutex_);
  const auto found = entries_.find(name);
  if (found == entries_.end()) return {};
  return values::parse_json(*found->second.bytes).value_or(value());
}

std::vector<source_offset> offset_table::all_of(std::string_view connector) const {
  std::string beginning;
  values::append_json_string(beginning, connector);
  const std::lock_guard held(mutex_);
  std::vector<source_offset> out;
  for (auto at = entries_.lower_bound(beginning); at != entries_.end() && at->first.starts_with(beginning); ++at) {
    const auto key = values::parse_json(at->second.key);
    if (!key || key->items().size() != 2) continue;
    out.emplace_back(key->items()[1], values::parse_json(*at->second.bytes).value_or(value()));
  }
  return out;
}

std::vector<offset_table::entry> offset_table::to_write(std::string_view connector,
                                                        const std::vector<source_offset>& offsets) const {
  std::vector<entry> out;
  const std::lock_guard held(mutex_);
  for (const auto& [partition, offset] : offsets) {
    entry one;
    if (const auto found = entries_.find(canonical(connector, partition)); found != entries_.end()) {
      one.key = found->second.key;
    } else {
      one.key = '[';
      values::append_json_string(one.key, connector);
      one.key += ',' + values::to_json(partition) + ']';
    }
    if (!offset.is_null()) one.bytes = values::to_json(offset);
    out.push_back(std::move(one));
  }
  return out;
}

std::vector<offset_table::entry> offset_table::everything() const {
  const std::lock_guard held(mutex_);
  std::vector<entry> out;
  for (const auto& [name, one] : entries_) out.push_back(one);
  return out;
}

std::string write_java_map(const std::vector<offset_table::entry>& entries) {
  std::uint32_t count = 0;
  for (const auto& one : entries) count += one.bytes ? 1 : 0;
  std::uint32_t buckets = 16;
  while (buckets * 3 / 4 < count) buckets *= 2;
  std::string out(map_begin);
  append_int(out, count == 0 ? 0 : buckets * 3 / 4);
  out += "w\b";
  append_int(out, buckets);
  append_int(out, count);
  bool is_first = true;
  for (const auto& one : entries) {
    if (!one.bytes) continue;
    for (const std::string& bytes : {one.key, *one.bytes}) {
      out += std::exchange(is_first, false) ? array_class : array_again;
      append_int(out, static_cast<std::uint32_t>(bytes.size()));
      out += bytes;
    }
  }
  return out + "x";
}

result<std::vector<offset_table::entry>> read_java_map(std::string_view bytes) {
  java_reader in(bytes);
  const auto refuse = [] { return fail(errc::malformed, "this isn't a file with Kafka Connect's offsets"); };
  if (!in.take(map_begin) || !in.integer() || !in.take("w\b") || !in.integer()) return refuse();
  const auto count = in.integer();
  if (!count) return refuse();
  std::vector<offset_table::entry> out;
  for (std::uint32_t i = 0; i < *count; ++i) {
    bool is_null = false;
    auto key = in.array(is_null);
    if (!key || is_null) return refuse();
    auto content = in.array(is_null);
    if (!content) return refuse();
    if (!is_null) out.push_back({*std::move(key), *std::move(content)});
  }
  return out;
}

}  // namespace moldau::connect
