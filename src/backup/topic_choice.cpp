#include "backup/topic_choice.hpp"

#include <fmt/format.h>

namespace moldau::backup {

result<topic_choice> topic_choice::make(const std::vector<std::string>& names,
                                        const std::vector<std::string>& excluded) {
  topic_choice out;
  out.names_ = {names.begin(), names.end()};
  for (const std::string& pattern : excluded) {
    MOLDAU_TRY_ASSIGN(out.excluded_.emplace_back(), data::java_pattern::compile(pattern));
  }
  for (const std::string& name : names) {
    MOLDAU_TRY_ASSIGN(const bool is_included, out.includes(name));
    if (!is_included) return fail(errc::invalid_argument, fmt::format("'{}' is both named and excluded", name));
  }
  return out;
}

result<bool> topic_choice::includes(const std::string& topic) const {
  if (!names_.empty() && !names_.contains(topic)) return false;
  for (const data::java_pattern& pattern : excluded_) {
    MOLDAU_TRY_ASSIGN(const bool is_match, pattern.matches(topic));
    if (is_match) return false;
  }
  return true;
}

}  // namespace moldau::backup
