#include "sql/records/json_columns.hpp"

#include <algorithm>
#include <utility>

#include "core/values/json.hpp"

namespace moldau::records {
namespace {

constexpr std::size_t expected_members_max = 4000;
constexpr unsigned envelope_marks = 1U | 2U;
constexpr unsigned change_event_marks = 4U | 8U;
constexpr unsigned deleted_mark = 16U;

unsigned marks_of(std::string_view name) {
  constexpr std::pair<std::string_view, unsigned> marks[] = {
      {"schema", 1U}, {"payload", 2U}, {"op", 4U}, {"source", 8U}, {"__deleted", deleted_mark}};
  for (const auto& [marked, bit] : marks) {
    if (name == marked) return bit;
  }
  return 0;
}

bool skip_json_value(values::json_cursor& in) {
  const char first = in.peek();
  if (values::json_string text; first == '"') return in.take_string(text);
  if (values::json_number number; first <= '9') return in.take_number(number);
  return !in.take_value(values::json_depth_max - 1).empty();
}

}  // namespace

json_columns::json_columns(std::span<const std::string> names) : unescaped_(names.size()) {
  for (std::size_t i = 0; i < names.size(); ++i) columns_.emplace(names[i], i);
}

bool json_columns::read(std::string_view text, std::span<cell> cells) {
  values::json_cursor in(text);
  if (!in.take('{')) return false;
  unsigned marks = 0;
  std::size_t position = 0;
  do {
    const member* const found = take_member(in, position++);
    if (found == nullptr || !in.take(':')) return false;
    marks |= found->marks;
    if (found->column == skipped ? !skip_json_value(in) : !read_cell(in, found->column, cells[found->column])) {
      return false;
    }
  } while (in.take(','));
  return in.take('}') && in.is_at_end() && (marks & envelope_marks) != envelope_marks &&
         (marks & change_event_marks) != change_event_marks && (marks & deleted_mark) == 0;
}

const json_columns::member* json_columns::take_member(values::json_cursor& in, std::size_t position) {
  position = std::min(position, expected_members_max);
  in.peek();
  if (position < expected_.size() && in.take_text(expected_[position].quoted_name)) return &expected_[position];
  const char* const start = in.rest().data();
  values::json_string token;
  std::string unescaped;
  if (!in.take_string(token) || (token.has_escapes && !values::append_unescaped_json(unescaped, token.content))) {
    return nullptr;
  }
  const std::string_view name = token.has_escapes ? unescaped : token.content;
  const auto column = columns_.find(name);
  member& out = position < expected_.size() ? expected_[position] : expected_.emplace_back();
  out.quoted_name.assign(start, token.content.size() + 2);
  out.column = column == columns_.end() ? skipped : column->second;
  out.marks = marks_of(name);
  return &out;
}

bool json_columns::read_cell(values::json_cursor& in, std::size_t column, cell& to) {
  switch (const char first = in.peek()) {
    case '"': {
      values::json_string token;
      if (!in.take_string(token)) return false;
      to.kind = cell_kind::text;
      to.text = token.content;
      if (!token.has_escapes) return true;
      unescaped_[column].clear();
      if (!values::append_unescaped_json(unescaped_[column], token.content)) return false;
      to.text = unescaped_[column];
      return true;
    }
    case '{':
    case '[':
      to.kind = cell_kind::json;
      to.text = in.take_value(values::json_depth_max - 1);
      return !to.text.empty();
    case 't':
    case 'f':
      to.kind = cell_kind::value;
      to.value = first == 't';
      return in.take_text(first == 't' ? "true" : "false");
    case 'n':
      to.kind = cell_kind::null;
      return in.take_text("null");
    default:
      to.kind = cell_kind::json_number;
      return in.take_number(to.number);
  }
}

}  // namespace moldau::records
