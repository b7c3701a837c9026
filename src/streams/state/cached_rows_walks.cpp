#include <algorithm>

#include "core/base/assert.hpp"
#include "streams/state/cached_rows.hpp"

/// Walks merge cached rows with saved ones; the cached row of a key wins.
namespace moldau::streams {
namespace {

/// `peek` returns the next cached row or null, and `advance` passes it.
template <typename Peek, typename Advance>
void merge_rows(const Peek& peek, const Advance& advance,
                const std::function<void(const row_map::visitor&)>& walk_saved, const row_map::visitor& visit) {
  bool goes_on = true;
  const auto visit_cached = [&](const arena_row& row) {
    advance();
    if (!row.is_deleted) goes_on = visit(row.key(), row.value(), row.timestamp_ms);
  };
  if (walk_saved) {
    walk_saved([&](bytes_view key, bytes_view value, std::int64_t timestamp_ms) {
      for (const arena_row* row = peek(); row != nullptr && row->key_text() <= as_text(key); row = peek()) {
        const bool hides_saved = row->key_text() == as_text(key);
        visit_cached(*row);
        if (hides_saved || !goes_on) return goes_on;
      }
      return goes_on = visit(key, value, timestamp_ms);
    });
  }
  while (goes_on) {
    const arena_row* const row = peek();
    if (row == nullptr) break;
    visit_cached(*row);
  }
}

}  // namespace

/// Keeps the arena's memory in place during a walk, whose visitor may throw.
class cached_rows::walk_guard {
 public:
  explicit walk_guard(cached_rows& rows) : rows_(rows), walked_before_(rows.walked_.size()) { ++rows_.walks_; }
  walk_guard(const walk_guard&) = delete;
  walk_guard& operator=(const walk_guard&) = delete;
  ~walk_guard() {
    --rows_.walks_;
    rows_.walked_.resize(walked_before_);
  }

 private:
  cached_rows& rows_;
  std::size_t walked_before_;
};

void cached_rows::order_changes() {
  while (dirty_by_key_.size() < dirty_.size()) {
    const bool is_new = dirty_by_key_.insert(static_cast<std::uint32_t>(dirty_by_key_.size())).second;
    MOLDAU_ASSERT(is_new);
  }
}

void cached_rows::walk(std::optional<bytes_view> from, std::optional<bytes_view> to, const visitor& visit) {
  {
    const walk_guard guard(*this);
    order_changes();
    auto next = from ? dirty_by_key_.lower_bound(as_text(*from)) : dirty_by_key_.begin();
    const auto peek = [&]() -> const arena_row* {
      // The visitor may have changed rows.
      order_changes();
      if (next == dirty_by_key_.end()) return nullptr;
      const arena_row& row = arena_[dirty_[*next]];
      return to && row.key_text() > as_text(*to) ? nullptr : &row;
    };
    merge_rows(peek, [&] { ++next; }, [&](const visitor& each) { saved_.walk(from, to, each); }, visit);
  }
  settle_memory();
}

void cached_rows::build_record_key_index() {
  std::vector<row_ref> rows;
  rows.reserve(index_.size());
  index_.for_each([&](row_ref each) { rows.push_back(each); });
  // In this order each row goes to the end of its key's list.
  std::ranges::sort(rows, {}, [this](row_ref each) { return arena_[each].key_text(); });
  by_record_key_.emplace(arena_, times_.suffix_bytes);
  for (const row_ref each : rows) by_record_key_->insert(each);
}

void cached_rows::walk_record_key(bytes_view from, bytes_view to, const visitor& visit) {
  MOLDAU_ASSERT(times_.suffix_bytes > 0 && from.size() >= times_.suffix_bytes && from.size() == to.size());
  // Negative times sort behind the others, so with them `from` wouldn't be the earliest.
  MOLDAU_ASSERT(time_of(from) >= 0 && time_of(to) >= 0);
  if (!by_record_key_) {
    build_record_key_index();
    settle_memory();
  }
  const std::span<const row_ref> cached = by_record_key_->find_range(as_text(from), as_text(to));
  if (cached.empty() && !may_be_uncached(from)) return;
  {
    const walk_guard guard(*this);
    std::size_t next = walked_.size();
    walked_.insert(walked_.end(), cached.begin(), cached.end());
    const auto peek = [&, end = walked_.size()]() -> const arena_row* {
      if (next == end) return nullptr;
      const arena_row& row = arena_[walked_[next]];
      // The visitor's put has moved it.
      return row.is_garbage ? &arena_[find(hash_index::hash_of(row.key_text()), row.key())->value] : &row;
    };
    std::function<void(const visitor&)> walk_saved;
    if (may_be_uncached(from)) walk_saved = [&](const visitor& each) { saved_.walk_record_key(from, to, each); };
    merge_rows(peek, [&] { ++next; }, walk_saved, visit);
  }
  settle_memory();
}

}  // namespace moldau::streams
