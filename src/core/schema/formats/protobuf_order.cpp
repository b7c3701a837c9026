#include <algorithm>

#include "core/schema/formats/protobuf_file.hpp"

namespace moldau::schema::protobuf {
namespace {

/// Splits the library's text, which indents each level by two spaces, into the statements of one level.
std::vector<std::string_view> split_statements(std::string_view text, std::size_t indent) {
  std::vector<std::string_view> out;
  std::size_t start = 0;
  for (std::size_t at = 0; at < text.size(); at = std::min(text.find('\n', at), text.size()) + 1) {
    const std::size_t first = text.find_first_not_of(' ', at);
    if (at == start || first != at + indent || text[first] == '}' || text[first] == '\n') continue;
    out.push_back(text.substr(start, at - start));
    start = at;
  }
  if (start < text.size()) out.push_back(text.substr(start));
  return out;
}

std::string_view unindented(std::string_view statement) {
  return statement.substr(std::min(statement.find_first_not_of(' '), statement.size()));
}

/// Empty unless the statement defines a message.
std::string defined_message(std::string_view statement) {
  constexpr std::string_view keyword = "message ";
  statement = unindented(statement);
  if (!statement.starts_with(keyword)) return {};
  statement.remove_prefix(keyword.size());
  return std::string(statement.substr(0, statement.find(' ')));
}

/// Whether it is a map or a group, which also defines a nested message.
bool defines_hidden_message(std::string_view statement) {
  statement = unindented(statement);
  const bool is_group = statement.substr(statement.find(' ') + 1).starts_with("group ") && statement.ends_with("}\n");
  return statement.starts_with("map<") ||
         (is_group && !statement.starts_with("oneof ") && !statement.starts_with("enum "));
}

/// Puts as many maps before each nested message as its position requires. Returns false if there are too few.
bool append_message(std::string& to, std::string_view text, const pb::Descriptor* type, std::size_t indent,
                    const std::set<std::string>& entries) {
  if (type == nullptr) return false;
  const std::size_t body_start = text.find('\n') + 1;
  const std::size_t body_end = text.rfind('\n', text.rfind('}')) + 1;
  to += text.substr(0, body_start);
  if (entries.contains(type->full_name())) to.append(indent + 2, ' ').append("option map_entry = true;\n");
  std::vector<std::string_view> messages;
  std::vector<std::string_view> others;
  for (const std::string_view each : split_statements(text.substr(body_start, body_end - body_start), indent + 2)) {
    if (unindented(each).starts_with("option ")) {
      to += each;
    } else {
      (defined_message(each).empty() ? others : messages).push_back(each);
    }
  }
  auto next = others.begin();
  int position = 0;
  for (const std::string_view each : messages) {
    const pb::Descriptor* const nested = type->FindNestedTypeByName(defined_message(each));
    for (; nested != nullptr && position < nested->index(); ++next) {
      if (next == others.end()) return false;
      to += *next;
      if (defines_hidden_message(*next)) ++position;
    }
    if (!append_message(to, each, nested, indent + 2, entries)) return false;
    ++position;
  }
  for (; next != others.end(); ++next) to += *next;
  to += text.substr(body_end);
  return true;
}

}  // namespace

std::optional<std::string> print_in_order(const pb::FileDescriptor& of, const std::set<std::string>& entries) {
  const std::string text = of.DebugString();
  std::string out;
  std::string enums;
  for (const std::string_view each : split_statements(text, 0)) {
    if (each.starts_with("enum ")) {
      enums += each;
    } else if (const std::string name = defined_message(each); !name.empty()) {
      if (!append_message(out, each, of.FindMessageTypeByName(name), 0, entries)) return std::nullopt;
    } else {
      out.append(enums).append(each);
      enums.clear();
    }
  }
  return out + enums;
}

}  // namespace moldau::schema::protobuf
