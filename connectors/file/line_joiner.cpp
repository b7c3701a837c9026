#include "line_joiner.hpp"

#include <utility>

#include "moldau/connect/connector.hpp"

namespace moldau::connectors::file {

result<line_joiner> line_joiner::open(std::string_view start_pattern, std::function<void()> on_no_match) {
  line_joiner out;
  out.on_no_match_ = std::move(on_no_match);
  MOLDAU_TRY_ASSIGN(out.first_line_, values::java_pattern::compile("(?:" + std::string(start_pattern) + ")(?s:.*)"));
  return out;
}

result<std::optional<line_splitter::line>> line_joiner::next(line_splitter& splitter, std::string_view bytes,
                                                             std::size_t from, line_splitter::remainder rest) {
  auto entry = splitter.next(bytes, from, rest);
  if (!entry) return std::nullopt;
  text_ = entry->text;
  if (on_no_match_ && first_line_.matches(text_).value_or(false)) on_no_match_ = nullptr;
  while (!entry->is_part) {
    const auto line = splitter.next(bytes, from + entry->size_bytes, rest);
    if (!line && rest == line_splitter::remainder::wait) return std::nullopt;
    if (!line) break;
    const auto begins_entry = first_line_.matches(line->text);
    if (!begins_entry) return connect::fatal("multiline.start can't be applied: " + begins_entry.error().message);
    if (*begins_entry) {
      on_no_match_ = nullptr;
      break;
    }
    if (text_.size() + 1 + line->text.size() > entry_bytes_max) {
      entry->is_part = true;
      break;
    }
    text_.append("\n").append(line->text);
    entry->size_bytes += line->size_bytes;
    entry->ending = line->ending;
    entry->is_part = line->is_part;
    entry->has_invalid_bytes |= line->has_invalid_bytes;
  }
  if (on_no_match_ && text_.contains('\n')) std::exchange(on_no_match_, nullptr)();
  entry->text = text_;
  return entry;
}

}  // namespace moldau::connectors::file
