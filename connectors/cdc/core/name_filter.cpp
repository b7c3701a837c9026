#include "cdc/core/name_filter.hpp"

namespace moldau::connectors::cdc {

result<pattern_list> pattern_list::compile(std::string_view text) {
  std::vector<std::string> parts(1);
  int depth = 0;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const char one = text[i];
    if (one == ',' && depth <= 0) {
      parts.emplace_back();
      continue;
    }
    parts.back() += one;
    if (one == '\\' && i + 1 < text.size()) parts.back() += text[++i];
    if (one == '(' || one == '[' || one == '{') ++depth;
    if (one == ')' || one == ']' || one == '}') --depth;
  }
  pattern_list out;
  for (const std::string& one : parts) {
    if (trim(one).empty()) continue;
    MOLDAU_TRY_ASSIGN(auto pattern, values::java_pattern::compile("(?i)" + std::string(trim(one))));
    out.patterns_.push_back(std::move(pattern));
  }
  return out;
}

result<std::optional<std::size_t>> pattern_list::find(std::string_view name) const {
  for (std::size_t i = 0; i < patterns_.size(); ++i) {
    MOLDAU_TRY_ASSIGN(const bool is_match, patterns_[i].matches(name));
    if (is_match) return i;
  }
  return std::nullopt;
}

result<bool> pattern_list::matches(std::string_view name) const {
  MOLDAU_TRY_ASSIGN(const auto index, find(name));
  return index.has_value();
}

result<bool> name_filter::admits(std::string_view name) const {
  if (!included.empty()) return included.matches(name);
  MOLDAU_TRY_ASSIGN(const bool is_excluded, excluded.matches(name));
  return !is_excluded;
}

}  // namespace moldau::connectors::cdc
