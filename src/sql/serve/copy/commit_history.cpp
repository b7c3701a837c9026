#include "sql/serve/copy/commit_history.hpp"

#include <algorithm>

#include "core/base/assert.hpp"

namespace moldau::serve {
namespace {

constexpr std::size_t event_bytes_max = std::size_t{64} << 20U;

std::size_t measure_event(const commit_event& of) {
  return sizeof of + of.mark.id.size() + of.text.size() + (of.entries.size() * sizeof(commit_event::entry)) +
         (of.unreadable.size() * sizeof(key_hash));
}

}  // namespace

void append_change(std::string& to, const table_shape& shape, const row_store::change& change) {
  to.append(change_start).append(change.row.lookup_key()).append(R"(,"value":)");
  if (change.is_removal) {
    to += "null";
  } else {
    append_json_row(to, shape.fields, change.row.cells);
  }
  to += '}';
}

void append_event_end(std::string& to, const commit_mark& mark) {
  to.append("]}\nid: ").append(mark.id).append("\n\n");
}

commit_event make_commit_event(const table_shape& shape, std::span<const row_store::change> changes, commit_mark mark) {
  commit_event out{.mark = std::move(mark)};
  std::string text(commit_event_start);
  // A removal comes first, because another spelling of its key may take its place.
  for (const bool is_removal : {true, false}) {
    for (const row_store::change& change : changes) {
      if (change.is_removal != is_removal) continue;
      if (!out.entries.empty()) text += ',';
      const std::size_t start = text.size();
      append_change(text, shape, change);
      if (text.size() > event_bytes_max) return {.mark = std::move(out.mark)};
      for (const std::string_view key : {change.row.lookup_key(), find_first_part(change.row.lookup_key())}) {
        if (key.empty()) continue;
        out.entries.push_back(
            {hash_key(key), static_cast<std::uint32_t>(start), static_cast<std::uint32_t>(text.size() - start)});
      }
    }
  }
  append_event_end(text, out.mark);
  out.text = shared_bytes::copy_of(as_bytes(text));
  std::ranges::sort(out.entries, {}, [](const commit_event::entry& one) { return std::tie(one.key, one.start); });
  return out;
}

void commit_history::start_at(commit_mark mark) {
  const std::scoped_lock lock(mutex_);
  MOLDAU_ASSERT(events_.empty());
  start_ = std::move(mark);
}

void commit_history::add(commit_event event) {
  auto added = std::make_shared<const commit_event>(std::move(event));
  const std::scoped_lock lock(mutex_);
  MOLDAU_ASSERT(added->mark.sequence == start_.sequence + events_.size() + 1);
  size_bytes_ += measure_event(*added);
  events_.push_back(std::move(added));
  // One large commit doesn't push out the others, which subscribers may not have fetched yet.
  const std::size_t newest_bytes = measure_event(*events_.back());
  while (events_.size() > 1 && size_bytes_ - newest_bytes - measure_event(*events_.front()) > bytes_max_) {
    size_bytes_ -= measure_event(*events_.front());
    start_ = events_.front()->mark;
    events_.pop_front();
  }
}

std::optional<std::uint64_t> commit_history::find(std::string_view id) const {
  const std::scoped_lock lock(mutex_);
  if (id == start_.id) return start_.sequence;
  const auto found = std::ranges::find_if(events_, [&](const auto& one) { return one->mark.id == id; });
  return found == events_.end() ? std::nullopt : std::optional((*found)->mark.sequence);
}

std::optional<std::shared_ptr<const commit_event>> commit_history::after(std::uint64_t sequence) const {
  const std::scoped_lock lock(mutex_);
  if (sequence < start_.sequence) return std::nullopt;
  const std::uint64_t index = sequence - start_.sequence;
  return index < events_.size() ? events_[index] : nullptr;
}

}  // namespace moldau::serve
