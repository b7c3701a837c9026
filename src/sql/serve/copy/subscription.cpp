#include "sql/serve/copy/subscription.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <ranges>

#include "moldau/connect/config.hpp"

namespace moldau::serve {
namespace {

/// Whether both ids are of one topic, and `seen` has a later offset in some partition.
bool has_later_offset(std::string_view seen, std::string_view current) {
  if (!seen.starts_with(current.substr(0, current.find('.') + 1))) return false;
  const auto read_offsets = [](std::string_view id) {
    std::vector<std::int64_t> out;
    for (const auto part : std::views::split(id.substr(id.rfind('.') + 1), '-'))
      out.push_back(connect::detail::parse<std::int64_t>(std::string_view(part)).value_or(0));
    return out;
  };
  const std::vector<std::int64_t> theirs = read_offsets(seen);
  std::vector<std::int64_t> ours = read_offsets(current);
  ours.resize(theirs.size());
  return !std::ranges::equal(theirs, ours, std::ranges::less_equal());
}

}  // namespace

result<shared_bytes> subscription::next(const std::shared_ptr<const table_copy>& current) {
  const auto too_slow = [] {
    return fail(errc::offset_out_of_range, "the subscriber reads more slowly than the rows change");
  };
  // A snapshot keeps replaced rows alive, so it ends as soon as nothing can follow it.
  if (snapshot_ && !copy_->history.after(snapshot_->mark.sequence)) return too_slow();
  if (snapshot_) return continue_snapshot({});
  while (copy_) {
    const auto event = copy_->history.after(sequence_);
    if (!event) return too_slow();
    if (!*event) break;
    const auto is_wanted = [&](const key_hash& key) {
      return keys_.empty() || !wanted_.prefixes.empty() || wanted_.has_key(key);
    };
    // The snapshot fails, unless the key has got another record since.
    if ((*event)->text.empty() || std::ranges::any_of((*event)->unreadable, is_wanted)) return begin_snapshot();
    sequence_ = (*event)->mark.sequence;
    last_id_ = (*event)->mark.id;
    if (shared_bytes text = keys_.empty() ? (*event)->text : select_changes(**event); !text.empty()) return text;
  }
  return copy_ == current ? shared_bytes() : attach(current);
}

result<shared_bytes> subscription::attach(const std::shared_ptr<const table_copy>& current) {
  copy_.reset();
  wanted_ = {};
  if (!keys_.empty() && !current->shape.has_key)
    return fail(errc::invalid_request, "this view has no key, so subscribe to all of its rows");
  for (const std::vector<std::string>& parts : keys_) {
    bool fits = false;
    // As in a lookup, bytes may also be given as they are.
    for (const bool has_base64 : {true, false}) {
      std::string key;
      if (!current->shape.append_key(key, std::vector<std::string_view>(parts.begin(), parts.end()), has_base64))
        continue;
      wanted_.add(std::move(key));
      fits = true;
    }
    if (!fits)
      return fail(errc::invalid_request,
                  fmt::format("'{}' doesn't fit the key: {}", fmt::join(parts, "/"), current->shape.describe_key()));
  }
  const commit_mark mark = current->rows.mark();
  if (has_later_offset(last_id_, mark.id)) return shared_bytes();
  copy_ = current;
  // The history gets a commit a moment after the rows.
  const auto known = last_id_ == mark.id ? mark.sequence : current->history.find(last_id_);
  if (!known) return begin_snapshot();
  sequence_ = *known;
  return next(current);
}

result<shared_bytes> subscription::begin_snapshot() {
  const table_shape& shape = copy_->shape;
  std::string text = "event: snapshot\ndata: {\"columns\":";
  append_json_columns(text, shape.fields);
  append_json_columns(text += R"(,"key":)", shape.key_fields);
  if (keys_.empty()) {
    snapshot_ = copy_->rows.take_snapshot();
    std::ranges::reverse(snapshot_->parts);
    if (!shape.has_key) order_rows();
    if (ordered_rows_.size() >= table_copy::recent_rows_max) text += R"(,"truncated":true)";
  }
  text += R"(,"changes":[)";
  has_sent_row_ = false;
  if (!keys_.empty()) {
    const std::optional<commit_mark> mark = copy_->rows.look_up_all(wanted_, [&](const stored_row& row) {
      append_change(text += std::exchange(has_sent_row_, true) ? "," : "", shape, {row});
    });
    snapshot_ = mark ? row_snapshot() : copy_->rows.take_snapshot();
    if (mark) snapshot_->mark = *mark;
  }
  // Only the hash of an unreadable key is known, so it may have any prefix.
  const std::span<const key_hash> checked = wanted_.prefixes.empty() ? wanted_.keys : std::span<const key_hash>();
  if (auto readable = snapshot_->mark.check_keys(checked); !readable) {
    snapshot_.reset();
    return std::unexpected(std::move(readable).error());
  }
  return continue_snapshot(std::move(text));
}

void subscription::order_rows() {
  for (const row_snapshot::part& part : snapshot_->parts)
    snapshot_->for_each_row(part, [&](const stored_row& row) { ordered_rows_.push_back(row); });
  // The keys differ only in the digits of their offsets.
  std::ranges::sort(ordered_rows_, std::greater(),
                    [](const stored_row& row) { return std::pair(row.key.size(), row.key); });
}

shared_bytes subscription::continue_snapshot(std::string text) {
  constexpr std::size_t piece_bytes_min = std::size_t{32} << 10U;
  std::vector<row_snapshot::part>& parts = snapshot_->parts;
  const auto append_row = [&](const stored_row& row) {
    if (!keys_.empty() && !wanted_.has_prefix_of(row.lookup_key()) && !wanted_.has_key(hash_key(row.lookup_key())))
      return;
    append_change(text += std::exchange(has_sent_row_, true) ? "," : "", copy_->shape, {row});
  };
  for (; !ordered_rows_.empty() && text.size() < piece_bytes_min; ordered_rows_.pop_back())
    append_row(ordered_rows_.back());
  if (!copy_->shape.has_key && ordered_rows_.empty()) parts.clear();
  for (; !parts.empty() && text.size() < piece_bytes_min; parts.pop_back())
    snapshot_->for_each_row(parts.back(), append_row);
  if (parts.empty()) {
    append_event_end(text, snapshot_->mark);
    sequence_ = snapshot_->mark.sequence;
    last_id_ = snapshot_->mark.id;
    snapshot_.reset();
  }
  return shared_bytes::copy_of(as_bytes(text));
}

shared_bytes subscription::select_changes(const commit_event& from) const {
  const auto find_entries = [&](const key_hash& key) {
    return std::ranges::equal_range(from.entries, key, {}, &commit_event::entry::key);
  };
  const auto text_of = [&](const commit_event::entry& one) { return as_text(from.text).substr(one.start, one.size); };
  std::vector<commit_event::entry> chosen;
  for (const key_hash& key : wanted_.keys) chosen.append_range(find_entries(key));
  for (const std::string& prefix : wanted_.prefixes) {
    for (const commit_event::entry& one : find_entries(hash_key(find_first_part(prefix)))) {
      if (text_of(one).substr(change_start.size()).starts_with(prefix)) chosen.push_back(one);
    }
  }
  if (chosen.empty()) return {};
  std::ranges::sort(chosen, {}, &commit_event::entry::start);
  chosen.erase(std::ranges::unique(chosen, {}, &commit_event::entry::start).begin(), chosen.end());
  std::string text;
  for (const commit_event::entry& one : chosen)
    text.append(text.empty() ? commit_event_start : ",").append(text_of(one));
  append_event_end(text, from.mark);
  return shared_bytes::copy_of(as_bytes(text));
}

}  // namespace moldau::serve
